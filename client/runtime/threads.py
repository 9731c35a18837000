"""Daemon threads for the blocking client."""

from __future__ import annotations

import _thread
import sys
import threading
from collections.abc import Callable
from functools import partial

from ..errors import InvalidArgument
from . import reentrancy


class ClientThread(threading.Thread):
    """A daemon thread owned by the client.

    At interpreter shutdown, daemon threads stop wherever they are and new threads never run.
    ``join`` therefore returns immediately at that point.
    """

    def __init__(self, work: Callable[[], None], name: str = "") -> None:
        """Create the thread. ``name`` describes its purpose and is added to the thread name."""
        full_name = f"etcd-pinwheel {name}".rstrip()
        served = partial(reentrancy.serve, work, reentrancy.current_depth())
        super().__init__(target=served, name=full_name, daemon=True)

    def start(self) -> None:
        """Start the thread, or raise RuntimeError if that is not possible."""
        if sys.is_finalizing():
            raise RuntimeError("cannot start a thread during interpreter shutdown")
        super().start()

    def is_alive(self) -> bool:
        return super().is_alive() and not sys.is_finalizing()

    def join(self, timeout: float | None = None) -> None:
        if self.ident is None or self.is_alive():
            super().join(timeout)


def allows_daemon_threads() -> bool:
    """Return False in an isolated subinterpreter. Legacy ones, such as mod_wsgi's, allow them."""
    is_allowed = getattr(_thread, "daemon_threads_allowed", None)  # new in Python 3.12
    return is_allowed is None or bool(is_allowed())


def check_daemon_threads() -> None:
    """Raise InvalidArgument if this interpreter does not allow daemon threads."""
    if not allows_daemon_threads():
        raise InvalidArgument(
            "Client requires daemon threads, which this subinterpreter does not allow; "
            "use AsyncClient, or run Client in the main interpreter"
        )


def wait_seconds(seconds: float) -> float:
    """Clamp a timeout to ``threading.TIMEOUT_MAX``, because ``math.inf`` raises OverflowError."""
    return min(seconds, threading.TIMEOUT_MAX)
