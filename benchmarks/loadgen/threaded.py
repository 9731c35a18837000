"""An open-loop load for blocking clients, for measuring the length and cost of an outage."""

import threading
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from types import TracebackType
from typing import Final, Self

from .stats import Call

MAX_IN_FLIGHT: Final = 256
"""Limit on concurrent calls. Each one needs a thread."""


class SteadyCalls:
    """A context manager that starts calls at a fixed interval, and waits for them on exit."""

    def __init__(self, call: Callable[[], object], every_seconds: float) -> None:
        self.calls: list[Call] = []
        """The completed calls, with their start and end on the monotonic clock."""
        self._call = call
        self._every_seconds = every_seconds
        self._changed = threading.Condition()
        self._done = threading.Event()
        self._threads = ThreadPoolExecutor(MAX_IN_FLIGHT)
        self._scheduler = threading.Thread(target=self._schedule_calls)

    def __enter__(self) -> Self:
        self._scheduler.start()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._done.set()
        self._scheduler.join()
        self._threads.shutdown()

    def _schedule_calls(self) -> None:
        while not self._done.wait(self._every_seconds):
            self._threads.submit(self._call_once)

    def _call_once(self) -> None:
        began, error = time.monotonic(), ""
        try:
            self._call()
        except Exception as failure:
            error = type(failure).__name__
        with self._changed:
            self.calls.append(Call(began, time.monotonic(), error))
            self._changed.notify_all()

    def outage_seconds(self, since: float, timeout_seconds: float) -> float:
        """Wait for a successful call that started after ``since``.

        Returns:
            The seconds from ``since`` until that call completed.

        Raises:
            TimeoutError: No such call completed within ``timeout_seconds``.
        """
        deadline = time.monotonic() + timeout_seconds
        with self._changed:
            while (ended := first_success(self.calls, since)) is None:
                if not self._changed.wait(deadline - time.monotonic()):
                    raise TimeoutError(f"no call succeeded within {timeout_seconds} s")
        return ended - since

    @property
    def failed(self) -> int:
        """The number of failed calls."""
        return sum(bool(each.error) for each in self.calls)


def first_success(calls: Iterable[Call], since: float) -> float | None:
    """Return the earliest end of a successful call that started at or after ``since``, or None."""
    return min((each.ended for each in calls if each.due >= since and not each.error), default=None)
