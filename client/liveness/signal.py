"""The cluster's latency, and the verdict that it is slow."""

from math import inf
from typing import Final

from .limits import LATE_SECONDS, LATENCY_MULTIPLE, PATIENCE_SECONDS, PROMPT_SECONDS, TRIAL_SECONDS

CONVINCING_RESPONSES: Final = 20


class Peak:
    """The slowest recent sample. A faster one replaces it after ``PATIENCE_SECONDS``.

    Time alone does not lower it, because a quiet client may get no other sample during an overload.
    """

    __slots__ = ("_held_until", "last", "seconds")

    def __init__(self) -> None:
        self.seconds = self.last = 0.0
        self._held_until = -inf

    def add(self, seconds: float, now: float) -> None:
        self.last = seconds
        if seconds >= self.seconds or now > self._held_until:
            self.seconds, self._held_until = seconds, now + PATIENCE_SECONDS


class Signal(Peak):
    """The cluster's recent peak latency.

    A slow response does not count if a prompt one has overtaken it, because then only its member
    was slow. An update that is lost between threads is harmless.
    """

    __slots__ = (
        "_burst_at",
        "_overtaken_before",
        "_prompt_from",
        "_prompt_in_a_row",
        "_slow_at",
        "_slow_until",
        "is_slow",
        "responded_at",
    )

    def __init__(self) -> None:
        super().__init__()
        self.responded_at = -inf
        self._prompt_from = -inf
        """When the latest request was sent that got a prompt response."""
        self.is_slow = False
        """Whether the cluster may be overloaded, so that extra work would do harm."""
        self._slow_at = self._slow_until = -inf
        self._prompt_in_a_row = 0
        self._burst_at = self._overtaken_before = -inf
        """When the latest burst of responses began, and ``_prompt_from`` before it."""

    def record(self, sent_at: float, now: float) -> None:
        """Record the response to a small request."""
        self.responded_at = now
        # The end of a stall releases slow and prompt responses together, in any order
        if now > self._burst_at + LATE_SECONDS:
            self._burst_at, self._overtaken_before = now, self._prompt_from
        if sent_at >= self._overtaken_before:
            self.add(now - sent_at, now)
            if self.is_slow or now - sent_at > PROMPT_SECONDS:
                self._judge(sent_at, now)
        if sent_at > self._prompt_from and now - sent_at <= PROMPT_SECONDS:
            self._prompt_from = sent_at

    def _judge(self, sent_at: float, now: float) -> None:
        """Forget one stall soon. A starved cluster is prompt now and then, but not for long."""
        self._prompt_in_a_row += 1
        if now - sent_at > PROMPT_SECONDS:
            is_repeated = self._slow_at < sent_at < self._slow_at + TRIAL_SECONDS
            seconds = TRIAL_SECONDS if is_repeated else PATIENCE_SECONDS
            self._slow_at, self._slow_until = now, max(self._slow_until, now + seconds)
            self._prompt_in_a_row = 0
        elif self._prompt_in_a_row >= CONVINCING_RESPONSES:
            self._slow_until = self._slow_at + PATIENCE_SECONDS
        self.is_slow = now <= self._slow_until

    @property
    def is_starved(self) -> bool:
        """Whether the cluster is slow again and again, and not just after one stall."""
        return self.is_slow and self._slow_until > self._slow_at + PATIENCE_SECONDS

    def limit(self, min_seconds: float) -> float:
        """Return a time limit for a response, which grows while the cluster is slow."""
        least = max(min_seconds, PATIENCE_SECONDS) if self.is_slow else min_seconds
        return max(least, min(LATENCY_MULTIPLE * self.seconds, TRIAL_SECONDS))

    def was_prompt_since(self, moment: float) -> bool:
        """Return whether a request that was sent after that moment got a prompt response."""
        return self._prompt_from > moment
