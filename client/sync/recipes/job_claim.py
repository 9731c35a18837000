# Generated from client/aio/recipes/job_claim.py by client/regenerate.py: edit that file.
"""Claiming and releasing a job. The transactions are built in recipes/job_keys.py."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Final

from ....base import environment
from ...error_handler.backoff import BackoffSequence
from ...error_handler.retry_modes import is_outage, waits_out
from ...errors import (
    ClaimLost,
    ClientClosed,
    Compacted,
    EtcdError,
    HistoryLost,
    LeaseNotFound,
    NoSpace,
    NotSent,
    Refused,
    RequestTooLarge,
    WaitTimedOut,
)
from ...operations.txn import Txn, commit_until_known
from ...recipes.job_keys import (
    JobKeys,
    Outlook,
    Taken,
    claimed,
    is_lost,
    is_overtaken,
    new_worker_id,
)
from ...recipes.job_rules import WORKER_LOST, RetryRules
from ...results import KeyValue, TxnResult
from ...runtime import events
from ...runtime.clock import monotonic
from ...runtime.waiting import cleanup, shielded, sleep
from ..lease import Lease
from ..recipe_core import RecipeCore, kv_of
from ..recipe_core.leases import dedicated_lease
from ..recipe_core.watches import watch_after
from ..release import unless_rejected
from ..sweeper import Sweeper
from .job_dedup import look_up
from .job_loss import JobLoss

FIRST_JOBS: Final = 16
"""Initial number of jobs to read. The limit doubles while all of them are claimed."""
DUE_JOBS: Final = 32
"""Due jobs to move per transaction. Each uses two of etcd's 128 operations."""
CLOCK_SECONDS: Final = 10.0
"""Interval at which a waiting worker checks for wall-clock jumps. This sends no request."""
MAX_UNCOUNTED_ATTEMPTS: Final = 10
"""The number of shutdowns that a job survives for free. A job that always stops its worker, or that
always hangs under a timeout that looks like a shutdown, must still reach the dead-letter queue."""


