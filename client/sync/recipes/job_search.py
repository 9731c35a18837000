# Generated from client/aio/recipes/job_search.py by client/regenerate.py: edit that file.
"""Finding a job to claim. recipes/job_contention.py explains how workers avoid each other."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Final

from ....base import environment
from ...error_handler.retry_modes import is_outage
from ...errors import CallError, Refused, WaitTimedOut
from ...operations.txn import Txn, commit_until_known, delete, get, put
from ...recipes.job_bid import Outcome, is_too_large
from ...recipes.job_contention import Contentions, Turn
from ...recipes.job_keys import FreeJob, JobKeys
from ...recipes.job_outlook import Outlook
from ...results import RangeResult, TxnResult
from ...runtime.clock import monotonic
from ...runtime.waiting import shielded, sleep
from ...streams.watch import EventType
from ..recipe_core import RecipeCore, kv_of
from ..recipe_core.watches import watch_after
from ..watch import Watch

FIRST_JOBS: Final = 16
"""The minimum number of unclaimed jobs to read."""
DUE_JOBS: Final = 32
"""Due jobs to move per transaction. Each uses two of etcd's 128 operations."""
CLOCK_SECONDS: Final = 10.0
"""Interval at which a waiting worker checks for wall-clock jumps. This sends no request."""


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
        singletons = core.shared.singletons
        if Contentions not in singletons:
            singletons.setdefault(Contentions, Contentions(environment.new_random()))
        contentions: Contentions = singletons[Contentions]
        self._contention = contentions.of(core.caller.full_key(keys.prefix))
        self._read_seconds = 0.0
        """The time that it last took to read the queue."""
        self._bidder = 0
        self._turn: Turn | None = None

    def run(self, deadline: float) -> None:
        """Claim the first job that is free and due, or wait for one."""
        with self._contention.bidder() as self._bidder:
            outlook = self._take_free()
            if outlook is not None and not self._contention.has_arrived and monotonic() < deadline:
                self._arrive()
                outlook = self._take_free()  # so that the watch skips a fleet's arrivals
            while outlook is not None and not self._take_next(outlook, deadline):
                outlook = self._take_free()
                self._end_turn(is_won=outlook is None)

    # Jobs that are in the queue

    def _take_free(self) -> Outlook | None:
        """Claim a job and return None, or return a view of the queue that has no free job."""
        now: float | None = environment.wall_time()
        losses = 0
        while True:
            outlook = self._read()
            if now is None or outlook.next_due > now:
                if not outlook.has_free:
                    return outlook
                outcome = self._bid(outlook, now)
                if outcome.taken:
                    return None
                if not outcome.is_void:
                    if not (outlook.has_free or outlook.has_more):
                        return outlook
                    if self._contention.is_widest(len(outcome.lost)):
                        losses += 1
                        sleep(self._contention.backoff_seconds(losses))
                    continue
            if now is not None:
                self._admit_due(now)
            now = None  # a stream of due jobs must not starve the worker

    def _read(self) -> Outlook:
        # Not a transaction: etcd before 3.5.5 crashes when a read-only transaction is canceled.
        start = monotonic()
        claims = self._kv.range(self._keys.claims, prefix=True, keys_only=True)
        limit = len(claims) + max(self._contention.width, FIRST_JOBS)
        head = self._kv.range(
            *self._keys.not_done, keys_only=True, limit=limit, revision=claims.revision
        )
        self._read_seconds = monotonic() - start
        return Outlook(self._keys, claims, head)

    def _bid(self, outlook: Outlook, now: float | None) -> Outcome:
        """Bid for the first free jobs, and discard from the view those that have changed."""
        while True:
            jobs, start = outlook.free(self._contention.width), monotonic()
            try:
                outcome = self._claim(jobs, outlook.revision, self._bidder, now)
            except Refused as error:
                if len(jobs) == 1 or not is_too_large(error):
                    raise
                self._contention.note_too_large(len(jobs))
            else:
                passed = jobs.index(outcome.won) if outcome.won else len(outcome.lost)
                self._contention.note_bid(len(jobs), passed, monotonic() - start)
                outlook.discard(jobs[: passed + 1] if outcome.won else outcome.lost)
                return outcome

    def _admit_due(self, now: float) -> None:
        """Move all due jobs to the ready jobs, so that priorities apply across both."""
        limit, losses = DUE_JOBS, 0
        while due := self._kv.range(*self._keys.due_by(now), limit=limit):
            try:
                is_moved = self._commit(self._keys.admit(due))
            except Refused as error:
                if len(due) == 1 or is_outage(error):
                    raise
                limit = len(due) // 2  # this server's request limits are below etcd's defaults
            else:
                if due.more and not is_moved:  # leave the rest to the worker that moved these
                    losses += 1
                    sleep(self._contention.backoff_seconds(losses))

    # Jobs that arrive

    def _take_next(self, outlook: Outlook, deadline: float) -> bool:
        """Wait for a job and claim it. Return False if the queue must be read again."""
        prefix = self._keys.prefix
        with watch_after(self._core, outlook.revision, prefix, prefix=True) as watch:
            while self._wait_for_turn(watch, outlook, deadline):
                now = environment.wall_time()
                if outlook.next_due <= now or not outlook.has_free:
                    break
                outcome = self._bid(outlook, now)
                if outcome.is_void:
                    break
                self._end_turn(is_won=outcome.won is not None)
                if outcome.taken:
                    return True
        return False

    @shielded
    def _arrive(self) -> None:
        """Let the idle workers count this client. If this fails, they learn from a race."""
        key, start = self._keys.arrival, monotonic()
        self._contention.has_arrived = True
        with suppress(CallError):
            response = self._commit(Txn().then(get(key), put(key, lease=self._lease_id)))
            self._contention.note_write(monotonic() - start)
            if isinstance(found := response.responses[0], RangeResult) and found.kvs:
                self._contention.note_arrivals(found[0].version, response.revision)
            self._commit(Txn().then(delete(key)))

    def _wait_for_turn(self, watch: Watch, outlook: Outlook, deadline: float) -> bool:
        """Update the view until it is time to try a job. Return False if the view is unusable."""
        while not outlook.is_exhausted:
            now = environment.wall_time()
            ready = outlook.ready(now)
            if self._turn is not None and self._turn.keys.isdisjoint(ready):
                seconds = max(monotonic() - self._turn.started, self._read_seconds)
                self._contention.note_standing_down(seconds)
                self._turn = None
            if ready:
                self._turn = self._turn or self._contention.draw(ready, monotonic())
                seconds = self._contention.starts_at(self._turn, len(ready)) - monotonic()
            else:
                seconds = min(outlook.next_due - now, CLOCK_SECONDS)
            left = deadline - monotonic()
            try:
                batch = watch.next_batch(min(seconds, left))
            except WaitTimedOut:
                if ready:
                    return True
                if left > seconds:
                    continue
                name = self._keys.prefix.decode(errors="replace")
                raise WaitTimedOut(f"timed out waiting for a job in {name}") from None
            if batch is None or batch.is_progress:  # a restore may have changed the queue
                break
            outlook.apply(batch)
            if batch.events[0].key == self._keys.arrival and batch.events[0].type is EventType.PUT:
                self._contention.note_arrivals(1, batch.revision)
        self._turn = None
        return False

    def _end_turn(self, *, is_won: bool) -> None:
        if self._turn is not None:
            self._contention.note_turn(self._turn, is_won=is_won)
            self._turn = None

    def _commit(self, txn: Txn) -> TxnResult:
        return self._core.run_operation(commit_until_known, txn, None)


__generated__ = True  # for runtime/reentrancy.py
