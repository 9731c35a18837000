# Generated from client/aio/release.py by client/regenerate.py: edit that file instead.
"""Releases what a client holds, when it closes, and what it could not release at once.

See streams/release.py.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Final, Protocol, TypeVar

from ..error_handler.retry_modes import is_temporary
from ..errors import EtcdError
from ..runtime.waiting import shielded, sleep
from ..streams.release import RETRY_SECONDS

WORKERS: Final = 8
"""How many things a closing client releases at the same time."""

T = TypeVar("T")


class Held(Protocol):
    """What a client holds until it releases it."""

    def _end_on_close(self, seconds: float) -> None:
        """Release it within so many seconds, because the client closes. Raises EtcdError."""


class ReleaseAll:
    """Releases all that a closing client holds; several workers may share it."""

    def __init__(self, held: Iterable[Held], seconds: float, clock: Callable[[], float]) -> None:
        self._held = deque(held)
        self._clock = clock
        self._deadline = clock() + seconds
        self.workers = min(len(self._held), WORKERS)
        """How many workers should share it."""

    def seconds_left(self) -> float:
        return max(self._deadline - self._clock(), 0.0)

    @shielded
    def work(self) -> None:
        """Release one thing after the other until none is left or time is up."""
        while (left := self.seconds_left()) and (held := _pop(self._held)) is not None:
            with suppress(EtcdError):  # then it ends when its lease expires
                held._end_on_close(left)


def retry_while(wanted: Callable[[], bool], attempt: Callable[[], T]) -> T | None:
    """Repeat a call until it succeeds, and return its result.

    None: it was refused, the client was closed, or it is no longer ``wanted``.
    """
    while wanted():
        try:
            return attempt()
        except EtcdError as error:
            if not is_temporary(error):
                return None
        sleep(RETRY_SECONDS)
    return None


def _pop(waiting: deque[T]) -> T | None:
    try:
        return waiting.popleft()
    except IndexError:
        return None
