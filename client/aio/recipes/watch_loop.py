"""The loop in the background that follows a watch, and begins again after trouble."""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable
from random import Random
from typing import Final, Protocol, TypeVar

from ...error_handler.backoff import BackoffSequence
from ...errors import ClientClosed, EtcdError
from ...runtime.async_background import Background, Work
from ...runtime.async_waiting import Condition, sleep
from ...runtime.clock import monotonic
from ..drivers.streams import AsyncCore

T = TypeVar("T")

MAX_BACKOFF_SECONDS: Final = 10.0


class WakingWatch(Protocol):
    """A watch that calls :meth:`AsyncWatchLoop.wake`."""

    def stop(self) -> None: ...


class AsyncWatchLoop:
    """Calls ``follow`` again and again until it is closed, with growing pauses after errors.

    Settings, live views, mirrors and presences have one each. Their ``follow`` brings them up to
    date, and then watches the store until that has to be done again. Meanwhile the program's calls
    wait for what it changes, with :meth:`until`.
    """

    def __init__(
        self,
        core: AsyncCore,
        follow: Callable[[], Awaitable[object]],
        first_pause_seconds: float,
        on_trouble: Callable[[EtcdError], object] = lambda _: None,
    ) -> None:
        """``on_trouble`` gets each error after which ``follow`` is called again."""
        self._core = core
        self._follow = follow
        self._on_trouble = on_trouble
        self._workers: list[Background] = []
        self._is_woken = False
        self.pauses = BackoffSequence(Random(), first_pause_seconds, MAX_BACKOFF_SECONDS)
        """``follow`` resets them once it has succeeded."""
        self.news = Condition()
        """Held while something changes that others wait for; then it notifies them."""
        self.watches: list[WakingWatch] = []
        """What wakes it, e.g. when a key changes; they end with the loop."""
        self.is_over = False
        self.error: Exception | None = None
        """What has ended it; None: it goes on, or was closed."""

    # In the background

    def start(self, work: Work) -> Background:
        """Do some work until it ends or this is closed: :meth:`run`, and what goes on beside it."""
        worker = self._core.start(work)
        self._workers.append(worker)
        return worker

    async def run(self) -> None:
        """Follow until it is closed."""
        try:
            while not self.is_over:
                try:
                    await self._follow()
                except ClientClosed:
                    return
                except EtcdError as error:
                    self._on_trouble(error)
                    await sleep(self.pauses.next_seconds())
            await sleep(0)  # close() interrupts it here at the latest, and not its clean-up
        except Exception as error:  # a mistake must not look as if it was closed
            self.end(error)
            raise
        finally:
            self.end()

    async def woken(self, seconds: float) -> None:
        """Wait until :meth:`wake` is called, or was since the last time; at most so long."""
        await self.until(self._take_wake, monotonic() + seconds)

    def _take_wake(self) -> bool:
        was_woken, self._is_woken = self._is_woken, False
        return was_woken

    # For everybody

    def wake(self) -> None:
        """End the present wait in :meth:`woken`, or else the next one."""
        with self.news:
            self._is_woken = True
            self.news.notify_all()

    async def until(self, condition: Callable[[], T], deadline: float = math.inf) -> T:
        """Wait until ``condition()`` is true, time is up or this is over; return its last result.

        It is called with :attr:`news` held, at first and after each notification.
        """
        with self.news:
            while not (result := condition()) and not self.is_over:
                if (left := deadline - monotonic()) <= 0:
                    break
                await self.news.wait(left)
            return result

    def end(self, error: Exception | None = None) -> None:
        """Follow no longer, and tell those who wait; ``error`` is why, if it was not closed."""
        self.stop_watches()
        with self.news:
            if not self.is_over:
                self.is_over, self.error = True, error
            self.news.notify_all()

    def stop_watches(self) -> None:
        """Stop the watches that wake it."""
        watches, self.watches = self.watches, []
        for watch in watches:
            watch.stop()

    async def close(self) -> None:
        """End it, and wait for the work in the background."""
        if self._core.is_forked:  # the thread that holds a lock may not exist in this process
            return
        for worker in self._workers:
            worker.interrupt()  # before run() can see that it is over
        self.end()
        for worker in self._workers:
            await worker.stop()
