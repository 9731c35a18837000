"""Virtual time, which advances from one scheduled event to the next."""

import asyncio
from collections.abc import Callable
from concurrent.futures import Executor
from contextlib import nullcontext
from contextvars import Context
from typing import Any

from etcd_pinwheel.server_stub.simulation.loop import Handle, VirtualLoop

from .process import MemberProcess, PowerCut
from .violation import Violation

MAX_EVENTS = 100_000
"""More than any run needs, unless events repeat forever without time passing."""
_CANCELLATIONS = 1000
"""A limit for :meth:`Clock.end_tasks`. Some tasks wait for a thread before they end."""
_ROUNDING_SECONDS = 1e-9
"""Added to a member's timers, so that none fires early on the member's own clock."""


class LocalClock:
    """A member's clock, which may drift from the simulation's."""

    def __init__(self) -> None:
        self._rate = 1.0
        self._reading = self._since = 0.0

    def at(self, moment: float) -> float:
        """Return the reading at a moment of the simulation."""
        return self._reading + (moment - self._since) * self._rate

    def moment_of(self, reading: float) -> float:
        """Return the moment of the simulation at which the clock reaches a reading."""
        return self._since + (reading - self._reading) / self._rate + _ROUNDING_SECONDS

    def set_rate(self, rate: float, now: float) -> None:
        """Change the rate from ``now`` on. Timers that are already set keep their moment."""
        self._reading, self._since, self._rate = self.at(now), now, rate


class Clock(VirtualLoop):
    """The event loop of the simulator and all members. It runs nothing after the first error.

    To a member's code, the loop shows that member's local time.
    """

    events = 0

    def after(self, seconds: float, action: Callable[..., None], *arguments: Any) -> None:
        """Schedule an event of the simulator. Simultaneous events run in scheduling order."""
        due = self.now + seconds
        self.call_at(due, self._run, due, action, arguments, context=self.kernel_context)

    def run_until(self, at: float) -> None:
        """Run all events due up to ``at``, and advance the time to it."""
        self.run_for(max(at - self.now, 0))

    def run_in(self, process: MemberProcess, action: Callable[..., Any], *arguments: Any) -> Any:
        """Call a function now, as code of a member's process."""
        with nullcontext() if self.is_running() else self._running():
            return process.new_context().run(action, *arguments)

    def raise_unseen_error(self) -> None:
        """Raise the error of a failed task that nothing has awaited, if there is one."""
        for task in self.failed_tasks:
            if task.has_unseen_error and not isinstance(task.exception(), PowerCut):
                task.result()

    def end_tasks(self) -> None:
        """Cancel the members' tasks, which must not be left to the garbage collector."""
        self.ignores_failures = True
        for _ in range(_CANCELLATIONS):
            if not self.tasks:
                break
            for task in self.tasks:
                task.cancel()
            self.run_for(0.01)
        for task in self.failed_tasks:
            task.exception()
        self.close()

    def _run(self, due: float, action: Callable[..., None], arguments: tuple[Any, ...]) -> None:
        if self.ignores_failures:
            return
        self.events += 1
        # An event is late only if the loop had to force time forward, past endless events.
        if self.events >= MAX_EVENTS or self.now - due > 1e-6:
            raise Violation("time passes", f"{self.events} events by {self.now:.4f} s")
        action(*arguments)

    # The interface of asyncio

    def time(self) -> float:
        return self.current_process().monotonic()

    def call_later(
        self, delay: float, callback: Any, *args: Any, context: Context | None = None
    ) -> Any:
        return self.call_at(self.time() + delay, callback, *args, context=context)

    def run_in_executor(self, executor: Executor | None, func: Any, *args: Any) -> Any:
        executor = executor or self.current_process().new_thread()
        return asyncio.wrap_future(executor.submit(func, *args), loop=self)

    def default_exception_handler(self, context: dict[str, Any]) -> None:
        # The garbage collector reports the futures of crashed members, at no reproducible moment.
        if "future" not in context and not self.ignores_failures:
            raise context["exception"]

    def _new_handle(
        self, due: float, callback: Any, args: tuple[Any, ...], context: Context | None
    ) -> Handle:
        handle = super()._new_handle(due, callback, args, context)
        process = handle.process
        if isinstance(process, MemberProcess):
            handle.due = process.member.local_clock.moment_of(due)
            handle.callback, handle.args = process.run, (callback, *args)
        return handle
