# Generated from client/aio/recipes/watch_loop.py by client/regenerate.py: edit that file.
"""The background loop that runs a recipe's watch and restarts it after errors."""

import math
from collections.abc import Callable
from typing import Final, Protocol

from ....base import environment
from ...endpoints import active_isolation
from ...error_handler.backoff import BackoffSequence
from ...errors import ClientClosed, WaitTimedOut
from ...process.clock import monotonic
from ...runtime import events
from ...runtime.background import Background, Work
from ...runtime.waiting import Condition, sleep
from ..recipe_core import RecipeCore

MAX_BACKOFF_SECONDS: Final = 10.0


class WakingWatch(Protocol):
    """A watch that calls :meth:`WatchLoop.wake`."""

    def stop(self) -> None: ...


class Resettable(Protocol):
    """A recipe that keeps data from the store in memory."""

    def _resync(self, seconds: float) -> None:
        """Catch up with a store that was reset, and forget what the previous test did."""


def follow_resets(recipe: Resettable) -> None:
    """Under ``pytest --etcd-isolate``, have a running recipe resynchronized after each test."""
    if isolation := active_isolation():
        isolation.recipes[id(recipe)] = recipe


class WatchLoop:
    """A loop that calls ``follow`` until closed, with exponential backoff after errors.

    Live settings, watch caches, mirror makers and presences each own one. Their ``follow`` catches
    up with the store, then watches it until it has to catch up again. Application calls wait for
    its updates with :meth:`until`.
    """

    def __init__(
        self,
        core: RecipeCore,
        follow: Callable[[], object],
        first_backoff_seconds: float,
        on_error: Callable[[Exception], object] = lambda _: None,
    ) -> None:
        """``on_error`` receives every error after which ``follow`` is retried."""
        self._core = core
        self._follow = follow
        self._on_error = on_error
        self._workers: list[Background] = []
        self._is_woken = self._is_idle = False
        self.backoff = BackoffSequence(
            environment.new_random(), first_backoff_seconds, MAX_BACKOFF_SECONDS
        )
        """Retry delays. ``follow`` resets them after a success."""
        self.condition = Condition()
        """Guards the state that waiters depend on, and is notified when that state changes."""
        self.watches: list[WakingWatch] = []
        """Watches that wake the loop, for example when a key changes. They stop with the loop."""
        self.is_over = False
        self.error: Exception | None = None
        """The error that ended the loop, or None if it is running or was closed."""

    # Background work

    def start(self, work: Work) -> Background:
        """Start :meth:`run` or a related worker, which :meth:`close` will stop."""
        worker = self._core.start(work)
        self._workers.append(worker)
        return worker

    def run(self) -> None:
        """Call ``follow`` until the loop is closed."""
        try:
            while not self.is_over:
                try:
                    self._follow()
                except ClientClosed:
                    return
                except Exception as error:  # an interceptor may raise anything
                    events.unexpected_error(error)
                    self._on_error(error)
                    sleep(self.backoff.next_seconds())
            sleep(0)  # take the interrupt from close() here, not in the caller's cleanup
        finally:
            self.end()

    def wait_for_wake(self, seconds: float) -> None:
        """Wait up to ``seconds`` for :meth:`wake`. A wakeup since the previous wait also counts."""
        self.until(self._take_wake, monotonic() + seconds)

    def _take_wake(self) -> bool:
        was_woken, self._is_woken = self._is_woken, False
        self._is_idle = not was_woken
        return was_woken

    def catch_up(self, seconds: float) -> None:
        """Wake the loop, and wait until it has handled the wakeup. Raises WaitTimedOut."""
        deadline = monotonic() + seconds
        self.wake()
        while not (self._is_idle or self.is_over):  # only tests wait, so the loop does not notify
            if monotonic() > deadline:
                raise WaitTimedOut(f"the background worker did not catch up within {seconds} s")
            sleep(0.001)

    # Callable from any thread or task

    def wake(self) -> None:
        """End the current wait in :meth:`wait_for_wake`, or the next one if none is in progress."""
        with self.condition:
            self._is_woken, self._is_idle = True, False
            self.condition.notify_all()

    def until[T](self, predicate: Callable[[], T], deadline: float = math.inf) -> T:
        """Wait until ``predicate()`` is true, the deadline passes or the loop ends.

        The predicate is called with :attr:`condition` held, immediately and after every
        notification. Its last result is returned.
        """
        with self.condition:
            while not (result := predicate()) and not self.is_over:
                if (left := deadline - monotonic()) <= 0:
                    break
                self.condition.wait(left)
            return result

    def end(self, error: Exception | None = None) -> None:
        """End the loop and notify waiters. ``error`` is the cause, or None for a normal close."""
        self.stop_watches()
        with self.condition:
            if not self.is_over:
                self.is_over, self.error = True, error
            self.condition.notify_all()

    def stop_watches(self) -> None:
        """Stop the watches that wake the loop."""
        watches, self.watches = self.watches, []
        for watch in watches:
            watch.stop()

    def close(self) -> None:
        """End the loop and wait for its workers."""
        if self._core.is_forked:  # the thread that holds a lock may not exist in this process
            return
        for worker in self._workers:
            worker.interrupt()  # before run() can see that the loop has ended
        self.end()
        for worker in self._workers:
            worker.stop()


__generated__ = True  # for process/reentrancy.py
