"""A request that keeps running after its flow has stopped waiting for it."""

import math
from collections.abc import Callable
from typing import Any, Final

AT_ONCE: Final = 0.0
"""The ``overdue_after`` of an attempt that runs next to another."""


class InFlight:
    """The result of a :class:`.Send` that has no response yet. The flow must see it end, or cancel.

    Args:
        cancel: Aborts the request. It does nothing if the request has ended.
        advanced_at: Takes a deadline, and returns when bytes of the request or response last
            arrived. It returns ``-math.inf`` if none did, or if the rest would arrive too late.
    """

    def __init__(
        self,
        cancel: Callable[[], object],
        advanced_at: Callable[[float], float] = lambda _: -math.inf,
    ) -> None:
        self.cancel = cancel
        self.advanced_at = advanced_at
        self.outcome: Any = None
        """The response or the exception, or None until the request ends."""
        self.on_collected: Callable[[BaseException | None], None] | None = None
        """Called with the attempt's error, if any, when the flow is finished with the request."""
        self._wake: Callable[[], None] | None = None

    def end(self, result: Callable[[], Any]) -> None:
        """Store what ``result`` returns or raises. A blocking transport may use any thread."""
        try:
            self.outcome = result()
        except Exception as error:
            self.outcome = error.with_traceback(None)
        if wake := self._wake:
            wake()

    def when_ended(self, wake: Callable[[], None]) -> None:
        """Call ``wake`` at least once after the request has ended. It replaces the earlier one."""
        self._wake = wake
        if self.outcome is not None:
            wake()
