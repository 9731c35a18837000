"""Detect re-entrant calls from finalizers, weakref callbacks and log handlers.

Python can run application code on a thread that is in the middle of the client's work. If that code
calls the client, it needs locks that the thread already holds, and responses that the thread was
about to read. Three rules prevent a deadlock:

- A re-entrant call uses a separate set of connections (:func:`call_reentrantly`).
- An open watch, lease or lock rejects re-entrant calls, because its state may be half updated.
  Closing it is allowed, and is handed to another thread.
- Reports to the application are deferred until the thread has left the client (:func:`defer_log`).

Application code also runs inside the client when it wraps a public method, as a tracing decorator,
a mock or a subclass does. That is no re-entrancy. Public methods call each other only in the
modules that regenerate.py marks as ``__generated__``, whose only locks are conditions (waiting.py).

At interpreter shutdown, the other threads stop wherever they are, possibly holding a lock. Calls
that start after that point also use separate connections.
"""

import threading
from _thread import get_ident
from collections.abc import Callable
from contextlib import suppress
from sys import _getframe, is_finalizing
from types import CodeType, FrameType
from typing import Any, Final
from weakref import WeakKeyDictionary

from ... import balancers, client, http2, protos
from ...base import environment
from ..errors import InvalidArgument
from . import forks
from .daemon import Daemon
from .log_queue import Report, Reports

__plumbing__ = True  # left out of the stacks in a simulation's failure report

MAX_DEPTH: Final = 3
"""The number of extra connection sets, which limits how deeply calls can nest."""

BUSY: Final = (
    "re-entrant call from a __del__ method, a weakref callback or a logging handler while this "
    "thread is inside the client; make the call from another thread"
)

SHUTTING_DOWN: Final = (
    "only unary calls such as get and put are available during interpreter shutdown"
)

SHUTDOWN_DEPTH: Final = 100
"""The base depth for calls made at interpreter shutdown. All other threads have stopped by then,
and any of them may hold a lock on the existing connections."""

threads: Final[dict[int, int]] = {}
"""The nesting depth of each thread that is currently inside the client, by thread ID."""

_OWN: Final = tuple(package.__name__ for package in (balancers, client, http2, protos))
"""Frames of any other package count as the application, so ``base`` must not call the client."""
_TRANSPARENT_MODULES: Final = frozenset({"contextlib", "functools"})
"""Modules through which the client calls itself."""
_entries: Final[set[CodeType]] = set()
_reentrancy_safe: Final[set[CodeType]] = set()
_serving: Final[set[int]] = set()
"""The client's background threads, which are always inside the client."""
_suspended: Final[dict[object, int]] = {}
"""The depth of the interrupted work, for each re-entrant call in progress on any thread."""
postponed: Final[dict[int, list[Report]]] = {}
"""The reports that each thread defers until it holds no lock."""


class _ThreadState(threading.local):
    depth = 0
    """The depth at which this thread's next call starts."""
    conditions = 0
    """The number of conditions that this thread has entered."""


here: Final = _ThreadState()


def entry[Code: Callable[..., Any]](function: Code) -> Code:
    """Mark a function as an entry point. A thread that runs it is inside the client."""
    _entries.add(function.__code__)
    return function


def reentrancy_safe[Code: Callable[..., Any]](function: Code) -> Code:
    """Mark a function that deliberately calls application code while it holds no lock."""
    _reentrancy_safe.add(function.__code__)
    return function


@entry
def work[T](function: Callable[[], T]) -> T:
    """Run ``function`` with the current thread marked as inside the client."""
    me = get_ident()
    if me in threads:
        return function()
    threads[me] = here.depth
    try:
        return function()
    finally:
        threads.pop(me, None)  # a fork may have cleared the entry
        if me in postponed:
            flush_deferred_logs()


def current_depth() -> int:
    """Return the nesting depth of the current thread."""
    return threads.get(get_ident(), here.depth)


