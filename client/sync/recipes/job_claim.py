# Generated from client/aio/recipes/job_claim.py by client/regenerate.py: edit that file.
"""Claiming and releasing a job. recipes/job_bid.py and job_keys.py build the transactions."""

import math
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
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
)
from ...lease.renewal import LossReason
from ...operations.lease import MAX_TTL_SECONDS, grant_until_known
from ...operations.txn import Txn, commit_until_known
from ...process.clock import monotonic
from ...recipes.job_bid import Bid, Outcome, needs_fewer_jobs
from ...recipes.job_keys import FreeJob, JobKeys, Taken, is_lost, new_worker_id
from ...recipes.job_rules import (
    LOST_ATTEMPTS_BEFORE_DELAY,
    WORKER_LOST,
    RetryRules,
    default_retry_delay,
)
from ...results import TxnResult
from ...runtime import events
from ...runtime.waiting import cleanup, shielded, sleep
from ..hold import Hold
from ..lease import Lease
from ..recipe_core import RecipeCore, kv_of
from ..recipe_core.leases import dedicated_lease
from ..release import unless_rejected
from ..sweeper import Sweeper
from .job_dedup import look_up
from .job_loss import JobLoss
from .job_search import JobSearch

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
        self.namespace = core.full_key(b"")
        self.taken: Taken | None = None
        self.lost: JobLoss | None = None
        self.hold = Hold(core)
        self._needs_discount = True
        """False once the worker is settling the job, or a shutdown has been recorded."""
        self._last_bid: Bid | None = None
        self._pending: Bid | None = None
        """The bid to withdraw if the application never gets its job."""
        self._on_close: Callable[[], Txn] | None = None
        """Builds the transaction to commit if the client closes. None while unregistered."""

    # Claiming

    def take(self, deadline: float) -> None:
        """Claim the first free job, or wait for one. Once it has a lease, it waits out outages."""
        self._core.shared.check_not_closing()
        self._renew_lease()
        backoff = BackoffSequence(environment.new_random())
        while self.taken is None:
            try:
                self._withdraw_last()  # otherwise it could hold a second job unknowingly
                lease = self._renew_lease()
                JobSearch(self._core, self._keys, lease.id, self._claim).run(deadline)
            except Compacted, HistoryLost:
                pass  # read again
            except EtcdError as error:
                is_own = self._dedicated_ttl is not None and isinstance(error, LeaseNotFound)
                if monotonic() >= deadline or not (is_own or waits_out(error, self._description)):
                    raise
                if is_own:
                    self._end_lease()
                    self.lease = None
                sleep(backoff.next_seconds())
        assert self.lease is not None
        self.hold.begin(self, self.lease, is_shared=self._dedicated_ttl is None)

    def _renew_lease(self) -> Lease:
        """Return the lease. Grant a dedicated one if there is none, or if it has been lost."""
        if self._dedicated_ttl is None:
            assert self.lease is not None
            self.lease.lost.check()
        elif self.lease is None or self.lease.lost:
            self._end_lease()
            self.lease = None
            lease = dedicated_lease(self._core, self._dedicated_ttl)
            self.lease = lease.open()
        return self.lease

    def _claim(
        self, jobs: tuple[FreeJob, ...], revision: int, bidder: int, now: float | None
    ) -> Outcome:
        """Try to claim the first of these jobs that is still free. See :class:`.Bid`."""
        self._withdraw_last()  # the search may repeat a bid that raised after it had won
        lease, worker = self._renew_lease(), new_worker_id(self._worker)
        bid = Bid(self._keys, jobs, revision, worker, lease.id, bidder, now)
        outcome = self._send(bid)
        if bid.is_wide and outcome.won:
            self._set_pending(bid := bid.only(outcome.won))
            if outcome.taken is None:  # an earlier attempt won, so this only reads the job
                outcome = bid.outcome(self._commit(bid.txn()))
        if outcome.is_void and not bid.is_wide:
            self._withdraw_last()  # a duplicate of the request may still be in flight
        elif (taken := outcome.taken) is None or self._set_aside(taken):
            self._set_pending(None)
            return replace(outcome, taken=None)
        else:
            self.taken, self.lost = taken, JobLoss(self._core, lease, taken.claim)
            self._set_on_close(partial(self._refund_or_release, taken))
        return outcome

    def _send(self, bid: Bid) -> Outcome:
        """Commit a bid. It stays pending after an error, unless it certainly had no effect."""
        self._set_pending(bid)
        try:
            response = self._commit(bid.txn())
        except NotSent, Refused:
            self._set_pending(None)
            raise
        except NoSpace as error:
            # A withdrawal has to wait for the end of the alarm, so each take() would leave one
            claims = self._kv.range(*bid.claim_range)
            if error.attempts == 1 and all(claim.value != bid.worker for claim in claims):
                self._set_pending(None)
            raise
        return bid.outcome(response)

    def _set_pending(self, bid: Bid | None) -> None:
        self._pending, self._last_bid = bid, bid or self._last_bid
        self._set_on_close(None if bid is None else bid.withdrawal)

    def _withdraw_last(self) -> None:
        if self._pending is not None:
            try:
                self._give_up(self._pending.withdrawal(), None)
            except Refused as error:  # the server then rejects the bid too
                if not (self._pending.is_wide and needs_fewer_jobs(error)):
                    raise
            self._note_release()
            self._set_pending(None)

    def _set_aside(self, taken: Taken) -> bool:
        """Do what the job's earlier workers could not, and return whether the job must not run."""
        return self._fail_if_exhausted(taken) or self._postpone_if_crashing(taken)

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

    def _postpone_if_crashing(self, taken: Taken) -> bool:
        """Delay a job that keeps killing its workers, and return whether it was delayed.

        A worker that takes longer than the TTL to restart would otherwise never get past the job.
        """
        if taken.lost_attempts < LOST_ATTEMPTS_BEFORE_DELAY:
            return False
        attempts = taken.attempts - 1
        try:
            seconds = self._rules.seconds_after(attempts)
        except Exception as error:  # raising it would fail every take() that meets this job
            events.recipe_failing(self._description, f"retry_delay raised {error!r}")
            seconds = default_retry_delay(attempts)
        if not seconds:
            return False
        try:
            due = environment.wall_time() + seconds
            self._commit(self._keys.postpone(taken, attempts, due))
        except RequestTooLarge as error:
            self._report_unmoved(error)
            with suppress(LeaseNotFound):  # the delay is already over, so withdraw the bid
                self._postpone_in_place(taken, attempts, seconds, None)
            self._withdraw_last()
        self._note_release()
        return True

    def _postpone_in_place(
        self, taken: Taken, attempts: int, delay_seconds: float, timeout_seconds: float | None
    ) -> None:
        """Delay a job that is too large to move, by claiming it for a lease that will expire."""
        core, ttl = self._core, min(math.ceil(delay_seconds), MAX_TTL_SECONDS)
        seconds = timeout_seconds or core.resolve_timeout()
        timer = core.run_operation(grant_until_known, ttl, seconds)
        txn = self._keys.postpone_in_place(taken, attempts, timer.id)
        core.run_operation(commit_until_known, txn, seconds)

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
        self._start_settling()
        try:
            if is_lost(commit()):
                raise ClaimLost(self.taken.claim.key, "its lease is gone")
        except BaseException as error:
            is_failure = isinstance(error, Exception) and not self.is_closing
            (self.release() if is_failure else self.refund())
            raise
        self._finish()
        self.hold.end()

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

    def release(self, move: Txn | None = None, delay_seconds: float = 0) -> None:
        """Release the job, in the background if necessary.

        Args:
            move: A transaction that ends the claim, and may relocate the job.
            delay_seconds: How long the job must not run if it is too large for that move.
        """
        assert self.taken is not None
        candidates = [] if move is None else [move]
        if self._dedicated_ttl is None:  # with a dedicated lease, revoking it ends the claim
            candidates.append(self._keys.release(self.taken))
        self._release_with(candidates, delay_seconds)

    @shielded
    def withdraw(self) -> None:
        """Undo a claim that the application has not seen, even if its outcome is unknown."""
        self._release_with([] if self._pending is None else [self._pending.withdrawal()])

    @cleanup
    def _release_with(self, candidates: list[Txn], delay_seconds: float = 0) -> None:
        """Commit the first transaction that is not rejected, then revoke the dedicated lease."""
        core = self._core
        self._start_settling()
        self._set_on_close((lambda: candidates[0]) if candidates else None)
        try:
            if candidates:
                self._commit_release(candidates[0], delay_seconds, core.backlog.timeout_seconds)
        except BaseException as error:
            try:
                core.backlog.add(partial(self._release_in_background, candidates, delay_seconds))
            except ClientClosed, RuntimeError:  # the event loop is closed, or no thread can start
                self._end_lease()  # stay registered, so that close() can still commit it
            if not isinstance(error, EtcdError):
                raise
            if isinstance(error, Refused) and not is_outage(error):
                self._report_unmoved(error)
        else:
            self._finish()
        finally:
            self.hold.end()

    def _release_in_background(self, candidates: list[Txn], delay_seconds: float) -> None:
        for txn in candidates:
            with unless_rejected():
                self._commit_release(txn, delay_seconds, None)
                break
        self._finish()

    def _commit_release(
        self, txn: Txn, delay_seconds: float, timeout_seconds: float | None
    ) -> None:
        try:
            self._give_up(txn, timeout_seconds)
        except RequestTooLarge as error:
            if not delay_seconds or (taken := self.taken) is None:
                raise
            self._report_unmoved(error)
            self._postpone_in_place(taken, taken.attempts, delay_seconds, timeout_seconds)

    def _give_up(self, txn: Txn, seconds: float | None) -> None:
        """Commit a transaction that ends the claim, unless the claim has ended with its lease."""
        with suppress(LeaseNotFound):  # a withdrawal may attach a cutoff to the lease
            self._core.run_operation(commit_until_known, txn, seconds)

    def _finish(self) -> None:
        self._set_on_close(None)
        self._note_release()
        self._end_lease()

    def _start_settling(self) -> None:
        self._needs_discount = False
        self.hold.start_leaving()
        if self.lost is not None:
            self.lost.stop_checks()

    def _note_release(self) -> None:
        """Have the claim deleted again if a snapshot restore brings it back on a live lease."""
        if self._dedicated_ttl is None and self.lease is not None and (bid := self._last_bid):
            log = Sweeper.of(self._core).log_of(self.lease)
            for job in bid.jobs:
                log.add(self._core.full_key(self._keys.claims + job.id), bid.worker)

    def _end_lease(self) -> None:
        if self._dedicated_ttl is not None and self.lease is not None:
            self.lease.__exit__(None, None, None)

    # Closing the client

    @property
    def is_closing(self) -> bool:
        """Whether the client is closing or closed."""
        return self._core.shared.closing is not None

    def interruption(self) -> EtcdError | None:
        """Return an error if the worker has seen ``lost`` set, and may have stopped early."""
        if self.taken is None or self.lost is None or self.lease is None:
            return None
        if not (self.lost.was_seen() or self.lease.lost.was_seen()):
            return None
        if closing := self._core.shared.closing:
            return ClientClosed(*closing.args)
        lost = ClaimLost(self.taken.claim.key, str(self.lost.reason))
        lost.__cause__ = self.lost.cause
        return lost

    def tell_to_stop(self, closing: ClientClosed | None) -> None:
        """Implement :class:`.HeldClaim`."""
        assert self.lost is not None
        self.lost.end(LossReason.CLOSED, closing)
        self.lost.alert()

    def record_shutdown(self, seconds: float) -> None:
        """Discount the attempt now, because the process may end before the worker does."""
        if (taken := self.taken) is None or not self._needs_discount or not self.may_refund:
            return
        # The worker may still finish the job, and must then delete the discount too
        self.taken = replace(taken, side_keys=self._keys.side_keys_of(self._keys.id_of(taken.job)))
        self._give_up(self._keys.discount(taken), seconds)
        self._needs_discount = False

    def release_through(self, core: RecipeCore, seconds: float) -> None:
        """Implement :class:`.HeldClaim`."""
        if (build := self._on_close) is not None:
            with suppress(LeaseNotFound):  # see _give_up
                core.run_operation(commit_until_known, build(), seconds)
            self._set_on_close(None)

    def _set_on_close(self, build: Callable[[], Txn] | None) -> None:
        """Register the transaction that releases the job if the client closes, or unregister."""
        self._on_close = build
        # The claim's key is not unique here: workers of one client compete for the same job.
        name = b"job claim %x" % id(self)
        if build is None:
            self._core.shared.claims.pop(name, None)
        else:
            self._core.shared.claims[name] = self

    def end_on_close(self, seconds: float) -> None:
        """Release the job as the client closes, unless its worker is still at work."""
        if self.hold.is_kept:
            self.record_shutdown(seconds)
        elif (build := self._on_close) is not None:
            self._give_up(build(), seconds)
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


__generated__ = True  # for process/reentrancy.py
