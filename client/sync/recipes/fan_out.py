# Generated from client/aio/recipes/fan_out.py by client/regenerate.py: edit that file.
"""Concurrent requests, for the calls that etcd cannot batch."""

from collections import deque
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Final

from ...errors import ClientClosed
from ...runtime.background import Background
from ...runtime.waiting import Condition, shielded
from ..recipe_core import RecipeCore

MAX_IN_FLIGHT: Final = 16


class FanOut[T]:
    """One call of a function for each item, several at a time. The first error ends them all."""

    def __init__(self, items: Iterable[T], function: Callable[[T], None]) -> None:
        self._waiting = deque(items)
        self._function = function
        self._condition = Condition()
        self._unfinished = len(self._waiting)
        self._error: Exception | None = None

    @shielded
    def run(self, core: RecipeCore) -> None:
        """Make the calls, and raise the first error. A single item needs no background work."""
        helpers: list[Background] = []
        wanted = min(self._unfinished, MAX_IN_FLIGHT) - 1
        try:
            with suppress(RuntimeError):  # no thread can start, so the caller does more itself
                while len(helpers) < wanted:
                    helpers.append(core.start(self._work))
            self._work()
            with self._condition:
                while self._unfinished and self._error is None:
                    self._condition.wait()
        finally:
            for helper in helpers:
                helper.interrupt()
        if self._error is not None:
            raise self._error

    def _work(self) -> None:
        while True:
            with self._condition:
                if not self._waiting or self._error is not None:
                    return
                item = self._waiting.popleft()
            try:
                self._function(item)
            except Exception as error:
                self._finish(error)
            except BaseException:  # the caller still waits only if the client is closing
                self._finish(ClientClosed("the client was closed during the call"))
                raise
            else:
                self._finish(None)

    def _finish(self, error: Exception | None) -> None:
        with self._condition:
            self._unfinished -= 1
            self._error = self._error or error
            self._condition.notify_all()


__generated__ = True  # for process/reentrancy.py
