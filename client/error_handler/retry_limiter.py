"""A limit on a client's concurrent retries."""

from random import Random
from typing import Final

from ...base import environment
from .backoff import Backoff

FIRST_POLL_SECONDS: Final = 0.005
MAX_POLL_SECONDS: Final = 0.1


class RetryLimiter:
    """A non-blocking semaphore that limits a client's concurrent retries.

    When a member dies under load, all of its requests are retried on the other members at once.
    Requests over the limit poll for a free slot with backoff. First attempts are not limited.
    """

    def __init__(self, limit: int, random: Random) -> None:
        self._limit = limit
        self._lock = environment.new_lock()
        self._taken = 0
        self._backoff = Backoff(
            random,
            first_seconds=FIRST_POLL_SECONDS,
            max_seconds=MAX_POLL_SECONDS,
            jitter=0.5,
            only_shorter=True,
        )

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

    def poll_delay(self, polls: int) -> float:
        """Return the delay before the next poll, given the number of unsuccessful polls."""
        return self._backoff.seconds(polls)
