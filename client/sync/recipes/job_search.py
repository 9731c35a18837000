# Generated from client/aio/recipes/job_search.py by client/regenerate.py: edit that file.
"""Finding a job to claim. recipes/job_contention.py explains how workers avoid each other."""

import math
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from ....base import environment
from ...error_handler.retry_modes import is_outage
from ...errors import CallError, Refused, RequestTooLarge, WaitTimedOut
from ...keys import text_of
from ...operations.txn import Txn, commit_until_known, delete, get, put
from ...process.clock import monotonic
from ...recipes.job_bid import Outcome, needs_fewer_jobs
from ...recipes.job_contention import Contentions, Turn
from ...recipes.job_keys import FreeJob, JobKeys
from ...recipes.job_outlook import Outlook
from ...recipes.job_overdue import Overdue
from ...results import RangeResult, TxnResult
from ...runtime import events
from ...runtime.waiting import sleep
from ...watch.watch import EventType
from ..recipe_core import RecipeCore, kv_of
from ..recipe_core.watches import watch_after

FIRST_JOBS: Final = 16
"""The minimum number of unclaimed jobs to read."""
DUE_JOBS: Final = 32
"""Due jobs to move per transaction. Each uses two of etcd's 128 operations."""
CLOCK_SECONDS: Final = 10.0
"""Interval at which a waiting worker checks for wall-clock jumps. This sends no request."""
MIN_TIMEOUT_SECONDS: Final = 0.05
"""The time for a write at the end of a wait."""


