"""The due jobs that still wait for their place in the queue (sans-I/O). See job_keys.py.

Keys under ``later/`` sort by time, so the job that comes first can be anywhere among them. A client
remembers the keys that it has read, or else every take would have to read them all.
"""

from bisect import bisect_left
from dataclasses import dataclass, replace
from itertools import groupby
from typing import Final, NamedTuple

from ..results import RangeResult
from .job_keys import JobKeys

REMEMBERED_SECONDS: Final = 1.0
"""A slow request or a slow clock can add a job among the keys that have been read."""
REREAD_KEYS_PER_SECOND: Final = 100
"""Limits that cost, so a longer backlog is remembered for longer."""


class _Job(NamedTuple):
    place: bytes
    number: int
    """Consecutive for keys that were adjacent when they were read."""
    key: bytes


@dataclass(frozen=True, slots=True)
class Overdue:
    """A snapshot of the waiting jobs, some of which other workers may have moved since.

    It is immutable, so the workers of a client can share it without a lock.
    """

    jobs: tuple[_Job, ...] = ()
    """The jobs, ordered by place."""
    end: bytes = b""
    """The end of the key range that has been read."""
    next_number: int = 0
    read_at: float = 0.0
    """The monotonic time at which all keys were last read."""

    def is_current(self, now: float) -> bool:
        """Return whether there are jobs, and it is enough to read the keys after :attr:`end`."""
        seconds = max(REMEMBERED_SECONDS, len(self.jobs) / REREAD_KEYS_PER_SECOND)
        return bool(self.jobs) and now < self.read_at + seconds

    def extended(self, keys: JobKeys, due: RangeResult) -> Overdue:
        """Add the jobs that were read from :attr:`end` on."""
        if not due.kvs:
            return self
        numbered = enumerate(due, self.next_number)
        added = (_Job(keys.place_of_delayed(job), number, job.key) for number, job in numbered)
        jobs = tuple(sorted((*self.jobs, *added)))
        return Overdue(jobs, due[-1].key + b"\0", self.next_number + len(due), self.read_at)

    def split(self, place: bytes) -> tuple[list[tuple[bytes, bytes]], Overdue]:
        """Return the key ranges of the jobs that come before a place, and the remaining jobs."""
        count = bisect_left(self.jobs, place, key=lambda job: job.place)
        ahead = sorted(self.jobs[:count], key=lambda job: job.number)
        ranges = []
        # Within a run of adjacent keys, number and index grow in step
        for _, pairs in groupby(enumerate(ahead), lambda pair: pair[1].number - pair[0]):
            run = [job.key for _, job in pairs]
            ranges.append((run[0], run[-1] + b"\0"))
        return ranges, replace(self, jobs=self.jobs[count:])
