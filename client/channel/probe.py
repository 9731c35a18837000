"""The requests that the client sends for its own use: probes, checks and leader lookups."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import replace
from typing import Any, Final

from grpc_health.v1.health_pb2 import HealthCheckRequest, HealthCheckResponse

from ...balancers.api import Health, Identity, LeaderFound
from ...protos import errors as table
from ...protos.errors import Code
from ...protos.etcdserverpb import RangeRequest, StatusRequest, StatusResponse, TxnRequest
from ...protos.rpc import Rpc
from ...protos.rpcs import KV_RANGE, KV_TXN, MAINTENANCE_STATUS
from ..error_handler.classification import GO_DEADLINE_TEXT
from ..runtime.flow import REQUIRE_LEADER, AttemptFailed, Flow, Metadata, Send
from .subchannel import Subchannel

HEALTH_CHECK: Final[Rpc[Any, Any]] = Rpc(
    "/grpc.health.v1.Health/Check", HealthCheckRequest, HealthCheckResponse
)

_UNREACHABLE_CODES: Final = frozenset({Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED, Code.CANCELLED})
"""Status codes that indicate no response, or a response from an unhealthy member."""

_PROBE_READ: Final = RangeRequest(key=b"\0", count_only=True)
"""A read of a key that does not exist."""


def check_health(
    subchannel: Subchannel,
    timeout_seconds: float,
    *,
    linearizable: bool = False,
    brief: bool = False,
    token: Metadata = (),
) -> Flow[Health]:
    """Probe a member with a health check, a Status request and optionally a linearizable read.

    The first request that gets no response ends the probe. Servers without the health service, and
    learners, which reject it, are judged by the other responses.

    Args:
        subchannel: The connection to the member.
        timeout_seconds: The timeout of each request.
        linearizable: Also send the read. A partitioned member reports for a while that it is
            serving and has a leader, and only a linearizable read exposes the partition.
        brief: Send only the linearizable read.
        token: The metadata for Status and the read. A rejection of the token or the user still
            counts as a response.
    """
    if brief:
        return (yield from _probe_with_read(subchannel, timeout_seconds, REQUIRE_LEADER + token))
    try:
        serving = yield from _is_serving(subchannel, timeout_seconds)
        status = yield from _status(subchannel, timeout_seconds, token)
    except AttemptFailed as failed:
        return Health(serving=False, reason=failed.text, answered=False)
    not_serving = "" if serving else "reports that it is not serving"
    if status is None:
        if not_serving:
            return Health(serving=False, reason=not_serving)
        found = yield from _probe_with_read(subchannel, timeout_seconds, REQUIRE_LEADER + token)
        return replace(found, serving=True, answered=True)
    has_leader = status.leader != 0
    reason = not_serving or "; ".join(status.errors)
    if linearizable and serving and has_leader and not status.isLearner:
        error = yield from _linearizable_read_error(subchannel, timeout_seconds, token)
        if error:
            has_leader, reason = False, f"no linearizable read: {error}"
    return Health(
        serving=serving,
        has_leader=has_leader,
        learner=status.isLearner,
        corrupt=_has_corrupt_alarm(status),
        raft_term=status.raftTerm,
        applied_index=status.raftAppliedIndex,
        reason=reason,
        leads=has_leader and status.leader == status.header.member_id,
    )


def _status(
    subchannel: Subchannel, timeout_seconds: float, token: Metadata
) -> Flow[StatusResponse | None]:
    """Return the member's status, or None if it rejects the request.

    Raises AttemptFailed if there is no response. With authentication enabled, etcd requires a known
    user for Status (since 3.4.43, 3.5.29, 3.6.10 and 3.7.0), and some releases require root.
    """
    try:
        reply: StatusResponse = yield Send(
            subchannel, MAINTENANCE_STATUS, StatusRequest(), timeout_seconds, token or None
        )
    except AttemptFailed as failed:
        if effective_code(failed) in _UNREACHABLE_CODES:
            raise
        return None
    return reply


_CORRUPT_MEMBER: Final = re.compile(r"\bmemberID:(\d+)\s+alarm:CORRUPT\b")


def _has_corrupt_alarm(status: StatusResponse) -> bool:
    """Return whether this member has a CORRUPT alarm. Every member reports all members' alarms."""
    own = str(status.header.member_id)
    return any(own in _CORRUPT_MEMBER.findall(error) for error in status.errors)


