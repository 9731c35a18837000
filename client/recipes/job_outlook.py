"""A worker's view of the head of a job queue (sans-I/O). The keys are in job_keys.py."""

import heapq
import math
from collections.abc import Container, Iterable
from typing import Final

from ..results import RangeResult
from ..watch.watch import EventType, WatchBatch
from .job_keys import FreeJob, JobKeys, place_at

MAX_DELAYED: Final = 64
"""The number of delayed jobs to keep track of."""


class Outlook:
    """The first jobs of a queue and their claims, which an idle worker updates from a watch.

    Args:
        keys: The queue's keys.
        claims: All claims.
        head: The first keys of :attr:`JobKeys.not_done`, at the same revision.
        ignored: The keys of delayed jobs that the worker must not wait for.
    """

    def __init__(
        self, keys: JobKeys, claims: RangeResult, head: RangeResult, ignored: Container[bytes] = ()
    ) -> None:
        self._keys = keys
        self._ignored = ignored
        self.revision = claims.revision
        """The revision of the reads. A worker reads again before it bids after a wait."""
        jobs, start = keys.jobs, len(keys.claims)
        self._claimed = {jobs + kv.key[start:] for kv in claims}
        """The keys of the claimed jobs."""
        self._jobs = {kv.key: kv.mod_revision for kv in head if kv.key.startswith(jobs)}
        self._free = self._jobs.keys() - self._claimed
        self._attempted = {kv.key for kv in head if kv.version > 1}
        """The keys of the jobs that had been claimed before the reads."""
        self.has_more = head.more and len(self._jobs) == len(head)
        """Whether ``jobs/`` has more keys than were read."""
        self._delayed: dict[bytes, float] = {}
        self._horizon = keys.due_of(head[-1].key) if head.more else math.inf
        """The due time from which the delayed jobs are unknown."""
        for kv in head.kvs[len(self._jobs) :]:
            self._add_delayed(kv.key)

    @property
    def has_free(self) -> bool:
        return bool(self._free)

    def free(self, limit: int) -> tuple[FreeJob, ...]:
        """Return the first free jobs, in order."""
        keys, start = heapq.nsmallest(limit, self._free), len(self._keys.jobs)
        return tuple(FreeJob(key[start:], self._jobs[key]) for key in keys)

    def place_reached(self) -> bytes:
        """Return the place up to which due jobs need not wait. There must be a free job."""
        first = min(self._free)
        job_id = first.removeprefix(self._keys.jobs)
        # A job that is returned without a delay stays first, so its place is its last claim
        return place_at(job_id, self._jobs[first]) if first in self._attempted else job_id

    def ready(self, now: float) -> set[bytes]:
        """Return the keys of the free jobs, and of the delayed jobs that are due."""
        return self._free | {key for key, due in self._delayed.items() if due <= now}

    @property
    def next_due(self) -> float:
        """The due time of the first delayed job, or ``math.inf`` if none was read."""
        return min(self._delayed.values(), default=math.inf)

    @property
    def is_exhausted(self) -> bool:
        """Whether the queue must be read again to learn when its next delayed job is due."""
        return not self._delayed and self._horizon < math.inf

    def discard(self, jobs: Iterable[FreeJob]) -> None:
        """Treat jobs that are known to have changed as claimed, until their next event."""
        self._free.difference_update(self._keys.jobs + job.id for job in jobs)

    def apply(self, batch: WatchBatch) -> None:
        """Apply the events of one revision."""
        keys = self._keys
        for event in batch.events:
            key, exists = event.key, event.type is EventType.PUT
            if key.startswith(keys.claims):
                key = keys.jobs + key.removeprefix(keys.claims)
                (self._claimed.add if exists else self._claimed.discard)(key)
            elif not exists:
                self._jobs.pop(key, None)
                self._delayed.pop(key, None)
            elif key.startswith(keys.jobs):
                self._jobs[key] = batch.revision
            else:
                self._add_delayed(key)
            is_free = key in self._jobs and key not in self._claimed
            (self._free.add if is_free else self._free.discard)(key)

    def _add_delayed(self, key: bytes) -> None:
        due = self._keys.due_of(key)
        if due < math.inf and due <= self._horizon and key not in self._ignored:
            self._delayed[key] = due
            if len(self._delayed) > MAX_DELAYED:
                self._horizon = self._delayed.pop(max(self._delayed))
