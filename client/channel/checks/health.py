"""The checks that a balancer or the monitor asks for: probes, quorum checks and leader lookups."""

import re
from dataclasses import replace
from typing import Any, Final, TypeAlias

from grpc_health.v1.health_pb2 import HealthCheckRequest, HealthCheckResponse

from ....balancers.api import (
    FindLeader,
    Health,
    LeaderFound,
    Probe,
    Probed,
)
from ....protos import errors as table
from ....protos.etcdserverpb import StatusResponse
from ....protos.rpc import Rpc
from ...error_handler.classification import UNREACHABLE_CODES
from ...runtime.flow import REQUIRE_LEADER, AttemptFailed, Flow, Metadata
from .requests import Requests, is_from_learner

HEALTH_CHECK: Final[Rpc[Any, Any]] = Rpc(
    "/grpc.health.v1.Health/Check", HealthCheckRequest, HealthCheckResponse
)

_NOT_SERVING: Final = "reports that it is not serving"
_CORRUPT_MEMBER: Final = re.compile(r"\bmemberID:(\d+)\s+alarm:CORRUPT\b")


Action: TypeAlias = Probe | FindLeader
Result: TypeAlias = Probed | LeaderFound


def execute(action: Action, requests: Requests) -> Flow[Result]:
    """Execute a balancer's action, and return the event that reports its result."""
    if isinstance(action, FindLeader):
        return (yield from find_leader(requests))
    health = yield from check_health(requests, linearizable=action.linearizable, brief=action.brief)
    return Probed(action.endpoint, health)


def failure_of(action: Action, reason: str) -> Result:
    """Return the event for an action that could not start."""
    if isinstance(action, FindLeader):
        return LeaderFound()
    return Probed(action.endpoint, unanswered(reason))


def unanswered(reason: str) -> Health:
    """Return the result of a check that got no response."""
    return Health(serving=False, reason=reason, answered=False)


def check_health(requests: Requests, *, linearizable: bool, brief: bool) -> Flow[Health]:
    """Execute a :class:`.Probe`: a health check, Status, and optionally a linearizable read.

    The first request that gets no response ends the probe. A rejected token or user counts as a
    response. Servers without the health service are judged by the other responses.
    """
    yield from requests.await_token()
    if brief:
        return (yield from _probe_with_read(requests, REQUIRE_LEADER))
    try:
        is_learner = requests.subchannel.info.is_learner
        serving = is_learner or (yield from _is_serving(requests))
        status = yield from requests.status()
    except AttemptFailed as failed:
        return unanswered(failed.text)
    if not serving:
        health = Health(serving=False) if status is None else _health_of(status)
        return replace(health, serving=False, reason=_NOT_SERVING)
    if status is None:
        found = yield from _probe_with_read(requests, REQUIRE_LEADER)
        return replace(found, serving=True, answered=True)
    health = _health_of(status)
    if linearizable and health.has_leader and not health.learner:
        found = yield from _probe_with_read(requests, ())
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
        leads=status.leader != 0 and status.leader == own,
    )


def _is_serving(requests: Requests) -> Flow[bool]:
    """Query grpc.health.v1. Raises AttemptFailed if there is no response."""
    try:
        reply: Any = yield requests.send(HEALTH_CHECK)
    except AttemptFailed as failed:
        if failed.code in UNREACHABLE_CODES and not is_from_learner(failed):
            raise
        return True
    return bool(reply.status != HealthCheckResponse.NOT_SERVING)


def _probe_with_read(requests: Requests, metadata: Metadata) -> Flow[Health]:
    """Probe a member with one linearizable read, or a known learner with Status."""
    try:
        if requests.subchannel.info.is_learner:
            status = yield from requests.status()
            if status is not None and status.isLearner:
                return Health(serving=True, learner=True)
        yield from requests.read_quorum(metadata)
    except AttemptFailed as failed:
        if is_from_learner(failed):
            requests.learn(is_learner=True)
            requests.renew_token()
            return Health(serving=True, learner=True)
        if failed.text == table.CORRUPT.text:
            return Health(serving=True, corrupt=True)
        if failed.text == table.NO_LEADER.text:
            return Health(serving=True, has_leader=False)
        answered = failed.text in table.BY_TEXT
        reason = f"no linearizable read: {failed.text or failed.code.name}"
        return Health(serving=answered, has_leader=False, reason=reason, answered=answered)
    requests.learn(is_learner=False)
    return Health(serving=True)


def check_quorum(requests: Requests) -> Flow[Health]:
    """Send a linearizable read, which outlasts an election.

    It never waits for a login, because the monitor may be holding that login until this check.
    """
    health = yield from _probe_with_read(requests, ())
    if health.reason.endswith(table.LEADER_CHANGED.text):  # etcd aborts the reads that waited
        health = yield from _probe_with_read(requests, ())
    return health


def find_leader(requests: Requests) -> Flow[LeaderFound]:
    """Ask a member which member leads. Only the user's lack of permission counts as denied."""
    yield from requests.await_token()
    if requests.login and requests.token() is None:
        return LeaderFound()
    try:
        status = yield from requests.status()
    except AttemptFailed:
        return LeaderFound()
    if status is not None:
        return LeaderFound(status.leader, status.raftTerm)
    return LeaderFound(denied=requests.is_status_denied())


def find_version(requests: Requests) -> Flow[str | None]:
    """Return a member's etcd version, "" if it is withheld, or None if there is no response."""
    try:
        status = yield from requests.status()
    except AttemptFailed:
        return None
    return "" if status is None else status.version