class JobClaim:
    """A worker's claim on one job, from the search for a job until its release."""

    def __init__(
        self,
        core: RecipeCore,
        keys: JobKeys,
        rules: RetryRules,
        worker: bytes,
        ttl: int | None,
        lease: Lease | None,
    ) -> None:
        self._core = core
        self._kv = kv_of(core)
        self._keys = keys
        self._rules = rules
        self._worker = worker
        self._dedicated_ttl = ttl
        """TTL of the claim's dedicated lease, or None if the application supplied the lease."""
        self.lease = lease
        self.namespace = core.caller.full_key(b"")
        self.taken: Taken | None = None
        self.lost: JobLoss | None = None
        self._withdrawal: Txn | None = None
        """Transaction that undoes the last claim, or None if that claim can have no effect."""
        self._on_close: Txn | None = None
        """Transaction to commit if the client closes, or None if the claim is not registered."""
        self._last_claim: tuple[bytes, bytes] | None = None
        """The key and value of the last claim that was sent."""

    # Claiming

    def take(self, deadline: float) -> None:
        """Claim the first free job, or wait for one. Once it has a lease, it waits out outages."""
        self._renew_lease()
        backoff = BackoffSequence(environment.new_random())
        while self.taken is None:
            try:
                self._withdraw_last()  # otherwise it could hold a second job unknowingly
                self._renew_lease()
                outlook = self._take_free()
                if self.taken is None:
                    self._wait_for_free(outlook, deadline)
            except (Compacted, HistoryLost):
                pass  # read again
            except EtcdError as error:
                is_own = self._dedicated_ttl is not None and isinstance(error, LeaseNotFound)
                if monotonic() >= deadline or not (is_own or waits_out(error, self._description)):
                    raise
                if is_own:
                    self._end_lease()
                    self.lease = None
                sleep(backoff.next_seconds())

    def _renew_lease(self) -> None:
        """Grant a dedicated lease if there is none, or if it was lost during the wait."""
        if self._dedicated_ttl is None:
            assert self.lease is not None
            self.lease.lost.check()
        elif self.lease is None or self.lease.lost:
            self._end_lease()
            self.lease = None
            lease = dedicated_lease(self._core, self._dedicated_ttl)
            self.lease = lease.open()

    def _take_free(self) -> Outlook:
        """Claim the first job that is free and due, and return the last queue state read."""
        now = environment.wall_time()
        outlook = self._try_jobs(now)
        if outlook is None:
            self._admit_due(now)
            outlook = self._try_jobs(None)  # a stream of due jobs must not starve the worker
            assert outlook is not None
        return outlook

    def _try_jobs(self, now: float | None) -> Outlook | None:
        """Try free jobs until a claim succeeds. Return None if due jobs must be admitted first."""
        limit = FIRST_JOBS
        while True:
            outlook = self._read_outlook(limit)
            if now is not None and outlook.next_due <= now:
                return None
            for job in outlook.free:
                if not self._claim(job, now):
                    return None
                if self.taken is not None:
                    return outlook
            if not outlook.has_more:
                return outlook
            limit *= 2

    def _read_outlook(self, limit: int) -> Outlook:
        # Not a transaction: etcd before 3.5.5 crashes when a read-only transaction is canceled.
        claims = self._kv.range(self._keys.claims, prefix=True, keys_only=True)
        head = self._kv.range(
            *self._keys.not_done, keys_only=True, limit=limit, revision=claims.revision
        )
        return self._keys.outlook(claims, head)

    def _admit_due(self, now: float) -> None:
        """Move all due jobs to the ready jobs, so that priorities apply across both."""
        limit = DUE_JOBS
        while due := self._kv.range(*self._keys.due_by(now), limit=limit):
            try:
                self._commit(self._keys.admit(due))
            except Refused as error:
                if len(due) == 1 or is_outage(error):
                    raise
                limit = len(due) // 2  # this server's request limits are below etcd's defaults

    def _claim(self, job: KeyValue, now: float | None) -> bool:
        """Try to claim a job. Return False if jobs due by ``now`` must be admitted first."""
        assert self.lease is not None
        worker = new_worker_id(self._worker)  # unique, so a late withdrawal undoes no other claim
        self._withdrawal = self._keys.withdraw(job, worker)
        self._last_claim = self._keys.claim_of(job), worker
        self._set_on_close(self._withdrawal)
        try:
            response = self._commit(self._keys.claim(job, worker, self.lease.id, now))
        except (NotSent, Refused):
            self._forget_withdrawal()
            raise
        except NoSpace as error:
            # A withdrawal has to wait for the end of the alarm, so each take() would leave one
            found = self._kv.get(self._keys.claim_of(job))
            if error.attempts == 1 and (found is None or found.value != worker):
                self._forget_withdrawal()
            raise
        if now is not None and is_overtaken(response, job):
            self._withdraw_last()  # a duplicate of the request may still be in flight
            return False
        taken = claimed(response, worker)
        if taken is None or self._fail_if_exhausted(taken):
            self._forget_withdrawal()
        else:
            self.taken, self.lost = taken, JobLoss(self._core, self.lease, taken.claim)
            self._set_on_close(self._refund_or_release(taken))
        return True

    def _forget_withdrawal(self) -> None:
        self._withdrawal = None
        self._set_on_close(None)

    def _withdraw_last(self) -> None:
        if self._withdrawal is not None:
            self._commit(self._withdrawal)
            self._note_release()
            self._forget_withdrawal()

    def _fail_if_exhausted(self, taken: Taken) -> bool:
        """Dead-letter a job whose final worker could not, and return whether it was moved."""
        if self._rules.allows(taken.attempts):
            return False
        try:
            self._commit(self._keys.fail(taken, taken.attempts - 1, WORKER_LOST))
        except RequestTooLarge as error:  # an extra attempt is better than a stalled queue
            self._report_unmoved(error)
            return False
        self._note_release()
        return True

    def _wait_for_free(self, outlook: Outlook, deadline: float) -> None:
        """Wait until a job is added, is released or becomes due."""
        keys, free_at = self._keys, outlook.next_due
        with watch_after(self._core, outlook.revision, keys.prefix, prefix=True) as watch:
            while (seconds := free_at - environment.wall_time()) > 0:
                left = deadline - monotonic()
                try:
                    batch = watch.next_batch(min(seconds, left, CLOCK_SECONDS))
                except WaitTimedOut:
                    if left > min(seconds, CLOCK_SECONDS):
                        continue
                    raise WaitTimedOut(f"timed out waiting for a job in {self._name}") from None
                if batch is None or batch.is_progress:  # a restore may have changed the queue
                    return
                free_at = min(free_at, *map(keys.frees_at, batch.events))

    # Releasing

    def remove(self, txn: Txn) -> None:
        """Commit a transaction that removes the job from the queue. On error, release the job.

        Raises:
            ClaimLost: The worker no longer holds the job.
        """
        self._remove_by(partial(self._commit, txn))

    def move(self, to: JobKeys) -> None:
        """Move the job to another queue. Errors are handled as in :meth:`remove`."""
        self._remove_by(partial(self._commit_move, to))

    def _commit_move(self, to: JobKeys) -> TxnResult:
        taken = self.taken
        assert taken is not None
        if taken.note.dedup_key is None:
            return self._commit(self._keys.move(taken, to))
        while True:
            seen = look_up(self._kv, to, taken.note.dedup_key)
            response = self._commit(self._keys.move_unique(taken, to, seen))
            if response.succeeded:
                return response
            claim = self._kv.get(taken.claim.key)
            if claim is None or claim.create_revision != taken.claim.create_revision:
                # Its condition can no longer hold, so this only reads what became of the job.
                return self._commit(self._keys.move(taken, to))

    def _remove_by(self, commit: Callable[[], TxnResult]) -> None:
        assert self.taken is not None
        self._stop_checks()
        try:
            if is_lost(commit()):
                raise ClaimLost(self.taken.claim.key, "its lease is gone")
        except BaseException as error:
            is_failure = isinstance(error, Exception) and not self.is_closing
            (self.release() if is_failure else self.refund())
            raise
        self._finish()

    def refund(self) -> None:
        """Release the job because the worker is shutting down, and do not count the attempt."""
        assert self.taken is not None
        self.release(self._refund_or_release(self.taken))

    @property
    def may_refund(self) -> bool:
        """Whether a shutdown still leaves the attempt uncounted."""
        withdrawn = self.taken and self.taken.withdrawn
        return not withdrawn or withdrawn.version < MAX_UNCOUNTED_ATTEMPTS

    def _refund_or_release(self, taken: Taken) -> Txn:
        return self._keys.refund(taken) if self.may_refund else self._keys.release(taken)

    def release(self, move: Txn | None = None) -> None:
        """Release the job, in the background if necessary. ``move`` optionally relocates it."""
        assert self.taken is not None
        candidates = [] if move is None else [move]
        if self._dedicated_ttl is None:  # with a dedicated lease, revoking it ends the claim
            candidates.append(self._keys.release(self.taken))
        self._release_with(candidates)

    @shielded
    def withdraw(self) -> None:
        """Undo a claim that the application has not seen, even if its outcome is unknown."""
        self._release_with([] if self._withdrawal is None else [self._withdrawal])

    @cleanup
    def _release_with(self, candidates: list[Txn]) -> None:
        """Commit the first transaction that is not rejected, then revoke the dedicated lease."""
        core = self._core
        self._stop_checks()
        self._set_on_close(candidates[0] if candidates else None)
        try:
            if candidates:
                seconds = core.backlog.timeout_seconds
                core.run_operation(commit_until_known, candidates[0], seconds)
        except BaseException as error:
            try:
                core.backlog.add(partial(self._release_in_background, candidates))
            except (ClientClosed, RuntimeError):  # the event loop is closed, or no thread can start
                self._end_lease()  # stay registered, so that close() can still commit it
            if not isinstance(error, EtcdError):
                raise
            if isinstance(error, Refused) and not is_outage(error):
                self._report_unmoved(error)
        else:
            self._finish()

    def _release_in_background(self, candidates: list[Txn]) -> None:
        for txn in candidates:
            with unless_rejected():
                self._commit(txn)
                break
        self._finish()

    def _finish(self) -> None:
        self._set_on_close(None)
        self._note_release()
        self._end_lease()

    def _stop_checks(self) -> None:
        if self.lost is not None:
            self.lost.stop_checks()

    def _note_release(self) -> None:
        """Have the claim deleted again if a snapshot restore brings it back on a live lease."""
        if self._dedicated_ttl is None and self.lease is not None and self._last_claim is not None:
            key, worker = self._last_claim
            Sweeper.of(self._core).log_of(self.lease).add(self._core.caller.full_key(key), worker)

    def _end_lease(self) -> None:
        if self._dedicated_ttl is not None and self.lease is not None:
            self.lease.__exit__(None, None, None)

    # Closing the client

    @property
    def is_closing(self) -> bool:
        """Whether the lease was lost because the client is closing or closed."""
        return self.lease is not None and isinstance(self.lease.lost.cause, ClientClosed)

    def _set_on_close(self, txn: Txn | None) -> None:
        """Register the transaction that releases the job if the client closes, or unregister."""
        self._on_close = txn
        # The claim's key is not unique here: workers of one client compete for the same job.
        name = b"job claim %x" % id(self)
        if txn is None:
            self._core.shared.claims.pop(name, None)
        else:
            self._core.shared.claims[name] = self

    def _end_on_close(self, seconds: float) -> None:
        """Release the job as the client closes."""
        if (txn := self._on_close) is not None:
            self._core.run_operation(commit_until_known, txn, seconds)
            self._set_on_close(None)

    def _commit(self, txn: Txn) -> TxnResult:
        return self._core.run_operation(commit_until_known, txn, None)

    def _report_unmoved(self, error: EtcdError) -> None:
        events.recipe_failing(self._description, f"cannot move a job: {error}")

    @property
    def _description(self) -> str:
        return f"queue {self._name}"

    @property
    def _name(self) -> str:
        return self._keys.prefix.decode(errors="replace")


__generated__ = True  # for runtime/reentrancy.py
