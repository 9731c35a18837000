"""Work that a call does for other calls, such as a login.

A signal handler suspends the call that it interrupts. The other calls, which may include the
handler's own, must then stop waiting for it.
"""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final


class _ThreadState(threading.local):
    def __init__(self) -> None:
        self.releases: dict[object, Callable[[], None]] = {}


_here: Final = _ThreadState()


@contextmanager
def shared_work(release: Callable[[], None]) -> Iterator[None]:
    """Mark a block that other calls wait for. ``release`` makes them continue without it."""
    releases, ticket = _here.releases, object()
    releases[ticket] = release
    try:
        yield
    finally:
        releases.pop(ticket, None)


def release_waiting_calls() -> None:
    """Release all calls that wait for this thread's work."""
    while _here.releases:
        _here.releases.popitem()[1]()


class Latch:
    """An event that is set once, and that threads or tasks wait for with :class:`.AwaitLatch`."""

    def __init__(self) -> None:
        self.is_set = False
        self._wakes: list[Callable[[], object]] = []

    def set(self) -> None:
        """Wake all waiting calls."""
        self.is_set = True
        self._wake_all()

    def when_set(self, wake: Callable[[], object]) -> None:
        """Call ``wake`` exactly once, as soon as the latch is set."""
        self._wakes.append(wake)
        if self.is_set:
            self._wake_all()

    def _wake_all(self) -> None:
        while True:
            try:
                self._wakes.pop(0)()
            except IndexError:
                return
            except RuntimeError:  # the wait was interrupted, or its event loop is closed
                continue
