"""The timer that hands an asyncio client's late calls back to their flows."""

import asyncio
import math
from contextvars import Context
from typing import Any
from weakref import WeakKeyDictionary

from ...process.clock import monotonic
from .async_socket import Wire


class OverdueTimer:
    """One timer for all connections. A timer per call or per connection costs too much CPU time.

    It fires when the earliest call is late, even if it has finished by then.
    """

    def __init__(self) -> None:
        self.wires: WeakKeyDictionary[Wire, None] = WeakKeyDictionary()
        self.fires_at = math.inf
        self._timer: asyncio.TimerHandle | None = None

    def fire_at(self, moment: float) -> None:
        """Set the timer, replacing the earlier one."""
        self.cancel()
        self.fires_at, delay = moment, max(moment - monotonic(), 0.0)
        self._timer = asyncio.get_running_loop().call_later(delay, self._fire, context=Context())

    def cancel(self) -> None:
        """Stop the timer."""
        if self._timer is not None:
            self._timer.cancel()
        self._timer, self.fires_at = None, math.inf

    def _fire(self) -> None:
        self._timer, self.fires_at = None, math.inf
        now, next_at = monotonic(), math.inf
        for wire in list(self.wires):
            calls: list[Any] = [*wire.http2.streams.values(), *wire.http2.waiting]
            for call in calls:
                if call.detach_at <= now:
                    call.detach()
                next_at = min(next_at, call.detach_at)
        if next_at < self.fires_at:
            self.fire_at(next_at)
