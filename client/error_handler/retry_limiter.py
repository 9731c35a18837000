"""A limit on a client's concurrent retries."""

from random import Random
from typing import Final

from ...base import environment

MAX_POLL_SECONDS: Final = 0.1


class RetryLimiter:
    """A non-blocking semaphore that limits a client's concurrent retries.

    When a member dies under load, all of its requests are retried on the other members at once.
    Requests over the limit poll for a free slot. First attempts are not limited.
    """

    def __init__(self, limit: int, random: Random) -> None:
        self._limit = limit
        self._lock = environment.new_lock()
        self._taken = 0
        self._random = random

    def try_acquire(self) -> bool:
        """Acquire a slot if one is free. Call :meth:`release` when the attempt ends."""
        with self._lock:
            if self._taken == self._limit:
                return False
            self._taken += 1
            return True

    def release(self) -> None:
        """Release a slot."""
        with self._lock:
            assert self._taken > 0
            self._taken -= 1

    def poll_delay(self) -> float:
        """Return the delay before the next poll. It is random, so that the polls are spread out."""
        return self._random.uniform(0.0, MAX_POLL_SECONDS)
