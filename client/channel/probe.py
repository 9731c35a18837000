"""The requests that the client sends for its own use: probes, checks and leader lookups.

A learner rejects all of them except Status, and each rejection counts toward etcd's alert on failed
requests. A known learner therefore gets only Status, which also reveals its promotion.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from typing import Any, Final

from grpc_health.v1.health_pb2 import HealthCheckRequest, HealthCheckResponse

from ...balancers.api import Health, Identity, LeaderFound
from ...protos import errors as table
from ...protos.etcdserverpb import MemberListRequest, StatusResponse, TxnRequest
from ...protos.rpc import Rpc
from ...protos.rpcs import CLUSTER_MEMBER_LIST, KV_TXN
from ..error_handler.classification import TOKEN_REJECTIONS
from ..errors import CallError
from ..runtime.flow import REQUIRE_LEADER, AttemptFailed, Flow, Metadata, Send, with_metadata
from .connection import EarlyCall, EarlyRequest
from .credentials import Token
from .member_list import MemberList
from .query_auth import QueryAuth
from .quorum_read import (
    UNREACHABLE_CODES,
    is_from_learner,
    is_status_denied,
    is_unanswered,
    read_quorum,
    read_status,
)
from .subchannel import Subchannel
from .token_check import RESPONSE_SECONDS, ROUND_TRIPS

HEALTH_CHECK: Final[Rpc[Any, Any]] = Rpc(
    "/grpc.health.v1.Health/Check", HealthCheckRequest, HealthCheckResponse
)

_NOT_SERVING: Final = "reports that it is not serving"
_CORRUPT_MEMBER: Final = re.compile(r"\bmemberID:(\d+)\s+alarm:CORRUPT\b")


def check_health(
    subchannel: Subchannel,
    timeout_seconds: float,
    auth: QueryAuth,
    *,
    linearizable: bool = False,
    brief: bool = False,
) -> Flow[Health]:
    """Probe a member with a health check, a Status request and optionally a linearizable read.

    The first request that gets no response ends the probe. Servers without the health service are
    judged by the other responses.

    Args:
        subchannel: The connection to the member.
        timeout_seconds: The timeout of each request.
        auth: The source of the token. A rejected token or user still counts as a response.
        linearizable: Also send the read. A partitioned member reports for a while that it is
            serving and has a leader, and only a linearizable read exposes the partition.
        brief: Send only the linearizable read.
    """
    yield from auth.await_login()
    if brief:
        return (yield from _probe_with_read(subchannel, timeout_seconds, auth, REQUIRE_LEADER))
    try:
        is_learner = subchannel.tally.is_learner
        serving = is_learner or (yield from _is_serving(subchannel, timeout_seconds))
        status = yield from read_status(subchannel, timeout_seconds, auth)
    except AttemptFailed as failed:
        return Health(serving=False, reason=failed.text, answered=False)
    if not serving:
        health = Health(serving=False) if status is None else _health_of(status)
        return replace(health, serving=False, reason=_NOT_SERVING)
    if status is None:
        found = yield from _probe_with_read(subchannel, timeout_seconds, auth, REQUIRE_LEADER)
        return replace(found, serving=True, answered=True)
    health = _health_of(status)
    if linearizable and health.has_leader and not health.learner:
        found = yield from _probe_with_read(subchannel, timeout_seconds, auth, ())
        if not found.has_leader:
            return replace(health, has_leader=False, leads=False, reason=found.reason)
    return health


def _health_of(status: StatusResponse) -> Health:
    own = status.header.member_id
    return Health(
        serving=True,
        has_leader=status.leader != 0,
        learner=status.isLearner,
        # Every member reports the alarms of all members
        corrupt=any(str(own) in _CORRUPT_MEMBER.findall(error) for error in status.errors),
        raft_term=status.raftTerm,
        applied_index=status.raftAppliedIndex,
        reason="; ".join(status.errors),
        leads=0 != status.leader == own,
    )


def _is_serving(subchannel: Subchannel, timeout_seconds: float) -> Flow[bool]:
    """Query grpc.health.v1. Raises AttemptFailed if there is no response."""
    try:
        reply: Any = yield Send(
            subchannel, HEALTH_CHECK, HealthCheckRequest(), timeout_seconds, None
        )
    except AttemptFailed as failed:
        if failed.code in UNREACHABLE_CODES and not is_from_learner(failed):
            raise
        return True
    return bool(reply.status != HealthCheckResponse.NOT_SERVING)


def _probe_with_read(
    subchannel: Subchannel, timeout_seconds: float, auth: QueryAuth, metadata: Metadata
) -> Flow[Health]:
    """Probe a member with one linearizable read, or a known learner with Status."""
    tally = subchannel.tally
    try:
        if tally.is_learner:
            status = yield from read_status(subchannel, timeout_seconds, auth)
            if status is not None and status.isLearner:
                return Health(serving=True, learner=True)
        yield from read_quorum(subchannel, timeout_seconds, auth, metadata)
    except AttemptFailed as failed:
        if is_from_learner(failed):
            tally.is_learner = True
            auth.renew_if_rejected(subchannel)
            return Health(serving=True, learner=True)
        if failed.text == table.CORRUPT.text:
            return Health(serving=True, corrupt=True)
        if failed.text == table.NO_LEADER.text:
            return Health(serving=True, has_leader=False)
        answered = failed.text in table.BY_TEXT
        reason = f"no linearizable read: {failed.text or failed.code.name}"
        return Health(serving=answered, has_leader=False, reason=reason, answered=answered)
    tally.is_learner = False
    return Health(serving=True)


def check_quorum(
    subchannel: Subchannel, timeout_seconds: float, auth: QueryAuth, require_leader: bool
) -> Flow[Health]:
    """Send a linearizable read, which outlasts an election unless it requires a leader.

    It never waits for a login, because the balancer may be holding that login until this check.
    """
    metadata = REQUIRE_LEADER if require_leader else ()
    health = yield from _probe_with_read(subchannel, timeout_seconds, auth, metadata)
    if health.reason.endswith(table.LEADER_CHANGED.text):  # etcd aborts the reads that waited
        health = yield from _probe_with_read(subchannel, timeout_seconds, auth, metadata)
    return health


def find_leader(
    subchannel: Subchannel, timeout_seconds: float, auth: QueryAuth
) -> Flow[LeaderFound]:
    """Ask a member which member leads. Only the user's lack of permission counts as denied."""
    yield from auth.await_login()
    if auth.lacks_token(subchannel):
        return LeaderFound()
    try:
        status = yield from read_status(subchannel, timeout_seconds, auth)
    except AttemptFailed:
        return LeaderFound()
    if status is not None:
        return LeaderFound(status.leader, status.raftTerm)
    return LeaderFound(denied=is_status_denied(subchannel, auth.token_for(subchannel)))


