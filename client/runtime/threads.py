"""The blocking client's own threads."""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable
from functools import partial

from . import reentrancy


class ClientThread(threading.Thread):
    """A thread of the client's; it does not keep the process alive.

    When Python ends, daemon threads stop wherever they are, and new ones would never begin. So then
    there is nothing to wait for.
    """

    def __init__(self, work: Callable[[], None], name: str = "") -> None:
        """``name``: what it is for."""
        full_name = f"etcd-pinwheel {name}".rstrip()
        served = partial(reentrancy.serve, work, reentrancy.present_depth())
        super().__init__(target=served, name=full_name, daemon=True)

    def start(self) -> None:
        """Raises RuntimeError if no thread can be started."""
        if sys.is_finalizing():
            raise RuntimeError("no thread can be started while Python exits")
        super().start()

    def is_alive(self) -> bool:
        return super().is_alive() and not sys.is_finalizing()

    def join(self, timeout: float | None = None) -> None:
        if self.ident is None or self.is_alive():
            super().join(timeout)


def wait_seconds(seconds: float) -> float:
    """Limit a time to what threads can wait: for ``math.inf`` they raise OverflowError."""
    return min(seconds, threading.TIMEOUT_MAX)
