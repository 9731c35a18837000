"""Flow control for keep-alive streams, and the number of streams to use. No I/O.

etcd handles the renewals of one stream serially, and a follower forwards each to the leader. A
follower that is 20 ms from the leader therefore renews at most 50 leases per second and stream.

Rule 1: window. A request cannot be reordered once it is sent, so a stream carries only as many
requests as it has recently responded to, plus a few. The others wait in the client.

Rule 2: growth. While renewals wait, the time per response is sampled. Streams are added if the
current ones would not work off the backlog in time. Only responses cause growth, so an outage or
an election does not multiply the streams.

Rule 3: shrinking. The streams that a whole review period did not need are closed.
"""

from collections import deque
from dataclasses import dataclass, field
from math import ceil, inf
from typing import Final, NamedTuple

MIN_WINDOW: Final = 4
WINDOW_SECONDS: Final = 0.2
"""Each response enlarges its stream's window for this long, which bounds the server's queue."""
GRACE_SECONDS: Final = 0.05
"""The time to read a response that is already there, in case this process has stalled."""
MAX_STREAMS: Final = 64
"""Below the 100 concurrent streams that RFC 9113 recommends as a server's lowest limit."""
MAX_GROWTH: Final = 4
"""The factor by which one step may multiply the responsive streams."""
SAMPLE_SECONDS: Final = 0.1
MIN_SAMPLE_RESPONSES: Final = 2
GROWTH_BACKOFF_SECONDS: Final = 0.25
"""The delay of the next step after a new stream has failed."""
REVIEW_SECONDS: Final = 10.0
HEADROOM: Final = 1.25
"""The number of streams that a review keeps for each one that was busy on average."""


class Request[T](NamedTuple):
    """A keep-alive request that has no response yet."""

    lease_id: int
    sent_at: float
    renewals: tuple[T, ...]
    """The renewals that count this request as an attempt."""


@dataclass(eq=False, slots=True)
class RenewalStream[T]:
    """The state of one keep-alive stream."""

    number: int
    """0 for the main stream."""
    is_open: bool = False
    is_responsive: bool = False
    """Whether it has responded since it opened, and since another stream last failed."""
    is_retiring: bool = False
    """Whether it takes no more requests, and is closed after its last response."""
    revision: int | None = None
    """The revision in the last response, or None before the first response."""
    requests: int = 0
    """The number of requests sent so far."""
    in_flight: deque[Request[T]] = field(default_factory=deque)
    silent_since: float = inf
    """The start of the wait for the next response. Infinite while no request is in flight."""
    suspected_at: float = inf
    """The time at which the silence was found to be too long. A response resets it."""
    _response_times: deque[float] = field(default_factory=deque)

    def check_at(self, timeout_seconds: float) -> float:
        """Return the time at which continued silence makes the stream suspect, or else dead."""
        if self.suspected_at == inf:
            return self.silent_since + timeout_seconds
        return self.suspected_at + GRACE_SECONDS

    def has_room(self, now: float, timeout_seconds: float) -> bool:
        """Return whether to send another request. An overdue request closes the window."""
        if not self.is_open or self.is_retiring:
            return False
        if not self.in_flight:
            return True
        self._forget_responses(now)
        is_overdue = self.in_flight[0].sent_at + timeout_seconds <= now
        return not is_overdue and len(self.in_flight) < MIN_WINDOW + len(self._response_times)

    def sent(self, request: Request[T]) -> None:
        """Record a request."""
        self.requests += 1
        self.in_flight.append(request)
        self.silent_since = min(self.silent_since, request.sent_at)

    def responded(self, lease_id: int, now: float) -> Request[T] | None:
        """Record a response, and return its request: the oldest one for that lease, if any."""
        self.is_responsive = True
        request = next((each for each in self.in_flight if each.lease_id == lease_id), None)
        if request is not None:
            self.in_flight.remove(request)
            self.silent_since, self.suspected_at = now if self.in_flight else inf, inf
            self._response_times.append(now)
            self._forget_responses(now)
        return request

    def _forget_responses(self, now: float) -> None:
        times = self._response_times
        while times and times[0] <= now - WINDOW_SECONDS:
            times.popleft()


class StreamDemand:
    """An estimate of the number of streams that the renewals need."""

    def __init__(self) -> None:
        self._sample_ends_at = inf
        """Infinite while no sample is being taken."""
        self._sample_responses = 0
        self._sample_busy_seconds = 0.0
        self._grow_after = -inf
        self._period_started_at = 0.0
        self._period_busy_seconds = 0.0
        self._period_peak = 1

    @property
    def review_at(self) -> float:
        """The end of the current review period."""
        return self._period_started_at + REVIEW_SECONDS

    def record_response(self, busy_seconds: float) -> None:
        """Record how long a stream took for one response."""
        self._sample_responses += 1
        self._sample_busy_seconds += busy_seconds
        self._period_busy_seconds += busy_seconds

    def sample(self, now: float) -> float | None:
        """Continue sampling during a backlog. Return the seconds per response when complete."""
        seconds = None
        if self._sample_ends_at != inf:
            is_early = now < max(self._sample_ends_at, self._grow_after)
            if is_early or self._sample_responses < MIN_SAMPLE_RESPONSES:
                return None
            seconds = self._sample_busy_seconds / self._sample_responses
        self._sample_ends_at = now + SAMPLE_SECONDS
        self._sample_responses, self._sample_busy_seconds = 0, 0.0
        return seconds

    def discard_sample(self) -> None:
        """Stop sampling, because the backlog is gone or a stream has failed."""
        self._sample_ends_at = inf

    def back_off(self, now: float) -> None:
        """Delay further growth, because a new stream has failed."""
        self._grow_after = now + GROWTH_BACKOFF_SECONDS

    def target(self, needed: float, responsive: int) -> int:
        """Return the number of streams to have now, if the backlog needs ``needed`` of them."""
        self._period_peak = max(self._period_peak, ceil(needed))
        return min(ceil(needed), MAX_GROWTH * responsive, MAX_STREAMS)

    def review(self, now: float) -> int:
        """End the review period, and return the number of streams that it needed."""
        busy = self._period_busy_seconds / (now - self._period_started_at)
        needed = max(self._period_peak, ceil(HEADROOM * busy))
        self.start_period(now)
        return needed

    def start_period(self, now: float) -> None:
        """Start a review period."""
        self._period_started_at, self._period_busy_seconds, self._period_peak = now, 0.0, 1