def find_version(
    subchannel: Subchannel, timeout_seconds: float, auth: QueryAuth
) -> Flow[str | None]:
    """Return a member's etcd version, "" if it is withheld, or None if there is no response."""
    try:
        status = yield from read_status(subchannel, timeout_seconds, auth)
    except AttemptFailed:
        return None
    return "" if status is None else status.version


def early_check(subchannel: Subchannel, metadata: Metadata) -> EarlyRequest | None:
    """Return the empty transaction of :func:`identify` as an early request, if that is safe.

    A proxy may reject early requests, as nginx does with a small ``http2_body_preread_size``. An
    endpoint therefore gets none after a failed attempt.
    """
    if subchannel.tally.is_learner or subchannel.attempts.has_ever_failed:
        return None
    return EarlyRequest(KV_TXN, TxnRequest().SerializeToString(), metadata)


def identify(
    subchannel: Subchannel,
    timeout_seconds: float,
    auth: QueryAuth,
    clock: Callable[[], float],
    early_call: EarlyCall | None = None,
) -> Flow[Identity | str]:
    """Ask a connection for its cluster ID. Return the identity, or why there is none.

    etcd serves an empty transaction locally and to anyone, even without a leader or a token, while
    most other RPCs require a user. A learner rejects it, and is asked for its Status instead.
    ``early_call`` is that transaction, if it has been sent already.
    """
    tally = subchannel.tally
    if tally.is_learner:
        yield from auth.await_login()
    started = early_call.sent_at if early_call else clock()
    stub = early_call or subchannel
    for uses_status in (tally.is_learner, not tally.is_learner):
        try:
            if uses_status:
                response = yield from read_status(subchannel, timeout_seconds, auth)
            else:
                response = yield Send(stub, KV_TXN, TxnRequest(), timeout_seconds, None)
                tally.is_learner = False
        except AttemptFailed as failed:
            if is_unanswered(failed):
                return failed.text or failed.code.name
            tally.is_learner |= is_from_learner(failed)
            if failed.text not in TOKEN_REJECTIONS:
                continue
            round_trip = clock() - started
            response = yield from _respond_to_user(subchannel, timeout_seconds, round_trip, auth)
        if response is not None:
            ids = response.header.cluster_id, response.header.member_id
            return Identity(*ids, tally.is_learner, clock() - started)
    if tally.is_learner:
        auth.renew_if_rejected(subchannel)
        return "a learner that does not report its cluster ID"
    return Identity(seconds=clock() - started)  # not etcd, so calls fail with the server's error


