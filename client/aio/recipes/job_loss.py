"""The signal that tells a worker that it has lost its job."""

from ...errors import _JobLost
from ...lease.renewal import LossReason
from ...results import KeyValue
from ...telemetry import losses
from ..lease import AsyncLease, AsyncLeaseLoss, keeper_of
from ..recipe_core import AsyncRecipeCore
from ..recipe_core.leases import ClaimCheck


class AsyncJobLoss(AsyncLeaseLoss):
    """The loss signal of a job's lease, which is also set if the claim's key may be gone."""

    def __init__(self, core: AsyncRecipeCore, lease: AsyncLease, claim: KeyValue) -> None:
        keeper = keeper_of(lease)
        super().__init__(keeper.renewal, keeper.check_deadline)
        self._key = claim.key
        self._observer = core.observer
        self._own_reason: LossReason | None = None
        self._own_cause: Exception | None = None
        self._claim_check = ClaimCheck(
            core,
            claim,
            lease.ttl,
            lambda: self.end(LossReason.DELETED, None),
            lambda cause: self.end(LossReason.after(cause), cause),
        )
        self._is_checked = True
        self._claim_check.start()
        self.follow(self._report)
        keeper.add_follower(self)

    def peek(self) -> LossReason | None:
        """Return the reason for the loss, or None while the worker holds the job.

        :meta private:
        """
        return self._own_reason or super().peek()

    @property
    def cause(self) -> Exception | None:
        """The error that caused the loss, if any."""
        return self._own_cause if self._own_reason else super().cause

    def check(self) -> None:
        """Raise an error if the job is lost.

        Raises:
            LeaseLost: The lease is gone, or must be assumed to be gone.
            ClaimLost: The lease is alive, but the claim is gone or could not be verified.
                This error is also a ``LeaseLost``.
        """
        if self.reason and self._own_reason:
            lost = _JobLost(self._key, self._own_reason.value, self._renewal.lease_id)
            raise lost from self._own_cause
        super().check()

    def stop_checks(self) -> None:
        """Stop reading the claim's key, which the worker is about to delete.

        :meta private:
        """
        self._is_checked = False
        self._claim_check.stop()
        self.unfollow(self._report)

    def end(self, reason: LossReason, cause: Exception | None) -> None:
        """Record the loss, unless the job is already lost or settled.

        :meta private:
        """
        was_checked = self._is_checked
        self.stop_checks()
        if was_checked and self.peek() is None:
            self._own_cause, self._own_reason = cause, reason
            self._report(reason)
            self.notify()

    def _report(self, reason: LossReason) -> None:
        if reason in losses.LOSS_CAUSES and not self._renewal.is_revoked_here:
            losses.lock_lost(self._observer, self._claim_check.full_key, reason, self.cause)
