"""Daemon threads for the blocking client."""

import _thread
import sys
import threading
from collections.abc import Callable
from functools import partial
from typing import Final

from ...base.environment import Environment
from ..errors import InvalidArgument
from . import reentrancy
from .clock import monotonic
from .daemon import Daemon

START_SECONDS: Final = 2.0
"""The maximum wait for a thread to start. Its starter may have been interrupted."""


class ClientThread(Daemon):
    """A daemon thread owned by the client.

    At interpreter shutdown, daemon threads stop wherever they are and new threads never run.
    ``join`` therefore returns immediately at that point.

    A thread is registered before it is started, so that closing the client never misses it. Another
    thread may therefore join it before ``start`` has returned.
    """

    def __init__(
        self, work: Callable[[], None], name: str = "", owner: Environment | None = None
    ) -> None:
        """Create the thread. ``name`` describes its purpose and is added to the thread name."""
        served = partial(reentrancy.serve, work, reentrancy.current_depth())
        super().__init__(served, name, owner)
        self.is_starting = True
        """Whether ``start`` has yet to return or raise."""

    def start(self) -> None:
        """Start the thread, or raise RuntimeError if that is not possible."""
        try:
            if sys.is_finalizing():
                raise RuntimeError("cannot start a thread during interpreter shutdown")
            super().start()
        finally:
            self.is_starting = False

    def is_alive(self) -> bool:
        return super().is_alive() and not sys.is_finalizing()

    def await_start(self, timeout: float | None = None) -> None:
        """Wait until ``start`` has returned or raised, for at most :data:`START_SECONDS`."""
        deadline = monotonic() + (START_SECONDS if timeout is None else min(timeout, START_SECONDS))
        # Poll, because a signal handler could interrupt the starter while it holds a lock
        while self.is_starting and not sys.is_finalizing() and monotonic() < deadline:
            self.environment.sleep(0.001)

    def join(self, timeout: float | None = None) -> None:
        began = monotonic()
        self.await_start(timeout)
        if self.is_alive():
            super().join(None if timeout is None else max(began + timeout - monotonic(), 0.0))


def allows_daemon_threads() -> bool:
    """Return False in an isolated subinterpreter. Legacy ones, such as mod_wsgi's, allow them."""
    return _thread.daemon_threads_allowed()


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
