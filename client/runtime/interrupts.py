"""Keeps the client consistent when a signal handler interrupts it.

Python runs signal handlers in the main thread, between any two bytecodes. If a handler raises
(Ctrl-C, ``sys.exit`` at SIGTERM, a time limit), the thread leaves its work half done: the lock of a
``threading.Condition``, which is Python code, then stays locked for ever, grpc's included. And if a
handler calls the client, it can wait for a lock that its own thread holds. So everything that takes
locks is :func:`shielded`: it can be interrupted only where it waits.

- If the program has signal handlers of its own, another thread does the work (jobs.py). The main
  thread waits in C and holds no lock, so it can be interrupted at any time.
- If there is only Python's own handler for Ctrl-C, the main thread does the work, which is faster.
  An interrupt at a bad moment is postponed by some milliseconds.

The application's handlers are never replaced; only Python's own is, for the time of a call.
Handlers of real-time signals are not looked for, because that would cost every call time.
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

from ..errors import InvalidArgument
from . import forks, reentrancy
from .helper_threads import Helpers, Job, here
from .threads import ClientThread

P = ParamSpec("P")
T = TypeVar("T")

AGAIN_SECONDS: Final = 0.01
"""How long an interrupt is postponed."""

LOOK_SECONDS: Final = 0.2
"""How often the main thread checks for a signal that came just before it began to wait."""

_THREADING: Final = threading.Condition.notify.__code__.co_filename
"""Where the code of threading is from. In a frozen program that is not its ``__file__``."""
_LOCKING: Final = frozenset({"__enter__", "__exit__", "notify", "notify_all"})
"""Methods of a Condition that take or release its lock, or that grpc's C code calls with it."""

# The functions of ``signal`` wrap results of C functions in enums, and take ten times as long
_in_c: Final = sys.modules.get("_signal", signal)
_set_handler: Callable[[int, Any], Any] = _in_c.signal
_handler_of: Callable[[int], Any] = _in_c.getsignal
_SIGINT: Final = int(signal.SIGINT)
_DEFAULT: Final = signal.default_int_handler

_FAULTS: Final = {"SIGSEGV", "SIGBUS", "SIGFPE", "SIGILL"}
"""Signals that a Python function cannot handle."""
_OTHERS: Final = tuple(
    int(each) for each in signal.Signals if each != _SIGINT and each.name not in _FAULTS
)


def _main_thread() -> int | None:
    """Return the thread that Python's signal handlers interrupt.

    uWSGI handles signals in C. It ends its workers by SIGINT: if Python's handler were set again,
    they would stay until they are killed.
    """
    return None if "uwsgi" in sys.modules else threading.main_thread().ident


class _State:
    """What is known about the main thread."""

    main = _main_thread()
    harmless: tuple[Any, ...] = ()
    """The last handlers of other signals among which none was the application's."""
    helpers: Helpers | None = None
    put_off: Final[list[None]] = []
    """Holds an item while an interrupt is postponed; the thread that removes it interrupts."""
    jobs = 0
    """How many are in progress: a handler may start one within another."""


_state: Final = _State()


def shielded(work: Callable[P, T]) -> Callable[P, T]:
    """Make a function that can be interrupted only where it waits, with :func:`wait`."""

    def method(*args: P.args, **kwargs: P.kwargs) -> T:
        return _shield(partial(work, *args, **kwargs), None)

    return update_wrapper(method, work)


def postponable(work: Callable[P, None]) -> Callable[P, None]:
    """Make a function :func:`shielded` that nobody has to wait for, such as closing something.

    Code that interrupts the client's own work (inside.py) has it done on another thread.
    """

    def method(*args: P.args, **kwargs: P.kwargs) -> None:
        _shield(partial(work, *args, **kwargs), None, _do_later)

    return update_wrapper(method, work)


def undone_by(undo: Callable[[Any, Any], object]) -> Callable[[Callable[P, T]], Callable[P, T]]:
    """Make a method :func:`shielded`, and take back a result that its caller did not receive.

    A signal handler may raise when the work is done and before the caller has its result. Then
    ``undo`` is called with the method's object and the result.
    """

    def shield(work: Callable[P, T]) -> Callable[P, T]:
        def method(*args: P.args, **kwargs: P.kwargs) -> T:
            return _shield(partial(work, *args, **kwargs), partial(undo, args[0]))

        return update_wrapper(method, work)

    return shield


def _refuse(_: object) -> NoReturn:
    raise InvalidArgument(reentrancy.ENDING if sys.is_finalizing() else reentrancy.BUSY)


def _do_later(work: Callable[[], None]) -> Any:
    if not sys.is_finalizing():  # else it ends with the process
        ClientThread(partial(_shield, work, None), "closing").start()


