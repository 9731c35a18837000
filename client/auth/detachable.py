"""Work that starts within a call, and continues in the background if the call ends first.

In the usual case it needs no thread, and interceptors run on the caller's own.
"""

from collections.abc import Callable
from contextvars import copy_context
from functools import partial
from math import inf
from sys import is_finalizing
from typing import Any

from ..runtime.dispatcher import Dispatcher
from ..runtime.flow import AwaitChange, CallBlocking, Flow, Send, Sleep, Step
from ..runtime.in_flight import InFlight


class Detachable:
    """A flow of idempotent requests. ``on_error`` is called if it cannot get a thread."""

    def __init__(
        self, flow: Flow[None], dispatcher: Dispatcher, on_error: Callable[[BaseException], None]
    ) -> None:
        self._flow = flow
        self._dispatcher = dispatcher
        self._on_error = on_error
        self._context = copy_context()

    def run_until(self, deadline: float) -> Flow[None]:
        """Run the flow, and detach it at the deadline or if the caller is canceled."""
        step: Step | InFlight | None = self._resume(None)
        clock = self._dispatcher.clock
        try:
            while step is not None and (own := _shortened(step, deadline - clock())):
                try:
                    outcome = yield own
                except Exception as error:
                    outcome = error
                # A request that only the deadline has cut short stays in flight
                waits = isinstance(step, Send) and step.overdue_after is None
                step = outcome if waits and type(outcome) is InFlight else self._resume(outcome)
        except BaseException as error:
            # A finalizer must not start work, and the application's function must not run twice
            if isinstance(error, GeneratorExit) or isinstance(step, CallBlocking):
                step = None
                self._context.run(self._flow.close)
            raise
        finally:
            if step is not None and not is_finalizing():
                self.detach(step)  # a request that the cancellation has aborted is sent again

    def detach(self, step: Step | InFlight | None = None) -> None:
        """Run the flow in the background, from this step or from its start."""
        try:
            self._dispatcher.spawn(self._finish(step))
        except (RuntimeError, MemoryError) as error:
            self._context.run(self._flow.close)
            self._on_error(error)

    def _finish(self, step: Step | InFlight | None) -> Flow[None]:
        dispatcher, step = self._dispatcher, step or self._resume(None)
        while step is not None:
            try:
                if isinstance(step, InFlight):
                    outcome = yield from dispatcher.response_to(step)
                else:
                    outcome = yield step
                    outcome = dispatcher.closed if isinstance(step, Sleep) else outcome
            except BaseException as error:
                outcome = error
            step = self._resume(outcome)

    def _resume(self, outcome: Any) -> Step | None:
        try:
            if isinstance(outcome, BaseException):
                step = self._context.run(self._flow.throw, outcome.with_traceback(None))
            else:
                step = self._context.run(self._flow.send, outcome)
        except StopIteration:
            return None
        if isinstance(step, CallBlocking):
            return CallBlocking(partial(self._context.copy().run, step.function))
        return step


def _shortened(step: Step | InFlight, seconds: float) -> Step | None:
    """Return a step that waits at most this long in place of the given one, if there is one."""
    if isinstance(step, InFlight) or seconds <= (step.seconds if isinstance(step, Sleep) else 0):
        return None
    if isinstance(step, Send) and seconds < (
        inf if step.overdue_after is None else step.overdue_after
    ):
        return step._replace(overdue_after=seconds)
    if isinstance(step, AwaitChange) and seconds < (inf if step.seconds is None else step.seconds):
        return step._replace(seconds=seconds)
    return step
