"""The definitions of "overdue" and "overloaded", which routing and racing share."""

from math import inf
from typing import Final

LATENCY_MULTIPLE: Final = 4
SLOWDOWN_MULTIPLE: Final = 2
"""The tolerance for a latency that already reflects a slowdown. More would delay failover."""
MAX_PATIENCE_SECONDS: Final = 2.0
"""The most that a slow cluster delays the first suspicion, which must leave time for a failover."""
OVERLOAD_SECONDS: Final = 0.25
"""The default latency of a small request above which the cluster counts as overloaded."""
DOUBTFUL_SECONDS: Final = MAX_PATIENCE_SECONDS / LATENCY_MULTIPLE
"""The most that a slow response counts for after a prompt one, since the stall may have ended."""
MEMORY_SECONDS: Final = 8.0
"""The time for which a slow response extends time limits. It exceeds the default timeout."""
MEMORY_MULTIPLE: Final = 8
MAX_MEMORY_SECONDS: Final = 60.0
"""A very slow response counts for this multiple of its duration, unless a prompt one follows. When
most requests time out, the next response may be that far away."""
SAMPLE_SECONDS: Final = 0.01
"""The minimum interval between latency samples, which saves a busy client CPU time."""
RISE_WEIGHT: Final = 0.1
FALL_WEIGHT: Final = 0.3
"""An average rises slowly and falls quickly, so that one slow response does not send the following
requests to a distant member."""


def overdue_after(usual_seconds: float, min_seconds: float) -> float:
    """Return the seconds after which a response is overdue, given its usual latency.

    The minimum reflects what a false alarm would cost the caller.
    """
    seconds = LATENCY_MULTIPLE * usual_seconds
    return seconds if seconds > min_seconds else min_seconds


class Estimate:
    """A duration that expires ``memory_seconds`` after the last sample that supported it.

    Feed it with one of :meth:`set`, :meth:`average`, :meth:`sustain` and :meth:`lower`. The first
    sample after the expiry replaces it.
    """

    __slots__ = ("_earlier", "_memory", "expires_at", "measured_at", "seconds")

    def __init__(self, memory_seconds: float) -> None:
        self._memory = memory_seconds
        self._earlier = inf
        """The earlier sample that a minimum includes."""
        self.seconds = 0.0
        """The last value, which is valid before ``expires_at``."""
        self.measured_at = self.expires_at = -inf

    def get(self, now: float, default: float = 0.0) -> float:
        """Return the estimate in seconds, or the default if it has expired."""
        return self.seconds if now < self.expires_at else default

    def set(self, seconds: float, now: float) -> None:
        """Replace the estimate."""
        self.seconds, self.measured_at, self.expires_at = seconds, now, now + self._memory

    def average(self, seconds: float, now: float) -> None:
        """Add a sample to a moving average, in which an outlier counts as twice the usual value."""
        usual = self.get(now) or seconds
        change = min(seconds - usual, usual)
        self.set(usual + (RISE_WEIGHT if change > 0 else FALL_WEIGHT) * change, now)

    def sustain(self, seconds: float, now: float) -> None:
        """Keep the faster of the last two samples, so that one slow sample has no effect."""
        self.set(min(seconds, self._earlier) if now < self.expires_at else seconds, now)
        self._earlier = seconds

    def lower(self, seconds: float, now: float) -> None:
        """Keep the fastest sample. After half of the memory, the fastest since then replaces it."""
        self._earlier = min(seconds, self._earlier) if now < self.expires_at else seconds
        if seconds <= self.seconds or now >= self.measured_at + self._memory / 2:
            self.set(self._earlier, now)
            self._earlier = inf


class Responsiveness:
    """Whether any member responds to a client, and how fast.

    The latency is that of the slower of the last two small requests, because even a starved cluster
    is prompt now and then.
    """

    __slots__ = ("_last", "_latency", "_reached_at", "prompt_seconds", "round_trip_seconds")

    def __init__(self, prompt_seconds: float = OVERLOAD_SECONDS) -> None:
        self.prompt_seconds = prompt_seconds
        self.round_trip_seconds = 0.0
        """The latency of the fastest request so far, or 0 before the first."""
        self._last = Estimate(MEMORY_SECONDS)
        self._latency = Estimate(MEMORY_SECONDS)
        self._reached_at = -inf
        """When the latest request was sent that has a response."""

    def reached(self, sent_at: float) -> None:
        """Record a response whose duration says nothing about the load, such as a large one."""
        if sent_at > self._reached_at:
            self._reached_at = sent_at

    def measure(self, seconds: float, now: float) -> None:
        """Record the response to a small request."""
        last, latency = self._last, self._latency
        if seconds <= self.prompt_seconds < last.seconds and now < latency.expires_at:
            latency.set(min(last.seconds, DOUBTFUL_SECONDS), last.measured_at)  # the usual memory
        else:
            latency.set(max(seconds, last.get(now)), now)
            if MEMORY_MULTIPLE * seconds > MEMORY_SECONDS:
                latency.expires_at = now + min(MEMORY_MULTIPLE * seconds, MAX_MEMORY_SECONDS)
        last.set(seconds, now)
        if not 0 < self.round_trip_seconds < seconds:
            self.round_trip_seconds = seconds
        self.reached(now - seconds)

    def shorten_memory(self) -> None:
        """Record a sign that a member has CPU time to spare."""
        self._latency.set(self._latency.seconds, self._latency.measured_at)

    def latency(self, now: float) -> float:
        """Return the recent latency in seconds, or 0 if there is none."""
        return self._latency.get(now)

    def is_overloaded(self, now: float) -> bool:
        """Return whether the cluster is so slow that extra requests would do harm."""
        return self._latency.seconds > self.prompt_seconds and now < self._latency.expires_at

    def was_prompt_since(self, moment: float) -> bool:
        """Return whether the latest response came after that moment, and was prompt."""
        return self._last.measured_at > moment and self._last.seconds <= self.prompt_seconds

    def has_overtaken(self, sent_at: float) -> bool:
        """Return whether any member has responded to a request that was sent after this time."""
        return self._reached_at > sent_at

    def explains(self, waited_seconds: float, now: float) -> bool:
        """Return whether an overload is explanation enough for a wait."""
        return self.is_overloaded(now) and waited_seconds < SLOWDOWN_MULTIPLE * self.latency(now)

    def overdue_after(self, min_seconds: float, now: float) -> float:
        """Return a time limit that grows while the cluster is slow."""
        return overdue_after(self._latency.get(now), min_seconds)

    def suspect_after(self, min_seconds: float, now: float) -> float:
        """Return that limit for the first look at a silent member.

        Distance varies less than load, so the round trip gets the lower tolerance.
        """
        latency = self._latency.get(now)
        distance = min(self.round_trip_seconds, latency)
        seconds = SLOWDOWN_MULTIPLE * distance + LATENCY_MULTIPLE * (latency - distance)
        return max(min_seconds, min(seconds, MAX_PATIENCE_SECONDS))
