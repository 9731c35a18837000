"""Signal safety for the blocking client.

Python runs signal handlers in the main thread, between any two bytecodes. A handler that raises
(Ctrl-C, ``sys.exit`` on SIGTERM, a time limit) leaves the thread's work half done. For example,
``threading.Condition`` is written in Python, so its lock can stay held forever, including inside
grpc. A handler that calls the client can deadlock on a lock that its own thread holds. All code
that takes locks is therefore :func:`shielded`, which makes it interruptible only while it waits.

- If the application has installed signal handlers, a helper thread does the work
  (helper_threads.py). The main thread waits in C and holds no lock, so an interrupt is always safe.
- If only Python's default SIGINT handler is installed, the main thread does the work, which is
  faster. An interrupt that arrives at an unsafe point is deferred by a few milliseconds.

The application's handlers are never replaced. Python's default handler is replaced for the duration
of a call. Handlers for real-time signals are not detected, because checking would slow every call.
"""

from __future__ import annotations

import signal
import sys
import threading
import time
from _thread import get_ident, start_new_thread
from collections.abc import Callable, Generator
from contextlib import suppress
from functools import partial, update_wrapper
from types import FrameType
from typing import Any, Final, Generic, NoReturn, ParamSpec, Self, TypeVar

from ... import environment
from ..errors import InvalidArgument
from ..platforms import send_sigint
from . import forks, reentrancy
from .helper_threads import HelperPool, Job, here
from .threads import ClientThread, allows_daemon_threads

P = ParamSpec("P")
T = TypeVar("T")

REDELIVERY_SECONDS: Final = 0.01
"""The delay before a deferred interrupt is delivered again."""

SIGNAL_POLL_SECONDS: Final = 0.2
"""The interval between checks for a signal that arrived just before the main thread blocked."""

_THREADING: Final = threading.Condition.notify.__code__.co_filename
"""The filename in ``threading``'s code objects. It differs from ``__file__`` in a frozen app."""
_LOCKING: Final = frozenset({"__enter__", "__exit__", "notify", "notify_all"})
"""Condition methods that acquire or release the lock, or that grpc's C code calls holding it."""

# The ``signal`` wrappers convert results to enums, and are ten times slower than the C functions
_in_c: Final = sys.modules.get("_signal", signal)
_set_handler: Callable[[int, Any], Any] = _in_c.signal
_handler_of: Callable[[int], Any] = _in_c.getsignal
_SIGINT: Final = int(signal.SIGINT)
_DEFAULT: Final = signal.default_int_handler

_FAULTS: Final = {"SIGSEGV", "SIGBUS", "SIGFPE", "SIGILL"}
"""Signals that a Python function cannot handle."""
_OTHERS: Final = tuple(
    int(each)
    for each in signal.Signals
    if each != _SIGINT and each.name.startswith("SIG") and each.name not in _FAULTS
)
"""The other signals. On Windows, the enum also has console events, such as CTRL_C_EVENT."""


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
    safe_handlers: tuple[Any, ...] = ()
    """The most recent handlers for other signals, cached if none belonged to the application."""
    helpers: HelperPool | None = None
    deferred: Final[list[None]] = []
    """Holds one item while an interrupt is deferred. The thread that pops it delivers it."""
    jobs = 0
    """The number of jobs in progress. A signal handler can start a job during another job."""


_state: Final = _State()


def shielded(work: Callable[P, T]) -> Callable[P, T]:
    """Make a function interruptible only while it is blocked in :func:`wait`."""

    def method(*args: P.args, **kwargs: P.kwargs) -> T:
        return _shield(partial(work, *args, **kwargs), None)

    return update_wrapper(method, work)


def postponable(work: Callable[P, None]) -> Callable[P, None]:
    """Shield a function whose completion the caller need not wait for, such as ``close``.

    A re-entrant call (reentrancy.py) runs the function on another thread instead of raising.
    """

    def method(*args: P.args, **kwargs: P.kwargs) -> None:
        _shield(partial(work, *args, **kwargs), None, _do_later)

    return update_wrapper(method, work)


def undone_by(undo: Callable[[Any, Any], object]) -> Callable[[Callable[P, T]], Callable[P, T]]:
    """Shield a method, and roll back a result that never reached the caller.

    A signal handler can raise after the work is done but before the caller has the result. In that
    case, ``undo(self, result)`` is called.
    """

    def shield(work: Callable[P, T]) -> Callable[P, T]:
        def method(*args: P.args, **kwargs: P.kwargs) -> T:
            return _shield(partial(work, *args, **kwargs), partial(undo, args[0]))

        return update_wrapper(method, work)

    return shield


def reject_simulation() -> None:
    """Raise SimulationError inside a simulation, whose only thread a blocking call would stop."""
    environment.reject_in_simulation(
        "the blocking Client", "use AsyncClient, or test in real time with LocalCluster"
    )


def _reject(_: object) -> NoReturn:
    raise InvalidArgument(reentrancy.SHUTTING_DOWN if sys.is_finalizing() else reentrancy.BUSY)


def _do_later(work: Callable[[], None]) -> Any:
    if not sys.is_finalizing():  # otherwise the resource goes away with the process
        ClientThread(partial(_shield, work, None), "closing").start()


