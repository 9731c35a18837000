"""Signal safety for the blocking client.

Python runs signal handlers in the main thread, between any two bytecodes. A handler that raises
(Ctrl-C, ``sys.exit`` on SIGTERM, a time limit) leaves the thread's work half done. For example,
``threading.Condition`` is written in Python, so its lock can stay held forever, including inside
grpc. A handler that calls the client can deadlock on a lock that its own thread holds. All code
that takes locks is therefore :func:`shielded`, which makes it interruptible only while it waits.

For the duration of a shielded call, the main thread's handlers are replaced (signal_shield.py). A
signal is deferred until the call reaches a :func:`wait` or ends. Its handler then runs with the
original handlers back in place, so it may call the client or change them. If it raises, the call
unwinds with :class:`.Interrupted`, and the application gets the handler's exception.

Handlers run only where the main thread is known to hold no lock: directly in :func:`wait`, whose
function is then a primitive written in C, and in :func:`call_blocking`. A library such as grpcio
must block on another thread.

A handler suspends the main thread, so work with a deadline continues on another (handover.py).
Any other work first gives up what it does for others, such as reading a shared socket
(:func:`resumable_wait`) or logging in (shared_work.py).
"""

import math
import sys
import threading
import weakref
from _thread import get_ident
from collections.abc import Callable, Generator
from functools import partial, update_wrapper
from inspect import GEN_SUSPENDED, getgeneratorstate
from types import FrameType
from typing import Any, Final, NoReturn, Self

from ...base import environment
from ...base.environment import Environment
from ..errors import InvalidArgument
from ..platforms import MAX_WAIT_SECONDS
from . import forks, reentrancy
from .clock import monotonic
from .jobs import Interrupted, here
from .shared_work import release_waiting_calls
from .signal_shield import Handler, SignalShield
from .threads import ClientThread, allows_daemon_threads

__plumbing__ = True  # left out of the stacks in a simulation's failure report

SIGNAL_POLL_SECONDS: Final = 0.2
"""The interval between checks for a signal that arrived just before the main thread blocked."""


class SignalDeferred(BaseException):
    """The end of a :func:`resumable_wait` because a signal handler is due."""


class Handover(BaseException):
    """The end of a flow's wait on the main thread, because a signal handler is due."""

    resume: Callable[[], Any]
    """Completes the step on another thread. Whatever executes the step must set it."""


def _main_thread() -> int | None:
    """Return the ID of the thread that runs Python's signal handlers, or None if there is none.

    uWSGI handles signals in C and stops its workers with SIGINT. If Python's handler were
    reinstalled, the workers would keep running until they are killed. An isolated subinterpreter
    handles no signals.
    """
    if "uwsgi" in sys.modules or not allows_daemon_threads():
        return None
    return threading.main_thread().ident


class _State:
    """Signal-related state of the main thread."""

    main = _main_thread()
    shield: SignalShield | None = None
    """The shield of the call in progress. It is None while a handler runs."""


_state: Final = _State()


def shielded[**P, T](work: Callable[P, T]) -> Callable[P, T]:
    """Make a function interruptible only while it is blocked in :func:`wait`."""

    def method(*args: P.args, **kwargs: P.kwargs) -> T:
        return run_shielded(partial(work, *args, **kwargs), None)

    return update_wrapper(method, work)


def postponable[**P](work: Callable[P, None]) -> Callable[P, None]:
    """Shield a function whose completion the caller need not wait for, such as ``close``.

    A re-entrant call (reentrancy.py) runs the function on another thread instead of raising.
    """

    def method(*args: P.args, **kwargs: P.kwargs) -> None:
        run_shielded(partial(work, *args, **kwargs), None, _do_later)

    return update_wrapper(method, work)


def undone_by[**P, T](
    undo: Callable[[Any, Any], object],
) -> Callable[[Callable[P, T]], Callable[P, T]]:
    """Shield a method, and roll back a result that never reached the caller.

    A signal handler can raise after the work is done but before the caller has the result. In that
    case, ``undo(self, result)`` is called.
    """

    def shield(work: Callable[P, T]) -> Callable[P, T]:
        def method(*args: P.args, **kwargs: P.kwargs) -> T:
            return run_shielded(partial(work, *args, **kwargs), partial(undo, args[0]))

        return update_wrapper(method, work)

    return shield


def finalize(work: Callable[[], None], owner: Environment) -> None:
    """Run the cleanup of a dropped object, which the garbage collector may start under any lock.

    Re-entrancy detection misses the client's own finalizers, because it looks for application code.
    """
    if not owner.can_block:
        owner.retain(work)  # the end of the simulation reclaims the object
        return
    with environment.cleaning_up(owner):
        if get_ident() in reentrancy.threads:
            _do_later(work)
        else:
            run_shielded(work, None, _do_later)


def _reject(_: object) -> NoReturn:
    raise InvalidArgument(reentrancy.SHUTTING_DOWN if sys.is_finalizing() else reentrancy.BUSY)


def _do_later(work: Callable[[], None]) -> Any:
    if not sys.is_finalizing():  # otherwise the resource goes away with the process
        ClientThread(partial(run_shielded, work, None), "closing").start()


