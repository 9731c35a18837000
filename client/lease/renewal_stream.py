"""Flow control for one keep-alive stream. No I/O.

A request cannot be reordered once it is sent, so a stream carries only as many requests as it has
recently responded to, plus a few. The others wait in the client.
"""

from collections import deque
from dataclasses import dataclass, field
from math import inf
from typing import Final, NamedTuple

from .renewal import Renewal

MIN_WINDOW: Final = 4
WINDOW_SECONDS: Final = 0.2
"""Each response enlarges its stream's window for this long, which bounds the server's queue."""


class Request(NamedTuple):
    """A keep-alive request that has no response yet."""

    lease_id: int
    sent_at: float
    renewals: tuple[Renewal, ...]
    """The renewals that count this request as an attempt."""


@dataclass(eq=False, slots=True)
class RenewalStream:
    """The state of one keep-alive stream."""

    number: int = 0
    """0 for the main stream."""
    silent_since: float = 0.0
    """The start of the wait for the next response. An idle stream keeps that of its last one."""
    is_rival: bool = False
    is_open: bool = False
    has_responded: bool = False
    revision: float = inf
    """The revision in the last response. A new stream may lead to a restored cluster."""
    requests: int = 0
    """The number of requests sent so far."""
    in_flight: deque[Request] = field(default_factory=deque)
    _response_times: deque[float] = field(default_factory=deque)

    def has_room(self, now: float, timeout_seconds: float) -> bool:
        """Return whether to send another request. An overdue request closes the window."""
        if not self.in_flight:
            return self.is_open
        self._forget_responses(now)
        is_overdue = self.in_flight[0].sent_at + timeout_seconds <= now
        return not is_overdue and len(self.in_flight) < MIN_WINDOW + len(self._response_times)

    def sent(self, request: Request) -> None:
        """Record a request."""
        if not self.in_flight:
            self.silent_since = request.sent_at
        self.requests += 1
        self.in_flight.append(request)

    def responded(self, lease_id: int, now: float) -> Request | None:
        """Record a response, and return its request: the oldest one for that lease, if any."""
        self.has_responded = True
        request = next((each for each in self.in_flight if each.lease_id == lease_id), None)
        if request is not None:
            self.in_flight.remove(request)
            self.silent_since = now
            self._response_times.append(now)
            self._forget_responses(now)
        return request

    def _forget_responses(self, now: float) -> None:
        times = self._response_times
        while times and times[0] <= now - WINDOW_SECONDS:
            times.popleft()
