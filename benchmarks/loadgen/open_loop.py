"""An open-loop load: requests start at a fixed rate, without waiting for earlier responses.

An outage therefore costs as many requests as it would cost a service whose traffic keeps coming.
"""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import replace

from ...base import environment
from .stats import SLOW_SECONDS, Call, cut_short


class OpenLoop:
    """The calls of one kind that one client makes."""

    def __init__(
        self,
        call: Callable[[int], Awaitable[str]],
        *,
        every_seconds: float,
        first_seconds: float = 0.0,
        kind: str = "",
        failures: type[Exception] = Exception,
        selects: Callable[[int], bool] = lambda _: True,
    ) -> None:
        """``call`` gets the number of the call, and returns the member that responded, or "".

        The first call is due after ``first_seconds``. Errors that are ``failures`` are counted;
        any other ends the loop. Loops that share a schedule each make the calls whose number
        ``selects`` accepts.
        """
        self.calls: list[Call] = []
        """Those that have ended."""
        self.late_seconds = 0.0
        """The longest delay in starting a request. It is high if the process was short of CPU."""
        self.late_starts = 0
        """The requests that counted as slow before they had even started."""
        self._call = call
        self._every_seconds = every_seconds
        self._first_seconds = first_seconds
        self._kind = kind
        self._failures = failures
        self._selects = selects
        self._began = 0.0

    async def run(self, began: float, seconds: float, stopped: asyncio.Event) -> None:
        """Send requests for ``seconds`` or until ``stopped`` is set, and wait for the responses.

        ``began`` is the time, on the monotonic clock, that those of the calls count from. If the
        loop is cancelled, calls that have waited for long count as unanswered.
        """
        self._began = began
        async with asyncio.TaskGroup() as calls:
            for number in filter(
                self._selects, range(max(1, round(seconds / self._every_seconds)))
            ):
                due = self._first_seconds + number * self._every_seconds
                await asyncio.sleep(due - self._now)
                while (early := due - self._now) > 0:  # noqa: ASYNC110 (a timer may fire early)
                    await asyncio.sleep(early)
                if stopped.is_set():
                    break
                calls.create_task(self._make(number, due))

    @property
    def _now(self) -> float:
        return environment.monotonic() - self._began

    async def _make(self, number: int, due: float) -> None:
        late_seconds = self._now - due
        self.late_seconds = max(self.late_seconds, late_seconds)
        self.late_starts += late_seconds > SLOW_SECONDS
        member = error = ""
        try:
            member = await self._call(number)
        except self._failures as failure:
            error, member = type(failure).__name__, getattr(failure, "endpoint", None) or ""
        except asyncio.CancelledError:
            if call := cut_short(due, self._now):
                self.calls.append(replace(call, kind=self._kind, number=number))
            raise
        self.calls.append(Call(due, self._now, error, self._kind, number, member))