@entry
def serve(function: Callable[[], None], depth: int) -> None:
    """Run the body of a background thread that serves calls at the given depth."""
    me = get_ident()
    threads[me] = depth
    _serving.add(me)
    try:
        function()
    finally:
        _serving.discard(me)
        threads.pop(me, None)


def is_interrupted(frame: FrameType | None) -> bool:
    """Return whether this frame is application code that has interrupted the client's work.

    The result is meaningful only for a thread that is inside the client.
    """
    is_application = has_interrupted = False
    while frame is not None:
        name = frame.f_globals.get("__name__") or ""
        if name.startswith(_OWN):
            if frame.f_code in _reentrancy_safe:
                return False
            if is_application:
                is_public = "__generated__" in frame.f_globals
                if not is_public or here.conditions > 0:
                    has_interrupted = True
                is_application = False
            if frame.f_code in _entries:
                return has_interrupted
        elif name not in _TRANSPARENT_MODULES:
            is_application = True
        frame = frame.f_back
    return False


def is_reentrant(thread: int, levels: int) -> bool:
    """Return whether a call must avoid the client's current connections.

    The call comes from the frame that is ``levels`` above the caller of this function.
    """
    if thread in threads:
        return is_interrupted(_getframe(levels).f_back)
    return is_finalizing() and here.depth < SHUTDOWN_DEPTH


def call_reentrantly[T](call: Callable[[int], T]) -> T:
    """Make a re-entrant call. ``call`` receives the depth that selects its connection set."""
    me = get_ident()
    outer, outer_reports = threads.pop(me, None), postponed.pop(me, None)
    before = here.depth
    interrupted = max(before if outer is None else outer, SHUTDOWN_DEPTH if is_finalizing() else 0)
    ticket = object()
    try:
        _suspended[ticket] = interrupted  # register first, so two threads never swap sets
        here.depth = depth = _free_depth(interrupted)
        return call(depth)
    finally:
        _suspended.pop(ticket, None)
        here.depth = before
        if outer is not None:
            threads[me] = outer
        if outer_reports is not None:
            postponed[me] = outer_reports


def _free_depth(interrupted: int) -> int:
    """Choose the connection set for a call that interrupts work at the given depth.

    A set's background threads outlive the call that created it, and the garbage collector can run
    finalizers on them. Always going one deeper would therefore reach the limit without any nesting.
    Any set without suspended work is safe, because waiting for it cannot close a cycle.

    Raises:
        InvalidArgument: Every set has suspended work.
    """
    if interrupted in (0, SHUTDOWN_DEPTH):  # no re-entrant call waits for these depths
        return interrupted + 1
    base = SHUTDOWN_DEPTH if interrupted > SHUTDOWN_DEPTH else 0
    suspended = _suspended.copy().values()
    for depth in range(base + 1, base + MAX_DEPTH + 1):
        if depth not in suspended:
            return depth
    raise InvalidArgument(BUSY)


def defer_log(report: Report) -> None:
    """Deliver a report to the application once this thread holds nothing that others wait for.

    Log handlers take locks, and a thread that holds one may be waiting for a response that this
    thread must read.
    """
    me = get_ident()
    if me not in threads:
        report()
    elif me in _serving:
        reports = _reports.setdefault(environment.current(), Reports())
        reports.add((report,))
        if not reports.is_flushing:
            with suppress(RuntimeError):  # no thread available; the next report flushes this one
                Daemon(reports.tell, "reports").start()
    else:
        postponed.setdefault(me, []).append(report)


@reentrancy_safe
def flush_deferred_logs() -> None:
    """Deliver this thread's deferred reports. The caller must hold no lock."""
    for report in postponed.pop(get_ident(), ()):
        report()


_reports: Final = WeakKeyDictionary[environment.Environment, Reports]()
"""The reports from each process's background threads. A dedicated thread delivers them."""


@forks.in_child
def _in_forked_child() -> None:
    for each in (threads, _serving, _suspended, postponed, _reports):
        each.clear()
