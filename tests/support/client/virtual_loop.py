"""An event loop on virtual time, which never sleeps and runs only when a test drives it."""

from __future__ import annotations

import asyncio
import atexit
import math
import selectors
from collections.abc import Coroutine
from functools import cache
from random import Random
from typing import Any, TypeVar

import pytest

from etcd_pinwheel import environment

T = TypeVar("T")


class VirtualLoop(asyncio.SelectorEventLoop):
    """An event loop whose clock advances only when the test advances it."""

    def __init__(self) -> None:
        self.now = 0.0
        self.random = Random(0)
        """The source of the client's jitter, after ``seed_jitter``."""
        self.parents: dict[asyncio.Task[Any], asyncio.Task[Any] | None] = {}
        """The task that created each task."""
        self._until = 0.0
        self._errors: list[BaseException] = []
        self._unfinished: set[asyncio.Task[Any]] = set()
        """Strong references, so that tasks that a test left waiting are not garbage-collected."""
        super().__init__(_Selector(self))
        self.set_exception_handler(self._note)

    def time(self) -> float:
        return self.now

    def create_task(self, *args: Any, **kwargs: Any) -> asyncio.Task[Any]:
        task = super().create_task(*args, **kwargs)
        self._unfinished.add(task)
        self.parents[task] = asyncio.current_task(self)
        task.add_done_callback(self._unfinished.discard)
        return task

    def settle(self) -> None:
        """Run all tasks until each one is blocked."""
        self.pass_time(0.0)

    def pass_time(self, seconds: float) -> None:
        """Run everything that is due within ``seconds``."""
        self._until = self.now + seconds
        self.run_forever()
        if self._errors:
            raise self._errors.pop()

    def skip_pause(self, most_seconds: float = math.inf) -> bool:
        """Advance to the next timer. Return False if none is due that soon."""
        timers = [timer.when() for timer in self._scheduled if not timer.cancelled()]  # type: ignore[attr-defined]
        if not timers or min(timers) - self.now > most_seconds:
            return False
        self.pass_time(max(min(timers) - self.now, 0.0))
        return True

    def complete(self, work: Coroutine[Any, Any, T]) -> T:
        """Run a coroutine to completion, advancing the clock as needed."""
        task = self.create_task(work)
        self.settle()
        while not task.done():
            assert self.skip_pause(), "it waits for something that never comes"
        return task.result()

    def _note(self, _: object, context: dict[str, Any]) -> None:
        self._errors.append(context.get("exception") or AssertionError(context["message"]))

    def start_over(self) -> None:
        """Cancel all remaining tasks."""
        while self._unfinished:
            for task in list(self._unfinished):
                task.cancel()
            self.settle()
        self.now = 0.0
        self.parents.clear()
        self.random.seed(0)

    def has_nothing_to_do(self, seconds: float | None) -> None:
        """Advance to the next timer, which is ``seconds`` away (None: no timer), or stop."""
        if seconds is None or self.now + seconds > self._until:
            self.now = self._until
            self.stop()
        else:
            self.now += seconds


class _Selector(selectors.SelectSelector):
    """A selector that notifies the loop instead of blocking."""

    def __init__(self, loop: VirtualLoop) -> None:
        super().__init__()
        self._loop = loop

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        if timeout is None or timeout > 0:
            self._loop.has_nothing_to_do(timeout)
        return []


@cache
def _loop_of_this_process() -> VirtualLoop:
    loop = VirtualLoop()
    atexit.register(loop.close)
    return loop


def seed_jitter(patch: pytest.MonkeyPatch) -> None:
    """Seed the client's backoff jitter from the loop. Otherwise no two runs of a seed are alike."""

    def seeded(seed: float | None = None) -> Random:
        return Random(_loop_of_this_process().random.random() if seed is None else seed)

    patch.setattr(environment, "new_random", seeded)


def fresh_loop() -> VirtualLoop:
    """Return a loop without tasks. The loop is reused, because a test may need hundreds."""
    loop = _loop_of_this_process()
    loop.start_over()
    return loop
