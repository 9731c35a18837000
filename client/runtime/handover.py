"""Work of the main thread that continues while a signal handler runs.

A handler may take any time, and deadlines do not wait for it. Switching threads for every call
would cost much CPU time, so a flow moves only when a handler is due. Other work cannot move once
it has started, and must start on the other thread.
"""

import gc
import math
from collections.abc import Callable
from contextvars import Context, ContextVar, copy_context
from functools import partial
from typing import Any, Final, NamedTuple, TypeAlias

from ..platforms import is_gil_enabled
from ..process.clock import real_monotonic
from ..process.interrupts import Handover
from ..process.jobs import Job
from ..process.shared_work import Latch
from ..process.signal_shield import SignalShield
from .flow import AwaitChange, AwaitLatch, CallBlocking, Receive, Send, Sleep, Step
from .waiting import await_latch
from .workers import Workers

_is_lent: Final = ContextVar("etcd-pinwheel context is lent", default=False)
"""The mark of a context that a worker is going to enter, which a handler's call must not."""


class Resume(NamedTuple):
    """A step that completes one that was handed over."""

    function: Callable[[], Any]


Execute: TypeAlias = Callable[[Step | Resume], Any]


def run_with_handover[T](
    drive: Callable[[Execute, Resume | None], T],
    execute: Execute,
    shield: SignalShield,
    move: Callable[[Callable[[], Any]], Any],
) -> T:
    """Run a flow on the main thread, and move it to a worker when a handler is due.

    Args:
        drive: Runs the flow with an executor of steps, from its start or from a resumed step.
        execute: Executes one step.
        shield: The shield of the main thread.
        move: Runs the rest of the flow on a worker.
    """

    def execute_moved(step: Step | Resume) -> Any:
        # A blocking function cannot be interrupted. If the caller left without the flow, its hooks
        # would later reset variables in the caller's context.
        return move(partial(execute, step)) if type(step) is CallBlocking else execute(step)

    def run(context: Context) -> T:
        try:
            return context.run(drive, partial(_execute_until_signal, execute, shield), None)
        except Handover as handover:
            step = Resume(handover.resume)
        with _is_lent.set(True):
            result: T = move(lambda: context.run(drive, execute_moved, step))
        return result

    # A token resets its variable only in the context that issued it, so that context moves along
    if (own := _own_context()) is not None:
        return run(own)
    original, context = copy_context(), copy_context()
    try:
        return run(context)
    finally:
        _adopt(context, original)


def _own_context() -> Context | None:
    """Return this thread's context, unless it is lent or entered, as in an asyncio task."""
    # Without the GIL, a handler and a hook could corrupt a context that they share
    if _is_lent.get() or not is_gil_enabled():
        return None
    token = _is_lent.set(False)  # no function returns the context itself, but a token refers to it
    _is_lent.reset(token)
    for each in gc.get_referents(token):
        if type(each) is Context:
            try:
                each.run(int)
            except RuntimeError:  # it cannot be entered twice
                return None
            return each
    return None


def _adopt(context: Context, original: Context) -> None:
    """Set the variables that have changed in a copy of this thread's context."""
    for variable, value in context.items():
        if variable not in original or original[variable] is not value:
            variable.set(value)


def _execute_until_signal(execute: Execute, shield: SignalShield, step: Step | Resume) -> Any:
    if not isinstance(step, (Send, AwaitChange, AwaitLatch, Receive, Sleep)):
        return execute(step)  # a blocking function cannot change threads
    started = real_monotonic()
    outer, shield.can_hand_over = shield.can_hand_over, True
    try:
        return execute(step)
    except Handover as handover:
        if not isinstance(step, Send):  # the transport knows how far a request has come
            if step.seconds is not None:
                step = step._replace(seconds=step.seconds - (real_monotonic() - started))
            handover.resume = partial(execute, step)
        raise
    finally:
        shield.can_hand_over = outer


def run_on_worker[T](
    workers: Workers, work: Callable[[], T], undo: Callable[[], object] | None = None
) -> T:
    """Run work on another thread if there is one, while this thread runs the signal handlers.

    A handler that raises interrupts the work. If it has succeeded by then, ``undo`` is called.
    The context variables that the work has set are adopted once it has ended.
    """
    job, ended, original = Job(work), Latch(), copy_context()
    try:
        workers.start(job.run, ended.set)
    except RuntimeError:
        return work()
    try:
        await_latch(ended, math.inf)
    except BaseException:
        if job.interrupt():
            await_latch(ended, math.inf)
            _adopt(job.context, original)
            if job.error is None and undo is not None:
                undo()
        raise
    _adopt(job.context, original)
    if job.error is not None:
        try:
            raise job.error
        finally:
            job.error = None  # the cycle would keep the client alive
    result: T = job.result
    return result
