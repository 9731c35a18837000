"""The lock, the work queue, the timer and the waiting flows that the parts of a channel share.

Decisions are made under the lock. Their effects, such as dialing or a callback, are *deferred*.
They run in order and one at a time, without the lock. If one raises (Ctrl-C, no thread available),
the next caller runs it again, so each must be idempotent.
"""

from collections import deque
from collections.abc import Callable, Iterator
from functools import partial
from math import inf
from typing import Any, Final, Protocol
from weakref import WeakMethod

from ...base import environment
from ...protos.errors import Code
from ..errors import ClientClosed
from ..process.log_queue import Reports
from .flow import CLOSED_UNDER_STREAM, AttemptFailed, AwaitChange, Flow, Step
from .in_flight import InFlight

MIN_WAIT_SECONDS: Final = 0.001
POLL_SECONDS: Final = 1.0
"""The polling interval of a waiting call when no timer could be set."""


class _NoTimer(Exception):
    """The timer could not be set, so the next caller has to try again."""


class Background(Protocol):
    """The timer and the threads or tasks of a runtime."""

    def wake_at(self, moment: float, wake: Callable[[], None]) -> None:
        """Call ``wake`` when the clock reaches ``moment``, replacing any earlier timer."""

    def spawn[T](self, flow: Flow[T], then: Callable[[T], None]) -> None:
        """Run a flow in the background, and call ``then`` with its result."""


class Dispatcher:
    """The concurrency of one channel.

    ``poll`` gets the time whenever the queue is empty. It defers the work that is due, and returns
    when more will be. ``on_timer`` is then called with that time, without the lock.
    """

    def __init__(
        self,
        background: Background,
        clock: Callable[[], float],
        poll: Callable[[float], float],
        on_timer: Callable[[float], None],
    ) -> None:
        self._on_timer = on_timer
        self._poll = poll
        self._background = background
        self.clock = clock
        self.lock = environment.new_lock()
        self.closed_by: ClientClosed | None = None
        self.version = 0
        """Counts the changes after which a waiting flow may be able to continue."""
        self._waiting: list[Callable[[], None]] = []
        self.logs = Reports()
        """The log events that were collected under the lock."""
        self._queue: deque[Callable[[], object]] = deque()
        self._is_running = False
        self._timer_at = inf
        self._fired_at = -inf
        """The latest time that the timer fired for. It may be slightly ahead of the clock."""

    @property
    def closed(self) -> ClientClosed | None:
        """A new ClientClosed error if the client is closed, or else None."""
        closed = self.closed_by
        return None if closed is None else type(closed)(*closed.args)

    def check_open(self) -> None:
        """Raise ClientClosed after the client was closed."""
        if closed := self.closed:
            raise closed

    def close(self, reason: ClientClosed) -> None:
        """Stop all deferred work. The lock is held."""
        self.closed_by = self.closed_by or reason
        self._queue.clear()

    def forked(self, reason: ClientClosed) -> None:
        """Close in a forked child, where the holder of the lock may not exist."""
        self.lock = environment.new_lock()
        self.close(reason)

    # Work

    def defer[*Args](self, function: Callable[[*Args], object], *args: *Args) -> None:
        """Queue work for :meth:`run`. The lock is held."""
        if self.closed_by is None:
            self._queue.append(partial(function, *args))

    def log[*Args](self, event: Callable[[*Args], None], *args: *Args) -> None:
        """Queue a log event for :meth:`announce`."""
        self.logs.add([partial(event, *args)])

    @property
    def has_work(self) -> bool:
        """Whether any work is deferred."""
        return bool(self._queue)

    def publish(self) -> None:
        """Wake the waiting flows, log the changes and run the deferred work."""
        try:
            self.announce()
        finally:  # even if one of the application's log handlers raised
            self.run()

    def run(self) -> None:
        """Run the deferred work, unless another thread is already doing so."""
        queue, is_mine = self._queue, False
        try:
            with self.lock:
                if self._is_running:
                    return
                is_mine = self._is_running = True
            while True:
                with self.lock:
                    if not queue and self.closed_by is None:
                        due_at = self._poll(max(self.clock(), self._fired_at))
                        if not queue and due_at not in (inf, self._timer_at):
                            self._timer_at = due_at
                            self.defer(self._set_timer, due_at)
                    if not queue:
                        self._is_running = is_mine = False
                        return
                    work = queue[0]
                work()
                with self.lock:
                    if queue:  # closing the client clears it
                        queue.popleft()
        except _NoTimer:
            pass
        finally:
            if is_mine:
                self._is_running = False

    def _set_timer(self, moment: float) -> None:
        on_timer = WeakMethod(self._fire)  # the timer must not keep a dropped client alive
        try:
            self._background.wake_at(moment, lambda: fire(moment) if (fire := on_timer()) else None)
        except Exception as error:
            raise _NoTimer from error

    def _fire(self, moment: float) -> None:
        with self.lock:
            self._fired_at = max(self._fired_at, moment)
            if self._timer_at <= moment:
                self._timer_at = inf
        self._on_timer(moment)
        self.run()

    def spawn[T](
        self,
        flow: Flow[T],
        then: Callable[[T], None] = lambda _: None,
        failed: Callable[[Exception], T] | None = None,
    ) -> None:
        """Run a flow in the background. ``failed`` builds the result if it cannot start."""
        try:
            self._background.spawn(flow, then)
        except Exception as error:  # out of threads or memory
            if failed is None:
                raise
            then(failed(error))

    # Waiting

    def announce(self) -> None:
        """Wake all flows that wait for a change, and write the collected log events."""
        with self.lock:
            self.version += 1
            waiting, self._waiting = self._waiting, []
        for wake in waiting:
            wake()
        self.logs.tell()

    def when_changed(self, seen_version: int, wake: Callable[[], None]) -> None:
        """Call ``wake`` once: at the next change, or now if there was one since that version."""
        with self.lock:
            if self.version == seen_version and self.closed_by is None:
                self._waiting.append(wake)
                return
        wake()

    def forget(self, wake: Callable[[], None]) -> None:
        """Cancel a :meth:`when_changed`."""
        with self.lock:
            if wake in self._waiting:
                self._waiting.remove(wake)

    def seconds_to_wait(self, left: float) -> float | None:
        """Return how long a call may wait for a change before polling, or None for no limit."""
        seconds = min(left, POLL_SECONDS) if self._queue else left
        return None if seconds == inf else seconds

    def wait_for(
        self, condition: Callable[[], object], deadline: float, request: InFlight | None = None
    ) -> Flow[bool]:
        """Wait for a condition or a request's end. Return False at the deadline, or on closing."""
        while True:
            seen, left = self.version, deadline - self.clock()
            if (request and request.outcome is not None) or condition():
                return True
            if left < MIN_WAIT_SECONDS or self.closed_by is not None:
                return False
            yield AwaitChange(seen, None if left == inf else left, (request,) if request else ())

    def sleep(self, seconds: float) -> Iterator[Step]:
        """Return the waits that make up a :class:`.Sleep`. There is at least one."""
        deadline = self.clock() + seconds
        yield AwaitChange(self.version, seconds)
        yield from self.wait_for(lambda: False, deadline)

    def response_to(self, request: InFlight, check: Callable[[], None] = lambda: None) -> Flow[Any]:
        """Wait for a request's response or error. ``check`` may raise after each change."""
        try:
            if not (yield from self.wait_for(check, inf, request)):
                raise AttemptFailed(Code.UNAVAILABLE, CLOSED_UNDER_STREAM)
        finally:
            request.cancel()
        if isinstance(request.outcome, Exception):
            raise request.outcome
        return request.outcome
