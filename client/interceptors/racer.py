"""Concurrent attempts within one flow.

Each attempt is a flow through the rest of the chain. A :class:`Racer` executes its steps without
waiting, so that the call can wait for all of its attempts in one step, on its own thread or task.
"""

from contextlib import suppress
from contextvars import Context
from math import inf
from typing import Any

from ..runtime.flow import AwaitChange, Flow, Send, Sleep
from ..runtime.in_flight import AT_ONCE, InFlight
from .call import Call


class Racer:
    """One attempt of a call, and what it is waiting for."""

    def __init__(
        self, call: Call, flow: Flow[Any], context: Context | None = None, *, is_hedge: bool = False
    ) -> None:
        """``context`` keeps the context variables of interleaved interceptors apart."""
        self.call = call
        self.is_hedge = is_hedge
        self.has_joined = context is not None
        """Whether it started while another attempt was running."""
        self._flow = flow
        self._context = context
        self.sent_at = inf
        """When the call's request was sent, or ``math.inf`` if it has not been."""
        self.request: InFlight | None = None
        """The request whose outcome the attempt needs next."""
        self.wake_at = -inf
        self._change: AwaitChange | None = None
        self.outcome: Any = None
        """The response or the exception, or None until the attempt ends."""

    @property
    def awaited(self) -> tuple[InFlight, ...]:
        """The requests whose end lets the attempt continue, including those of a login."""
        if self.request is not None:
            return (self.request,)
        return self._change.requests if self._change else ()

    def is_ready(self, version: int, now: float) -> bool:
        """Return whether the attempt's wait is over, given the channel's version."""
        if now >= self.wake_at or (self._change and self._change.seen_version != version):
            return True
        return any(each.outcome is not None for each in self.awaited)

    def advance(self, *, is_alone: bool) -> Flow[None]:
        """Run until the attempt ends or has to wait. A lone attempt waits until it is overdue."""
        outcome = None if self.request is None else self.request.outcome
        self._collect(outcome if isinstance(outcome, BaseException) else None)
        while True:
            try:
                step = self._resume(outcome)
            except StopIteration as stop:
                self.outcome = stop.value
                return
            except Exception as error:
                self.outcome = error
                return
            now, is_nested_race = self.call.clock(), False
            if type(step) is Send:
                if step.rpc is self.call.rpc:
                    self.sent_at = now
                else:  # a login, which handles its own overdue attempts
                    is_nested_race = step.overdue_after is not None
                if not is_alone:
                    step = step._replace(overdue_after=AT_ONCE)
            elif not is_alone and isinstance(step, Sleep | AwaitChange):
                self.wake_at = inf if step.seconds is None else now + step.seconds
                self._change = step if isinstance(step, AwaitChange) else None
                return
            try:
                outcome = yield step
            except BaseException as error:
                outcome = error.with_traceback(None)
            if type(outcome) is InFlight and not is_nested_race:
                self.request = outcome
                return

    def stop(self, reason: BaseException, *, keep_request: bool = False) -> None:
        """End the attempt by raising ``reason`` in it. Whatever it does in response is ignored."""
        if self.request is not None and not keep_request:
            self.request.cancel()
        self._collect(reason)
        with suppress(Exception, type(reason)):
            self._resume(reason)
            self._flow.close()

    def _collect(self, error: BaseException | None) -> None:
        request, self.request, self._change, self.wake_at = self.request, None, None, inf
        if request is not None and request.on_collected is not None:
            request.on_collected(error)

    def _resume(self, outcome: Any) -> Any:
        resume: Any = self._flow.throw if isinstance(outcome, BaseException) else self._flow.send
        return resume(outcome) if self._context is None else self._context.run(resume, outcome)