def _respond_to_user(
    subchannel: Subchannel, seconds: float, round_trip: float, auth: QueryAuth
) -> Flow[Any]:
    """Return a response with a header, or None, from a member that rejects anonymous requests.

    It has taken a gateway's ``authorization`` header for a token. The client cannot log in through
    connections that have not been identified yet, so it may have to log in on this one. That
    includes a token that hangs after a restore (token_check.py).
    """
    if token := auth.token_for(subchannel):
        patience = min(seconds, max(RESPONSE_SECONDS, ROUND_TRIPS * round_trip))
        with suppress(AttemptFailed):
            return (yield Send(subchannel, KV_TXN, TxnRequest(), patience, token.metadata))
    with suppress(AttemptFailed, CallError):
        return (yield from auth.log_in_on(subchannel, seconds))
    return None


def list_members(subchannel: Subchannel, timeout_seconds: float) -> Flow[MemberList | str]:
    """Ask a member for its own member list. Return the list, or why there was no response.

    The request carries no token. A wiped member has authentication disabled and is no learner, so a
    rejection rules one out.
    """
    if subchannel.tally.is_learner:
        return MemberList()
    try:
        request = MemberListRequest()
        listed = yield Send(subchannel, CLUSTER_MEMBER_LIST, request, timeout_seconds, None)
        if not listed.header.cluster_id:  # etcd's gRPC proxy lists only itself
            return MemberList()
        urls = tuple(tuple(each.clientURLs) for each in listed.members)
        if len(urls) != 1:
            return MemberList(urls)
        response = yield Send(subchannel, KV_TXN, TxnRequest(), timeout_seconds, None)
    except AttemptFailed as failed:
        return (failed.text or failed.code.name) if is_unanswered(failed) else MemberList()
    return MemberList(urls, is_blank=response.header.revision <= 1)


def list_members_as_user(
    subchannel: Subchannel, timeout_seconds: float, auth: QueryAuth
) -> Flow[MemberList | str]:
    """Like :func:`list_members`, but log in with the password if the member hides its list."""
    members = yield from list_members(subchannel, timeout_seconds)
    if members != MemberList():
        return members
    if subchannel.access.login is None:
        with suppress(AttemptFailed, CallError):
            yield from auth.log_in_on(subchannel, timeout_seconds)
    if (login := subchannel.access.login) is None:
        return members
    response, ended_at = login
    token = Token.of(response.token, ended_at)
    return (yield from with_metadata(list_members(subchannel, timeout_seconds), token.metadata))
