"""Work that a call does for other calls, such as a login.

A signal handler suspends the call that it interrupts. The other calls, which may include the
handler's own, must then stop waiting for it.
"""

from __future__ import annotations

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