def _shield(
    work: Callable[[], T],
    undo: Callable[[Any], object] | None,
    if_busy: Callable[[Callable[[], T]], T] = _reject,
) -> T:
    """Run ``work`` so that it can be interrupted only while it waits.

    In a re-entrant call, ``work`` is passed to ``if_busy`` instead. Do not call this function with
    ``*args``: Python runs signal handlers when such a call returns, which could lose the result.
    """
    forks.notice()
    if environment.simulations and if_busy is _reject:  # a finalizer may still close something
        reject_simulation()
    me = get_ident()
    if reentrancy.is_reentrant(me, sys._getframe(1).f_back):
        return if_busy(work)
    if me != _state.main:
        return reentrancy.work(work)
    at_interrupt = _handler_of(_SIGINT)
    if at_interrupt is _interrupt:  # nested in another shielded function
        return reentrancy.work(work)
    others = tuple(map(_handler_of, _OTHERS))
    if others != _state.safe_handlers:
        if any(map(callable, others)):
            return _run_on_helper(work, undo)
        _state.safe_handlers = others
    if at_interrupt is not _DEFAULT:
        return _run_on_helper(work, undo) if callable(at_interrupt) else reentrancy.work(work)
    return _defer_interrupts(work, undo)


def _defer_interrupts(work: Callable[[], T], undo: Callable[[Any], object] | None) -> T:
    """Run ``work`` on this thread. Ctrl-C interrupts its waits, and is deferred elsewhere."""
    results: list[T] = []
    try:
        try:
            _set_handler(_SIGINT, _interrupt)
            results.append(reentrancy.work(work))
        finally:
            _set_handler(_SIGINT, _DEFAULT)
    except KeyboardInterrupt:
        if undo is not None and results:
            _defer_interrupts(partial(undo, results[0]), None)
        raise
    return results[0]


class ShieldedGenerator(Generic[T]):
    """A generator with shielded steps. It closes if an item fails to reach the caller."""

    def __init__(self, steps: Generator[T, None, None]) -> None:
        self._steps = steps

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        return _shield(self._steps.__next__, lambda _: self._steps.close())

    def close(self) -> None:
        _shield(self._steps.close, None)


def wait(
    end: Callable[[], object] | None,
    function: Callable[P, T],
    *args: P.args,
    **kwargs: P.kwargs,
) -> T:
    """Call a blocking function at a point where interrupts are allowed. No lock may be held.

    Calling ``end`` from another thread must make ``function`` return or raise. Pass None if the
    wait cannot be aborted. After an interrupt, it then runs to completion in the background.
    """
    job = here.job
    if job is not None:
        return job.wait(end, function, *args, **kwargs)
    result = function(*args, **kwargs)
    if _state.deferred and get_ident() == _state.main and _claim_interrupt():
        raise KeyboardInterrupt
    return result


def rest() -> None:
    """Stop the helper threads. Does nothing outside the main thread or during a job."""
    if get_ident() == _state.main and not _state.jobs:
        helpers, _state.helpers = _state.helpers, None
        if helpers is not None:
            helpers.shutdown()


@reentrancy.reentrancy_safe
def _run_on_helper(work: Callable[[], T], undo: Callable[[Any], object] | None) -> T:
    """Run ``work`` on a helper thread. If a signal handler raises, abort the work and re-raise."""
    job = Job(work)
    _state.jobs += 1
    try:
        helpers = None if sys.is_finalizing() else _state.helpers or _start_helpers()
        if helpers is None:
            return reentrancy.work(work)
        helpers.take(job)
        while not job.done.acquire(timeout=SIGNAL_POLL_SECONDS):
            pass
    except BaseException:
        job.abandoned = True
        _run_on_helper(partial(job.end, undo), None)
        raise
    finally:
        _state.jobs -= 1
    # No signal handler can run from here until the caller has the result
    if job.error is not None:
        try:
            raise job.error
        finally:
            del job
    result: T = job.result
    return result


def _start_helpers() -> HelperPool | None:
    """Start the helper threads. Return None if threads cannot start, as at interpreter shutdown."""
    with suppress(RuntimeError):
        _state.helpers = HelperPool()
    return _state.helpers


def _interrupt(number: int, frame: FrameType | None) -> None:
    """Raise KeyboardInterrupt like the default handler, but defer it at an unsafe point."""
    if is_waiting(frame):
        raise KeyboardInterrupt
    if not _state.deferred:
        _state.deferred.append(None)
        start_new_thread(_redeliver_interrupt, ())


def _claim_interrupt() -> bool:
    try:
        _state.deferred.pop()
    except IndexError:
        return False
    return True


def is_waiting(frame: FrameType | None) -> bool:
    """Return whether an interrupt is safe at this frame: in a wait, and not acquiring a lock."""
    while frame is not None:
        code = frame.f_code
        if code is wait.__code__:
            return True
        if code is _shield.__code__ or is_locking(frame):
            return False
        frame = frame.f_back
    return True


def is_locking(frame: FrameType) -> bool:
    """Return whether the frame is in a method that acquires or releases a Condition's lock."""
    code = frame.f_code
    return code.co_name in _LOCKING and code.co_filename == _THREADING


def _redeliver_interrupt() -> None:
    """Resend a deferred SIGINT, unless a wait has returned and raised it in the meantime."""
    time.sleep(REDELIVERY_SECONDS)
    if _claim_interrupt() and _state.main is not None:
        send_sigint(_state.main)


@forks.in_child
def _in_forked_child() -> None:
    """Reset the state after a fork. The forking thread is the child's main thread."""
    _state.deferred.clear()
    _state.main = _main_thread()
    _state.helpers = None
    _state.jobs = 0
    if _handler_of(_SIGINT) is _interrupt:  # the parent forked during a call
        _set_handler(_SIGINT, _DEFAULT)
