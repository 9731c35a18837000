"""Flows that grant or adopt a lease for the keep-alive stream."""

from collections.abc import Callable
from typing import Any, TypeAlias

from ...protos.rpc import Rpc
from ...protos.rpcs import LEASE_LEASE_GRANT, LEASE_LEASE_KEEP_ALIVE, LEASE_LEASE_TIME_TO_LIVE
from ..arguments import Duration, Ttl
from ..error_handler.classification import AttemptError
from ..errors import LeaseLost, PermissionDenied, Unauthenticated
from ..interceptors.caller import Caller
from ..keys import LeaseLike
from ..operations.lease import (
    LeaseGrant,
    LeaseTimeToLive,
    grant_lease,
    lease_not_found,
    time_to_live,
    to_chosen_id,
    to_ttl,
)
from ..operations.until_known import until_known
from ..process.clock import clock_that_counts_sleep
from ..runtime.flow import Flow, Send, Step, wrap_steps
from ..runtime.in_flight import InFlight
from . import keep_alive as _  # noqa: F401, so that the first renewal does not have to import it
from .renewal import LossReason, Renewal

Opening: TypeAlias = Callable[[], Flow[tuple[LeaseGrant, Renewal]]]
"""A factory for the flow that opens a lease. It can be called again after a failure."""


def lease(
    caller: Caller,
    ttl: Ttl,
    *,
    id: int = 0,  # noqa: A002 (etcd's own term)
    timeout: Duration | None = None,
) -> Opening:
    """Validate the arguments and return an opening that grants a new lease."""
    ttl, id = to_ttl(ttl), to_chosen_id(id)  # noqa: A001
    return lambda: open_lease(caller, ttl, id, timeout)


def open_lease(
    caller: Caller,
    ttl: Ttl,
    lease_id: int,
    timeout: Duration | None,
    ambiguous_failures: list[AttemptError] | None = None,
) -> Flow[tuple[LeaseGrant, Renewal]]:
    """Grant a lease, and return it with its renewal state.

    ``ambiguous_failures`` collects the failed attempts that may still have granted a lease.
    """
    flow = grant_lease(caller, ttl, lease_id, timeout, ambiguous_failures)
    granted, requested_at = yield from _with_send_time(flow, LEASE_LEASE_GRANT)
    return granted, Renewal.granted(granted.id, granted.ttl, requested_at)


def open_until_known(caller: Caller, ttl: Ttl) -> Opening:
    """Return an opening that retries the grant after ambiguous failures, as locks require.

    Retrying is safe, because a lease granted by a failed attempt has no keys and expires.
    """
    return lambda: until_known(
        lambda left, ambiguous_failures: open_lease(caller, ttl, 0, left, ambiguous_failures),
        caller.timeout_seconds,
    )


def keep_alive(caller: Caller, lease: LeaseLike, *, timeout: Duration | None = None) -> Opening:
    """Return an opening that adopts an existing lease."""

    def opening() -> Flow[tuple[LeaseGrant, Renewal]]:
        flow = time_to_live(caller, lease, timeout=timeout)
        found, requested_at = yield from _with_send_time(flow, LEASE_LEASE_TIME_TO_LIVE)
        renewal = Renewal(found.id, found.granted_ttl, requested_at + found.ttl, requested_at)
        return LeaseGrant(found.id, found.granted_ttl, found.header), renewal

    return opening


def _with_send_time[Result: (LeaseGrant, LeaseTimeToLive)](
    flow: Flow[Result], rpc: Rpc[Any, Any]
) -> Flow[tuple[Result, float]]:
    """Run a call about a lease, and also return the send time of the attempt that succeeded.

    If the deadline counted from the start of the call, a lease that is granted after an outage
    would be lost at once. The start is the fallback for a response that an interceptor provides.
    """
    started_at = clock_that_counts_sleep()
    attempts: list[tuple[Any, float]] = []

    def execute(step: Step) -> Flow[Any]:
        sent_at = clock_that_counts_sleep()
        response = yield step
        if isinstance(step, Send) and step.rpc is rpc:
            attempts.append((response, sent_at))
        return response

    result = yield from wrap_steps(flow, execute)
    for outcome, sent_at in attempts:
        response = outcome.outcome if isinstance(outcome, InFlight) else outcome
        if isinstance(response, rpc.reply) and result.id == response.ID:
            return result, sent_at
    return result, started_at


def renewed_ttl(renewal: Renewal) -> int:
    """Return the TTL in seconds after a single renewal, or raise the error that ended it."""
    if renewal.loss is LossReason.EXPIRED:
        raise lease_not_found(LEASE_LEASE_KEEP_ALIVE.path)
    if isinstance(renewal.cause, Unauthenticated | PermissionDenied):
        raise renewal.cause
    if renewal.loss is not None:
        raise LeaseLost(renewal.lease_id, renewal.loss.value) from renewal.cause
    assert renewal.renewed_ttl_seconds is not None
    return renewal.renewed_ttl_seconds