def run_shielded[T](
    work: Callable[[], T],
    undo: Callable[[Any], object] | None,
    if_busy: Callable[[Callable[[], T]], T] = _reject,
) -> T:
    """Run ``work`` so that it can be interrupted only while it waits.

    In a re-entrant call, ``work`` is passed to ``if_busy`` instead. Do not call this function with
    ``*args``: Python runs signal handlers when such a call returns, which could lose the result.
    """
    forks.check_fork()
    me = get_ident()
    # A finalizer may still close something on a simulation's event loop
    if environment.simulations and if_busy is _reject and me not in reentrancy.threads:
        environment.current().before_call()
    if reentrancy.is_reentrant(me, 2):
        return if_busy(work)
    if me != _state.main or _state.shield is not None:
        return reentrancy.work(work)
    shield = SignalShield()
    results: list[T] = []
    try:
        try:
            shield.install(_on_signal)
            _state.shield = shield
            results.append(reentrancy.work(work))
        except BaseException:
            if shield.error is None:
                raise
        finally:
            _state.shield = None
            shield.restore()
        if shield.error is not None:
            raise shield.error
        if shield.deferred:
            shield.run_deferred()
    except BaseException:
        shield.error = None
        shield.restore()
        if undo is not None and results:
            run_shielded(partial(undo, results[0]), None)
        shield.run_deferred()
        raise
    # No signal handler can run from here until the caller has the result
    return results[0]


class ShieldedGenerator[T]:
    """A generator with shielded steps. It closes if an item fails to reach the caller."""

    def __init__(self, steps: Generator[T], owner: Environment) -> None:
        self._steps = steps
        # This reference keeps the garbage collector from closing the generator directly
        self._finalizer = weakref.finalize(self, _close_generator, steps, owner)
        self._finalizer.atexit = False

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        return run_shielded(self._steps.__next__, lambda _: self._steps.close())

    def close(self) -> None:
        self._finalizer()  # the caller may be a dropped generator that wraps this one


def _close_generator(steps: Generator[object], owner: Environment) -> None:
    if getgeneratorstate(steps) == GEN_SUSPENDED:
        finalize(steps.close, owner)
    else:
        steps.close()  # runs no code


def wait[**P, T](
    end: Callable[[], object] | None,
    function: Callable[P, T],
    *args: P.args,
    **kwargs: P.kwargs,
) -> T:
    """Call a blocking primitive at a point where interrupts are allowed. No lock may be held.

    On a background thread, calling ``end`` from another thread must make ``function`` return or
    raise. Pass None if the wait cannot be aborted.
    """
    job = here.job
    if job is not None:
        return job.wait(end, function, *args, **kwargs)
    if (shield := _state.shield) is not None and shield.deferred and get_ident() == _state.main:
        run_handlers()
    return function(*args, **kwargs)


def resumable_wait[T](end: Callable[[], object], function: Callable[..., T], *args: Any) -> T:
    """Block like :func:`wait`, in a role that other threads depend on.

    Raises:
        SignalDeferred: The caller must give up its role, call :func:`run_handlers` and wait again.
    """
    job = here.job
    if job is not None:
        return job.wait(end, function, *args)
    if (shield := _state.shield) is not None and shield.deferred and get_ident() == _state.main:
        raise SignalDeferred
    return function(*args)


def call_blocking[T](function: Callable[..., T], *args: Any) -> T:
    """Call a resolver or an application's function, which handlers may interrupt anywhere."""
    return wait(None, function, *args)


def join(thread: threading.Thread, seconds: float = math.inf) -> None:
    """Wait interruptibly for a thread to end. ``Thread.join`` is no primitive, so this polls."""
    deadline = monotonic() + seconds
    while True:
        wait(None, thread.join, min(max(deadline - monotonic(), 0.0), max_wait_seconds()))
        if not thread.is_alive() or monotonic() >= deadline:
            return


def current_shield() -> SignalShield | None:
    """Return the shield of this thread's call, or None on a thread that runs no handlers."""
    return _state.shield if get_ident() == _state.main else None


def max_wait_seconds() -> float:
    """Return how long this thread may block before it has to check for signals."""
    return SIGNAL_POLL_SECONDS if get_ident() == _state.main else MAX_WAIT_SECONDS


@reentrancy.reentrancy_safe
def run_handlers() -> None:
    """Run the handlers of the deferred signals, and abort the shielded call if one raises."""
    shield = _state.shield
    assert shield is not None
    if shield.can_hand_over and shield.is_application_due:
        raise Handover
    release_waiting_calls()
    try:
        try:
            _state.shield = None
            shield.restore()
            shield.run_deferred()
        finally:
            shield.restore()  # in case a handler interrupted the first one
            shield.install(_on_signal)
    except BaseException as error:
        shield.error = error
        if type(error) is KeyboardInterrupt:
            raise
        # The client's except clauses must not catch a handler's error, such as TimeoutError
        raise Interrupted from None
    finally:
        _state.shield = shield


def _on_signal(handler: Handler, number: int, frame: FrameType | None) -> None:
    """Defer a signal, and act on it at once if the shielded call is waiting."""
    shield = _state.shield
    if shield is None or get_ident() != _state.main:  # the latter is another green thread
        handler(number, frame)
        return
    shield.deferred[number] = partial(handler, number, frame)
    # Only a wait in C is safe to abort. Others, such as gevent's, end by SIGNAL_POLL_SECONDS.
    code = frame and frame.f_code
    if code is resumable_wait.__code__:
        raise SignalDeferred
    if code is wait.__code__ or _is_in_blocking_call(frame):
        run_handlers()


def _is_in_blocking_call(frame: FrameType | None) -> bool:
    """Return whether a frame runs for :func:`call_blocking`, and not for a call nested in that."""
    while frame is not None and frame.f_code not in (run_shielded.__code__, run_handlers.__code__):
        if frame.f_code is call_blocking.__code__:
            return True
        frame = frame.f_back
    return False


@forks.in_child
def _in_forked_child() -> None:
    """Reset the state after a fork. The forking thread is the child's main thread."""
    _state.main = _main_thread()
    shield, _state.shield = _state.shield, None
    if shield is not None:  # the parent forked during a call
        shield.deferred.clear()
        shield.restore()