class JobSearch:
    """A worker's search for one job.

    Args:
        core: The client.
        keys: The queue's keys.
        lease_id: The worker's lease.
        claim: Sends a bid, given its ``jobs``, ``revision``, ``bidder`` and ``now``.
    """

    def __init__(
        self,
        core: RecipeCore,
        keys: JobKeys,
        lease_id: int,
        claim: Callable[[tuple[FreeJob, ...], int, int, float | None], Outcome],
    ) -> None:
        self._core = core
        self._kv = kv_of(core)
        self._keys = keys
        self._lease_id = lease_id
        self._claim = claim
        contentions = core.shared.singleton(
            Contentions, lambda: Contentions(environment.new_random())
        )
        self._contention = contentions.of(core.full_key(keys.prefix))
        self._read_seconds = 0.0
        """The time that it last took to read the queue."""
        self._bidder = 0
        self._unmovable: set[bytes] = set()
        """The keys of due jobs that exceed the server's request limit. They must block no other."""

    def run(self, deadline: float) -> None:
        """Claim the first job that is free and due, or wait for one."""
        with self._contention.bidder(self._lease_id) as self._bidder:
            outlook = self._take_free()
            if outlook is not None and not self._contention.has_arrived and monotonic() < deadline:
                self._arrive(deadline)
                outlook = self._take_free()  # so that the watch skips a fleet's arrivals
            while outlook is not None:
                turn = self._wait_for_turn(outlook, deadline)
                outlook = self._take_free()  # a lagging watch may hide a more urgent job
                if turn is not None:
                    self._contention.note_turn(turn, is_won=outlook is None)

    # Jobs that are in the queue

    def _take_free(self) -> Outlook | None:
        """Claim a job and return None, or return a view of the queue that has no free job."""
        now: float | None = environment.wall_time()
        losses = 0
        while True:
            outlook = self._read()
            if now is not None and (outlook.next_due <= now or self._contention.overdue.jobs):
                has_moved = self._admit_due(now, outlook)
                now = None  # a stream of due jobs must not starve the worker
                if has_moved:
                    continue
            if not outlook.has_free:
                return outlook
            outcome = self._bid(outlook, now)
            if outcome.taken:
                return None
            if outcome.is_void:
                if now is not None:
                    self._admit_due(now, outlook)
                now = None
            elif not (outlook.has_free or outlook.has_more):
                return outlook
            elif len(outcome.lost) >= self._contention.max_width:
                losses += 1
                sleep(self._contention.backoff_seconds(losses))

    def _read(self) -> Outlook:
        # Not a transaction: etcd before 3.5.5 crashes when a read-only transaction is canceled.
        start = monotonic()
        claims = self._kv.range(self._keys.claims, prefix=True, keys_only=True)
        limit = len(claims) + len(self._unmovable) + max(self._contention.width, FIRST_JOBS)
        head = self._kv.range(
            *self._keys.not_done, keys_only=True, limit=limit, revision=claims.revision
        )
        self._read_seconds = monotonic() - start
        return Outlook(self._keys, claims, head, self._unmovable)

    def _bid(self, outlook: Outlook, now: float | None) -> Outcome:
        """Bid for the first free jobs, and discard from the view those that have changed."""
        contention = self._contention
        jobs = wanted = outlook.free(contention.width)
        while True:
            start = monotonic()
            try:
                outcome = self._claim(jobs, outlook.revision, self._bidder, now)
                break
            except CallError as error:
                if len(jobs) == 1 or not needs_fewer_jobs(error):
                    contention.width = 1  # during an alarm, etcd logs each failed request in full
                    raise
                jobs = jobs[: len(jobs) // 2]
        if jobs != wanted:
            contention.max_width = len(jobs)
        passed = jobs.index(outcome.won) if outcome.won else len(outcome.lost)
        contention.note_bid(len(jobs), passed)
        contention.note_latency(self._read_seconds + monotonic() - start)
        outlook.discard(jobs[: passed + 1] if outcome.won else outcome.lost)
        return outcome

    def _admit_due(self, now: float, outlook: Outlook) -> bool:
        """Move the due jobs that come before the first free job, and return whether any did.

        The others stay under ``later/``, because their old IDs would put them first.
        """
        start, end = self._keys.due_by(now)
        if outlook.has_free:
            overdue = self._read_overdue(start, end)
            ranges, waiting = overdue.split(outlook.place_reached())
        else:
            ranges, waiting = [(start, end)], Overdue()
        for key_range in ranges:
            self._move(*key_range)
        self._contention.overdue = waiting
        return bool(ranges)

    def _read_overdue(self, start: bytes, end: bytes) -> Overdue:
        """Return the jobs in the range of due jobs. Read only the keys that are new."""
        known = self._contention.overdue
        if not known.is_current(monotonic()):
            known = Overdue(end=start, read_at=monotonic())
        if known.end >= end:
            return known
        return known.extended(self._keys, self._kv.range(known.end, end, keys_only=True))

    def _move(self, start: bytes, end: bytes) -> None:
        """Move all jobs in a range of ``later/`` to ``jobs/``."""
        limit, losses = DUE_JOBS, 0
        while due := self._kv.range(start, end, limit=limit):
            try:
                is_moved = self._commit(self._keys.admit(due))
            except Refused as error:
                if len(due) > 1 and not is_outage(error):
                    limit = len(due) // 2  # this server's request limits are below etcd's defaults
                elif isinstance(error, RequestTooLarge):
                    self._skip(due[0].key)
                    start, limit = due[0].key + b"\0", DUE_JOBS
                else:
                    raise
            else:
                if due.more and not is_moved:  # leave the rest to the worker that moved these
                    losses += 1
                    sleep(self._contention.backoff_seconds(losses))

    def _skip(self, key: bytes) -> None:
        self._unmovable.add(key)
        events.recipe_failing(
            f"queue {text_of(self._keys.prefix)}",
            f"cannot move the due job {text_of(key)}; raise the server's --max-request-bytes",
        )

    # Jobs that arrive

    def _arrive(self, deadline: float) -> None:
        """Let the idle workers count this client. If this fails, they learn from a race."""
        key, start = self._keys.arrival, monotonic()
        self._contention.has_arrived = True
        with suppress(CallError):
            arrival = Txn().then(get(key), put(key, lease=self._lease_id))
            response = self._commit(arrival, deadline)
            self._contention.note_latency(self._read_seconds + monotonic() - start)
            if isinstance(found := response.responses[0], RangeResult) and found.kvs:
                self._contention.note_arrivals(found[0].version, response.revision)
            self._commit(Txn().then(delete(key)), deadline)

    def _wait_for_turn(self, outlook: Outlook, deadline: float) -> Turn | None:
        """Wait until it is time to try a job, or return None if the view has become unusable."""
        keys, contention, turn = self._keys, self._contention, None
        with watch_after(self._core, outlook.revision, keys.prefix, prefix=True) as watch:
            while not outlook.is_exhausted:
                now = environment.wall_time()
                ready = outlook.ready(now)
                if turn is not None and turn.keys.isdisjoint(ready):
                    seconds = monotonic() - turn.started
                    contention.note_standing_down(max(seconds, self._read_seconds))
                    turn = None
                if ready:
                    turn = turn or contention.draw(ready, monotonic())
                    seconds = contention.starts_at(turn, len(ready)) - monotonic()
                else:
                    seconds = min(outlook.next_due - now, CLOCK_SECONDS)
                left = deadline - monotonic()
                try:
                    batch = watch.next_batch(min(seconds, left))
                except WaitTimedOut:
                    if ready:
                        return turn
                    if left > seconds:
                        continue
                    name = keys.prefix.decode(errors="replace")
                    raise WaitTimedOut(f"timed out waiting for a job in {name}") from None
                if batch is None or batch.is_progress:  # a restore may have changed the queue
                    break
                outlook.apply(batch)
                if batch.events[0].key == keys.arrival and batch.events[0].type is EventType.PUT:
                    contention.note_arrivals(1, batch.revision)
        return None

    def _commit(self, txn: Txn, deadline: float = math.inf) -> TxnResult:
        seconds_left = max(deadline - monotonic(), MIN_TIMEOUT_SECONDS)
        seconds = min(self._core.resolve_timeout(), seconds_left)
        return self._core.run_operation(commit_until_known, txn, seconds)


__generated__ = True  # for process/reentrancy.py