def _shield(
    work: Callable[[], T],
    undo: Callable[[Any], object] | None,
    if_busy: Callable[[Callable[[], T]], T] = _refuse,
) -> T:
    """Do the work so that it can be interrupted only in a wait.

    ``if_busy`` gets the work instead if this is code that interrupts the client's own.
    Called without ``*args``: Python runs signal handlers when such a call returns, and the result
    would be lost.
    """
    forks.notice()
    me = get_ident()
    if reentrancy.is_reentrant(me, sys._getframe(1).f_back):
        return if_busy(work)
    if me != _state.main:
        return reentrancy.work(work)
    at_interrupt = _handler_of(_SIGINT)
    if at_interrupt is _interrupt:  # called within another shielded function
        return reentrancy.work(work)
    others = tuple(map(_handler_of, _OTHERS))
    if others != _state.harmless:
        if any(map(callable, others)):
            return _elsewhere(work, undo)
        _state.harmless = others
    if at_interrupt is not _DEFAULT:
        return _elsewhere(work, undo) if callable(at_interrupt) else reentrancy.work(work)
    return _put_off_interrupts(work, undo)


def _put_off_interrupts(work: Callable[[], T], undo: Callable[[Any], object] | None) -> T:
    """Do the work on this thread. Ctrl-C interrupts its waits, or comes a moment later."""
    results: list[T] = []
    try:
        try:
            _set_handler(_SIGINT, _interrupt)
            results.append(reentrancy.work(work))
        finally:
            _set_handler(_SIGINT, _DEFAULT)
    except KeyboardInterrupt:
        if undo is not None and results:
            _put_off_interrupts(partial(undo, results[0]), None)
        raise
    return results[0]


class ShieldedGenerator(Generic[T]):
    """A generator whose steps are shielded; it ends if an item did not reach the caller."""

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
    """Call a function that waits; here a signal handler may interrupt. No lock may be held.

    ``end`` makes it return, or raise, when called on another thread. None: there is no way; after
    an interrupt it then goes on in the background until it returns.
    """
    job = here.job
    if job is not None:
        return job.wait(end, function, *args, **kwargs)
    result = function(*args, **kwargs)
    if _state.put_off and get_ident() == _state.main and _takes_interrupt():
        raise KeyboardInterrupt
    return result


def rest() -> None:
    """End the threads that did jobs for the main thread, when called there."""
    if get_ident() == _state.main and not _state.jobs:
        helpers, _state.helpers = _state.helpers, None
        if helpers is not None:
            helpers.dismiss()


@reentrancy.reentrancy_safe
def _elsewhere(work: Callable[[], T], undo: Callable[[Any], object] | None) -> T:
    """Do the work on another thread. An exception from a signal handler ends it, and is raised."""
    job = Job(work)
    _state.jobs += 1
    try:
        helpers = None if sys.is_finalizing() else _state.helpers or _engage_helpers()
        if helpers is None:
            return reentrancy.work(work)
        helpers.take(job)
        while not job.over.acquire(timeout=LOOK_SECONDS):
            pass
    except BaseException:
        job.left = True
        _elsewhere(partial(job.end, undo), None)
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


def _engage_helpers() -> Helpers | None:
    """Start the first threads; None: there can be none, as while Python exits."""
    with suppress(RuntimeError):
        _state.helpers = Helpers()
    return _state.helpers


def _interrupt(number: int, frame: FrameType | None) -> None:
    """Handle Ctrl-C as Python does, unless that would leave something half done."""
    if is_waiting(frame):
        raise KeyboardInterrupt
    if not _state.put_off:
        _state.put_off.append(None)
        start_new_thread(_interrupt_again, ())


def _takes_interrupt() -> bool:
    try:
        _state.put_off.pop()
    except IndexError:
        return False
    return True


def is_waiting(frame: FrameType | None) -> bool:
    """Whether a thread can be interrupted at this frame: in a wait, and not while taking a lock."""
    while frame is not None:
        code = frame.f_code
        if code is wait.__code__:
            return True
        if code is _shield.__code__ or is_locking(frame):
            return False
        frame = frame.f_back
    return True


def is_locking(frame: FrameType) -> bool:
    """Whether the frame is in a method that takes or releases a Condition's lock."""
    code = frame.f_code
    return code.co_name in _LOCKING and code.co_filename == _THREADING


def _interrupt_again() -> None:
    """Interrupt a wait that is still going on; one that ends checks for itself."""
    time.sleep(AGAIN_SECONDS)
    if _takes_interrupt() and _state.main is not None:
        signal.pthread_kill(_state.main, signal.SIGINT)


@forks.in_child
def _in_forked_child() -> None:
    """Make the thread that has forked the main thread: in the child, it is."""
    _state.put_off.clear()
    _state.main = _main_thread()
    _state.helpers = None
    _state.jobs = 0
    if _handler_of(_SIGINT) is _interrupt:  # the parent forked within a call
        _set_handler(_SIGINT, _DEFAULT)