def _is_serving(subchannel: Subchannel, timeout_seconds: float) -> Flow[bool]:
    """Query grpc.health.v1. Raises AttemptFailed if there is no response."""
    try:
        reply: Any = yield Send(
            subchannel, HEALTH_CHECK, HealthCheckRequest(), timeout_seconds, None
        )
    except AttemptFailed as failed:
        if (
            failed.code in _UNREACHABLE_CODES
            and failed.text != table.NOT_SUPPORTED_FOR_LEARNER.text
        ):
            raise
        return True
    return bool(reply.status != HealthCheckResponse.NOT_SERVING)


def _linearizable_read_error(
    subchannel: Subchannel, timeout_seconds: float, token: Metadata
) -> Flow[str]:
    """Send a linearizable read and return the error message, or an empty string on success.

    A rejection counts as success, because etcd checks permissions after the quorum has responded.
    """
    try:
        yield Send(subchannel, KV_RANGE, _PROBE_READ, timeout_seconds, token or None)
    except AttemptFailed as failed:
        return (
            failed.text or failed.code.name if effective_code(failed) in _UNREACHABLE_CODES else ""
        )
    return ""


def _probe_with_read(
    subchannel: Subchannel, timeout_seconds: float, metadata: Metadata
) -> Flow[Health]:
    """Probe a member with one linearizable read."""
    try:
        yield Send(subchannel, KV_RANGE, _PROBE_READ, timeout_seconds, metadata or None)
    except AttemptFailed as failed:
        if failed.text == table.NOT_SUPPORTED_FOR_LEARNER.text:
            return Health(serving=True, learner=True)
        if failed.text == table.CORRUPT.text:
            return Health(serving=True, corrupt=True)
        if failed.text == table.NO_LEADER.text:
            return Health(serving=True, has_leader=False)
        if effective_code(failed) in _UNREACHABLE_CODES:
            answered = failed.text in table.BY_TEXT
            reason = f"no linearizable read: {failed.text or failed.code.name}"
            return Health(serving=answered, has_leader=False, reason=reason, answered=answered)
    return Health(serving=True)


def check_quorum(
    subchannel: Subchannel, timeout_seconds: float, require_leader: bool
) -> Flow[Health]:
    """Send a linearizable read, which outlasts an election unless it requires a leader.

    It carries no token. etcd checks permissions only after the quorum has responded, and it would
    log a warning for each check with an expired token.
    """
    metadata = REQUIRE_LEADER if require_leader else ()
    health = yield from _probe_with_read(subchannel, timeout_seconds, metadata)
    if health.reason.endswith(table.LEADER_CHANGED.text):  # etcd aborts the reads that waited
        health = yield from _probe_with_read(subchannel, timeout_seconds, metadata)
    return health


def find_leader(
    subchannel: Subchannel, timeout_seconds: float, token: Metadata
) -> Flow[LeaderFound]:
    """Ask a member which member leads."""
    try:
        status = yield from _status(subchannel, timeout_seconds, token)
    except AttemptFailed:
        return LeaderFound()
    return (
        LeaderFound(denied=True) if status is None else LeaderFound(status.leader, status.raftTerm)
    )


def identify(
    subchannel: Subchannel, timeout_seconds: float, token: Metadata, clock: Callable[[], float]
) -> Flow[Identity | str]:
    """Ask a new connection for its cluster ID. Return the identity, or why there is none.

    etcd serves an empty transaction locally and to anyone, even without a leader or a token, while
    most other RPCs require a user. A learner rejects it, and is asked for its Status instead.
    """
    started = clock()
    try:
        response = yield Send(subchannel, KV_TXN, TxnRequest(), timeout_seconds, None)
    except AttemptFailed as failed:
        is_learner = failed.text == table.NOT_SUPPORTED_FOR_LEARNER.text
        if failed.text not in table.BY_TEXT and effective_code(failed) in _UNREACHABLE_CODES:
            return failed.text or failed.code.name
    else:
        header = response.header
        return Identity(header.cluster_id, header.member_id, seconds=clock() - started)
    try:
        status = yield from _status(subchannel, timeout_seconds, token)
    except AttemptFailed as failed:
        if failed.text not in table.BY_TEXT:
            return failed.text or failed.code.name
        status = None
    if status is None:  # a server that is not etcd is left to fail the calls with its own error
        return (
            "a learner that does not report its cluster ID"
            if is_learner
            else Identity(seconds=clock() - started)
        )
    header = status.header
    return Identity(header.cluster_id, header.member_id, is_learner, clock() - started)


def effective_code(failed: AttemptFailed) -> Code:
    """Return a failure's canonical status code. etcd sends some errors with a different one."""
    if failed.text == GO_DEADLINE_TEXT:
        return Code.DEADLINE_EXCEEDED
    row = table.BY_TEXT.get(failed.text)
    return failed.code if row is None else row.code
