"""Exponential backoff with jitter, and the built-in tenacity wait strategies."""

from abc import abstractmethod
from random import Random
from typing import Final

from tenacity import RetryCallState
from tenacity.wait import wait_base

MAX_ROUNDS: Final = 30
"""Delays stop growing after this many rounds, so that an unbounded one still fits in a timer."""
MAX_LEADERLESS_ROUNDS: Final = 4
"""While a call waits for a leader, its delay stops at 0.2 s by default. A rejection costs a member
almost nothing, and the call must get past a leaderless minority within a second of an election."""


class Backoff:
    """Delays that double in each round.

    Jitter keeps clients that failed at the same moment from retrying at the same moment.

    Args:
        random: The source of the jitter.
        first_seconds: The delay of the first round.
        max_seconds: The maximum delay before jitter.
        jitter: The fraction by which a delay varies.
        only_shorter: Let jitter shorten a delay but never lengthen it.
    """

    def __init__(
        self,
        random: Random,
        *,
        first_seconds: float = 0.025,
        max_seconds: float = 1.0,
        jitter: float = 0.1,
        only_shorter: bool = False,
    ) -> None:
        self._random = random
        self._jitter = jitter
        self._max_jitter = 0.0 if only_shorter else jitter
        self._first_seconds = first_seconds
        self._max_seconds = max_seconds

    def seconds(self, round_: int) -> float:
        """Return the delay of a round.

        Args:
            round_: The round, counted from 1.

        Returns:
            The delay in seconds, with jitter.
        """
        longer = self._first_seconds * 2.0 ** (min(round_, MAX_ROUNDS) - 1)
        jitter = self._random.uniform(-self._jitter, self._max_jitter)
        return min(longer, self._max_seconds) * (1 + jitter)


class BackoffSequence:
    """The growing delays of a background task that retries."""

    def __init__(
        self, random: Random, first_seconds: float = 0.02, max_seconds: float = 2.0
    ) -> None:
        self._backoff = Backoff(
            random,
            first_seconds=first_seconds,
            max_seconds=max_seconds,
            jitter=0.5,
            only_shorter=True,
        )
        self._round = 0

    def next_seconds(self) -> float:
        """Return the next delay."""
        self._round += 1
        return self._backoff.seconds(self._round)

    def reset(self) -> None:
        """Start again from the shortest delay."""
        self._round = 0


class EndpointWait(wait_base):
    """A tenacity wait strategy whose delay depends on the number of endpoints.

    Args:
        backoff: The delays of the rounds in which the strategy waits.
    """

    def __init__(self, backoff: Backoff) -> None:
        self._backoff = backoff

    def __call__(self, retry_state: RetryCallState) -> float:
        # Outside the client, tenacity passes its own state, which has no endpoints
        endpoints: int = getattr(retry_state, "endpoints", 1)
        return self.seconds_before_retry(retry_state.attempt_number, endpoints)

    @abstractmethod
    def seconds_before_retry(self, failures: int, endpoints: int) -> float:
        """Return the delay before the next attempt.

        Args:
            failures: The number of failed attempts so far.
            endpoints: The number of endpoints.

        Returns:
            The delay in seconds.
        """


class QuorumBackoff(EndpointWait):
    """The wait strategy of ``round_robin``: back off after each quorum of attempts.

    clientv3 3.4 and later always waits 25 ms and stops after 100 attempts, which an election can
    outlast. Here the delay grows, and the call's deadline ends the retries.
    """

    def seconds_before_retry(self, failures: int, endpoints: int) -> float:
        quorum = endpoints // 2 + 1
        round_, rest = divmod(failures, quorum)
        return 0.0 if rest else self._backoff.seconds(round_)


class NoBackoff(EndpointWait):
    """The wait strategy of the pinned policies: retry at once, like clientv3 before 3.4.

    A call waits only while no endpoint is connected. A member that returns errors gets the next
    attempt as soon as it has responded.
    """

    def seconds_before_retry(self, failures: int, endpoints: int) -> float:
        return 0.0


class FailoverPace(EndpointWait):
    """The wait strategy of ``health_aware``: try each endpoint once, then back off."""

    def __call__(self, retry_state: RetryCallState) -> float:
        failures, endpoints = retry_state.attempt_number, getattr(retry_state, "endpoints", 1)
        if getattr(retry_state, "awaits_leader", False):
            failures = min(failures, endpoints - 1 + MAX_LEADERLESS_ROUNDS)
        return self.seconds_before_retry(failures, endpoints)

    def seconds_before_retry(self, failures: int, endpoints: int) -> float:
        round_ = failures - endpoints + 1
        return self._backoff.seconds(round_) if round_ > 0 else 0.0
