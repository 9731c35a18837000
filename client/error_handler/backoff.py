"""How long to wait before something is tried again: exponential backoff with jitter."""

from __future__ import annotations

from random import Random
from typing import Final

MAX_ROUNDS: Final = 30
"""After so many waits they grow no more: a wait without an upper limit still has to fit a timer."""


class Backoff:
    """Waits that double each time, with jitter from the caller's random numbers.

    Jitter keeps clients that failed at the same moment from retrying at the same moment.
    """

    def __init__(
        self,
        random: Random,
        *,
        first_seconds: float = 0.025,
        most_seconds: float = 1.0,
        jitter: float = 0.1,
        only_shorter: bool = False,
    ) -> None:
        """``jitter``: by which share a wait varies; ``only_shorter``: but never upwards."""
        self._random = random
        self._jitter = jitter
        self._most_jitter = 0.0 if only_shorter else jitter
        self._first_seconds = first_seconds
        self._most_seconds = most_seconds

    def seconds(self, round_: int) -> float:
        """Return the length of wait number ``round_``, counted from 1."""
        longer = self._first_seconds * 2.0 ** (min(round_, MAX_ROUNDS) - 1)
        jitter = self._random.uniform(-self._jitter, self._most_jitter)
        return min(longer, self._most_seconds) * (1 + jitter)


class BackoffSequence:
    """The growing pauses between the attempts at one thing."""

    def __init__(
        self, random: Random, first_seconds: float = 0.02, most_seconds: float = 2.0
    ) -> None:
        self._backoff = Backoff(
            random,
            first_seconds=first_seconds,
            most_seconds=most_seconds,
            jitter=0.5,
            only_shorter=True,
        )
        self._taken = 0

    def next_seconds(self) -> float:
        """Return the next pause, longer than the last one on average."""
        self._taken += 1
        return self._backoff.seconds(self._taken)

    def reset(self) -> None:
        """Begin again with the shortest pause."""
        self._taken = 0


class QuorumBackoff:
    """The pace of clientv3 since 3.4: as many attempts at once as make a quorum, then a wait.

    clientv3 always waits 25 ms and stops after 100 attempts, which an election can outlast. Here
    the wait grows, and the call's deadline ends the retries.
    """

    def __init__(self, backoff: Backoff) -> None:
        self._backoff = backoff

    def seconds_before_retry(self, failures: int, endpoints: int) -> float:
        quorum = endpoints // 2 + 1
        round_, rest = divmod(failures, quorum)
        return 0.0 if rest else self._backoff.seconds(round_)


class NoBackoff:
    """The pace of clientv3 before 3.4: immediate retries for as long as the call may take.

    Only a call without a connected endpoint waits. A member that answers with errors gets a new
    attempt as fast as it answers.
    """

    def __init__(self, backoff: Backoff) -> None:
        pass

    def seconds_before_retry(self, failures: int, endpoints: int) -> float:
        return 0.0
