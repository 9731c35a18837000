"""The lock, the background work and the waiting flows that the parts of a channel share."""

from __future__ import annotations

from collections.abc import Callable
from math import inf
from typing import Any, Final, Protocol

from ... import environment
from ...protos.errors import Code
from ..errors import ClientClosed
from .flow import CLOSED_UNDER_STREAM, AttemptFailed, AwaitChange, Flow, T
from .in_flight import InFlight
from .log_queue import Reports

MIN_WAIT_SECONDS: Final = 0.001


class Background(Protocol):
    """The timer and the threads or tasks of a runtime."""

    def wake_at(self, moment: float, wake: Callable[[], None]) -> None:
        """Call ``wake`` when the clock reaches ``moment``, replacing any earlier timer."""

    def spawn(self, flow: Flow[T], then: Callable[[T], None]) -> None:
        """Run a flow in the background, and call ``then`` with its result."""


class Dispatcher:
    """The concurrency of one channel. Its lock is never held across a wait or a callback."""

    def __init__(self, background: Background, clock: Callable[[], float]) -> None:
        self._background = background
        self.clock = clock
        self.lock = environment.new_lock()
        self.closed_by: ClientClosed | None = None
        self.version = 0
        """Counts the changes after which a waiting flow may be able to continue."""
        self._waiting: list[Callable[[], None]] = []
        self.logs = Reports()
        """The log events that were collected under the lock."""

    @property
    def closed(self) -> ClientClosed | None:
        """A new ClientClosed error if the client is closed, or else None."""
        closed = self.closed_by
        return None if closed is None else type(closed)(*closed.args)

    def check_open(self) -> None:
        """Raise ClientClosed after the client was closed."""
        if closed := self.closed:
            raise closed

    def spawn(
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
