"""The deadlines of all calls, on one timer."""

import heapq
from collections.abc import Callable
from typing import Final, Protocol

_TICKS_PER_SECOND: Final = 100
_HORIZON_SECONDS: Final = 60.0
"""Later deadlines are checked again after this time, which bounds the number of ticks."""


class Expirable(Protocol):
    """An object with a deadline."""

    deadline: float | None
    tick: int
    """Private to :class:`Deadlines`: the tick it is stored under."""

    def expire(self) -> None:
        """Called when the deadline has passed."""


class Timer(Protocol):
    """A timer that is set, e.g. an asyncio.TimerHandle."""

    def cancel(self) -> None:
        """Keep it from firing."""


class Deadlines:
    """Calls, grouped by the hundredth of a second in which their deadline ends.

    Nearly all calls end long before their deadline, so adding and discarding must be cheap. In
    return, ``expire`` is called up to 20 ms late, never early.
    """

    def __init__(
        self,
        clock: Callable[[], float],
        call_later: Callable[[float, Callable[[], None]], Timer],
    ) -> None:
        """``call_later`` sets a timer to so many seconds from now."""
        self._clock = clock
        self._call_later = call_later
        self._ticks: dict[int, dict[Expirable, None]] = {}
        self._order: list[int] = []
        self._timer: Timer | None = None

    def add(self, due: Expirable) -> None:
        """Add a call; its deadline must be set."""
        assert due.deadline is not None
        horizon = self._clock() + _HORIZON_SECONDS
        due.tick = tick = int(min(due.deadline, horizon) * _TICKS_PER_SECOND) + 1
        calls = self._ticks.get(tick)
        if calls is None:
            self._ticks[tick] = {due: None}
            heapq.heappush(self._order, tick)
            if self._order[0] == tick:
                self._arm()
        else:
            calls[due] = None

    def discard(self, due: Expirable) -> None:
        """Remove a call that was added."""
        calls = self._ticks.get(due.tick)
        if calls is not None:
            calls.pop(due, None)

    def expire(self) -> None:
        """Call ``expire`` of all calls whose deadline has passed."""
        now = self._clock()
        while self._order and self._order[0] <= now * _TICKS_PER_SECOND:
            for due in self._ticks.pop(heapq.heappop(self._order)):
                if due.deadline is not None and due.deadline > now:
                    self.add(due)
                else:
                    due.expire()
        self._timer = None
        self._arm()

    def close(self) -> None:
        """Cancel the timer."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _arm(self) -> None:
        self.close()
        if self._order:
            delay = self._order[0] / _TICKS_PER_SECOND - self._clock()
            self._timer = self._call_later(max(delay, 0.0), self.expire)
