"""Virtual time, which advances from one scheduled event to the next."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from etcd_pinwheel.server_stub.simulation.loop import VirtualLoop

from .violation import Violation

MAX_EVENTS = 100_000
"""More than any run needs, unless events repeat forever without time passing."""


class Clock(VirtualLoop):
    """A virtual loop that counts its events, and runs none after the first error."""

    events = 0

    def after(self, seconds: float, action: Callable[..., None], *arguments: Any) -> None:
        """Schedule ``action(*arguments)``. Simultaneous events run in scheduling order."""
        due = self.now + seconds
        self.call_at(due, self._run, due, action, arguments, context=self.kernel_context)

    def run_until(self, at: float) -> None:
        """Run all events due up to ``at``, and advance the time to it."""
        self.run_for(max(at - self.now, 0))

    def default_exception_handler(self, context: dict[str, Any]) -> None:
        raise context["exception"]

    def _run(self, due: float, action: Callable[..., None], arguments: tuple[Any, ...]) -> None:
        self.events += 1
        # An event is late only if the loop had to force time forward, past endless events.
        if self.events >= MAX_EVENTS or self.now - due > 1e-6:
            raise Violation("time passes", f"{self.events} events by {self.now:.4f} s")
        action(*arguments)
