"""Signal handling for commands that must clean up, such as by releasing a lock."""

import signal
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager
from types import FrameType
from typing import Final, NoReturn, TypeAlias

from ..client.platforms import periodic_wakeups

_WAKEUP_INTERVAL_SECONDS: Final = 0.5

SHUTDOWN_SIGNALS: Final = tuple(
    getattr(signal, name) for name in ("SIGINT", "SIGTERM", "SIGHUP") if hasattr(signal, name)
)
"""The signals that request a graceful shutdown. Windows has no SIGHUP."""

Handler: TypeAlias = Callable[[int, FrameType | None], object]


class Terminated(KeyboardInterrupt):
    """The equivalent of KeyboardInterrupt for SIGTERM, SIGHUP and SIGQUIT."""

    def __init__(self, number: int = signal.SIGTERM) -> None:
        super().__init__()
        self.exit_code = 128 + number


def signal_wakeups() -> AbstractContextManager[None]:
    """Ensure that signal handlers run within 0.5 s, even during a blocking call.

    If a signal arrives just before a blocking call, Python does not run its handler until the call
    returns. A periodic SIGALRM interrupts the call.
    """
    return periodic_wakeups(_WAKEUP_INTERVAL_SECONDS)


def termination_signals() -> list[signal.Signals]:
    """Return SIGTERM, and also SIGHUP and SIGQUIT unless they are ignored, as under ``nohup``."""
    others = (getattr(signal, name) for name in ("SIGHUP", "SIGQUIT") if hasattr(signal, name))
    return [signal.SIGTERM, *(each for each in others if signal.getsignal(each) != signal.SIG_IGN)]


def terminable() -> AbstractContextManager[None]:
    """Raise Terminated on a termination signal, so that the block cleans up as on Ctrl-C."""
    is_terminating = False

    def terminate(number: int, frame: FrameType | None) -> None:
        nonlocal is_terminating
        # A hangup arrives from both the shell and the kernel, and must not interrupt the cleanup.
        if number == signal.SIGTERM or not is_terminating:
            is_terminating = True
            raise Terminated(number)

    return handling(dict.fromkeys(termination_signals(), terminate))


def interrupt_on_shutdown() -> AbstractContextManager[None]:
    """Interrupt the block on the first SIGINT, SIGTERM or SIGHUP, and ignore later ones."""

    def interrupt(number: int, frame: FrameType | None) -> NoReturn:
        for each in SHUTDOWN_SIGNALS:  # a second signal must not interrupt the cleanup
            signal.signal(each, signal.SIG_IGN)
        raise KeyboardInterrupt if number == signal.SIGINT else Terminated

    return handling(dict.fromkeys(SHUTDOWN_SIGNALS, interrupt))


def keeping_exit_codes() -> AbstractContextManager[None]:
    """Undo an inherited ``SIG_IGN`` for SIGCHLD, with which every child seems to exit with 0."""
    return handling({signal.SIGCHLD: signal.SIG_DFL} if hasattr(signal, "SIGCHLD") else {})


@contextmanager
def handling(handlers: Mapping[signal.Signals, Handler | signal.Handlers]) -> Iterator[None]:
    """Install signal handlers for the block. Do nothing outside the main thread."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    previous = {number: signal.signal(number, handler) for number, handler in handlers.items()}
    try:
        yield
    finally:
        for number, handler in previous.items():
            signal.signal(number, handler)
