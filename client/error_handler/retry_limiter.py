"""A limit on how many calls of a client are retried at once."""

from __future__ import annotations

import threading
from random import Random
from typing import Final

from .backoff import Backoff

FIRST_LOOK_SECONDS: Final = 0.005
LAST_LOOK_SECONDS: Final = 0.1


class RetryLimiter:
    """Limits how many calls of a client make a retry at the same time.

    When a member dies under many calls, all of them want to be retried at once, on the others.
    Calls beyond the limit wait and look again. First attempts are not limited.

    Invariant: 0 <= taken <= most.
    """

    def __init__(self, most: int, random: Random) -> None:
        self._most = most
        self._lock = threading.Lock()
        self._taken = 0
        self._backoff = Backoff(
            random,
            first_seconds=FIRST_LOOK_SECONDS,
            most_seconds=LAST_LOOK_SECONDS,
            jitter=0.5,
            only_shorter=True,
        )

    def take(self) -> bool:
        """Take a turn if one is left; give it back when the attempt has ended."""
        with self._lock:
            if self._taken == self._most:
                return False
            self._taken += 1
            return True

    def give_back(self) -> None:
        with self._lock:
            assert self._taken > 0
            self._taken -= 1

    def seconds_before_look(self, looks: int) -> float:
        """Return how long to wait after so many looks without a turn."""
        return self._backoff.seconds(looks)
