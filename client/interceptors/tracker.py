"""The bookkeeping that the retry, auth and pick interceptors share."""

from copy import copy
from typing import NoReturn

from ...balancers.api import Consistency, PickInfo, ResponseHeader
from ...http2.delivery import Delivery
from ...protos.errors import Code
from ...protos.rpcs import KV_RANGE, KV_TXN
from ..channel.channel import Channel
from ..channel.subchannel import Subchannel
from ..error_handler.advice import explain_missing_user
from ..error_handler.classification import OVERDUE, AttemptError, Cause, classify
from ..error_handler.decision import (
    IDEMPOTENT_WRITES,
    READ_ONLY,
    ErrorTable,
    Idempotency,
    RetryDecision,
)
from ..error_handler.request_kinds import consistency_of, is_write
from ..error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ..errors import EtcdError, NotSent, WrongCluster
from ..runtime.flow import AttemptFailed
from ..telemetry.observer import Observer
from .attempts import CallState, raise_after_write
from .call import Call


class AttemptTracker:
    """Passes failed attempts to the error handler, and records them in the call's state."""

    def __init__(self, channel: Channel, table: ErrorTable, observer: Observer) -> None:
        self.channel = channel
        self.table = table
        self.observer = observer

    def state_of(self, call: Call) -> CallState:
        """Return the state of a call, creating it if necessary."""
        state = call.state
        if state is None:
            state = call.state = CallState(
                call.rpc, Idempotency.NON_IDEMPOTENT, call.started, call.deadline
            )
            if call.ambiguous_failures is not None:
                state.ambiguous_failures = call.ambiguous_failures
        return state

    def optional_attempt(self, call: Call, request: PickInfo, used: list[Subchannel]) -> Call:
        """Copy a call for an attempt on an unused endpoint, whose failure the call ignores."""
        attempt = copy(call)
        attempt.state = attempt.ambiguous_failures = None
        attempt.pick_info, attempt.excluded = request, used
        self.state_of(attempt).tried.extend(each.url for each in used)
        return attempt

    def record(self, call: Call, failed: AttemptFailed, now: float) -> AttemptError:
        """Classify a failed attempt, and record it with the error handler's decision."""
        state = self._described_state(call)
        has_time = call.deadline - now > MIN_ATTEMPT_SECONDS
        failure = classify_attempt(call, failed, has_time=has_time)
        state.add(call.subchannel, failure)
        state.decision = self.table.judge(
            failure, call.rpc, state.kind, has_password=self.channel.login is not None
        )
        if call.is_batch and failure.cause is Cause.LEARNER:
            state.decision = RetryDecision.RAISE  # it may serve the same gets one by one
        return failure

    def record_header(self, call: Call, header: ResponseHeader, seen: int) -> None:
        """Report a response to the history, whose revision was ``seen`` before the request.

        Raises AttemptFailed if the response is from another cluster.
        """
        channel, history, rpc = self.channel, self.channel.history, call.rpc
        found = header.cluster_id
        if found != channel.guard.cluster_id and not channel.pool.accepts(call.subchannel, found):
            text = f"the response came from another cluster, {found:x}"
            raise AttemptFailed(Code.UNAVAILABLE, text, Delivery.UNKNOWN)
        if (revision := header.revision) > history.revision:
            history.observe_revision(header)
        elif 0 < revision < seen and rpc in (KV_RANGE, KV_TXN) and not is_write(rpc, call.request):
            is_linearizable = consistency_of(rpc, call.request) is Consistency.QUORUM
            is_wanted = channel.safeguards.monotonic_reads != "off"
            if is_linearizable and is_wanted and channel.has_endpoint(call.subchannel.url):
                history.rewind(revision, seen)

    def record_loser(self, call: Call) -> None:
        """Record an attempt that was sent and then canceled, so it may still be applied."""
        state = self._described_state(call)
        state.attempts += 1
        state.ambiguous_failures.append(OVERDUE)

    def _described_state(self, call: Call) -> CallState:
        state = self.state_of(call)
        # Set for each attempt, because an interceptor may have turned a read into a write
        state.kind = self._idempotency(call)
        state.only_reads = call.idempotency is Idempotency.IDEMPOTENT
        state.is_retried_write = call.rpc in IDEMPOTENT_WRITES or (
            call.retry != "safe" and not state.only_reads
        )
        return state

    def is_idempotent(self, call: Call) -> bool:
        """Return whether a call may be sent again although an attempt may have been applied."""
        return self._idempotency(call) is Idempotency.IDEMPOTENT

    def _idempotency(self, call: Call) -> Idempotency:
        """Return the column of the error table that applies to a call."""
        if call.target is not None:
            return Idempotency.NON_IDEMPOTENT
        if call.retry != "safe" or (call.is_batch and call.idempotency is Idempotency.IDEMPOTENT):
            return Idempotency.IDEMPOTENT
        return self.table.kind_of(call.rpc, call.idempotency)

    def error(self, state: CallState, now: float, *, is_held: bool = False) -> EtcdError:
        """Return the error that ends a call, or ClientClosed if the client was closed meanwhile."""
        channel, is_read = self.channel, state.rpc in READ_ONLY
        failure = state.error(now, channel.reasons(), is_held=is_held)
        error = channel.closed or channel.guard.explain(failure, now, is_read=is_read)
        if isinstance(error, NotSent) and self.channel.balancer_error is not None:
            error.__cause__ = self.channel.balancer_error
        last = channel.pool.current.get(state.last_endpoint or "")
        if channel.login is None and last and channel.checks.has_certificate(last):
            explain_missing_user(error)
        return error

    def wrong_cluster(self, state: CallState, conflict: str, now: float) -> EtcdError:
        """Return the error of a call that no endpoint may serve because of its cluster ID."""
        return self.channel.closed or WrongCluster(
            f"nothing was sent: {conflict}",
            code=Code.FAILED_PRECONDITION,
            rpc=state.rpc.path,
            attempts=state.attempts,
            elapsed_seconds=now - state.started,
            reasons=self.channel.reasons(),
        )


def classify_attempt(call: Call, failed: AttemptFailed, *, has_time: bool = True) -> AttemptError:
    """Classify the failure of an attempt that has an endpoint."""
    return classify(
        failed,
        time_left=has_time,
        rpc=call.rpc,
        request=call.request,
        has_served=call.subchannel.record.has_served,
        is_write=is_write(call.rpc, call.request),
    )


def raise_for_write(error: Exception, call: Call) -> NoReturn:
    """Raise an error that occurred after the call may have been applied."""
    raise_after_write(error, call.rpc, call.endpoint, call.attempt, call.elapsed)
