"""Maintenance of members: status, hashes, defragmentation, alarms, moving the leader, downgrades.

Most of these calls are for one member, given as ``endpoint``, which is one of the client's
endpoints. Such a call is sent there and nowhere else, whatever the balancer says, and only once.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum
from typing import Any, TypeVar

from google.protobuf.message import Message

from ...balancers.api import Consistency
from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ...protos.rpc import Rpc
from ..arguments import is_text, set_numbers
from ..error_handler.decision import Idempotency
from ..errors import CallError, InvalidArgument
from ..interceptors.caller import Caller
from ..results import Header
from ..runtime.flow import Flow
from .members import MemberLike, id_of

Reply = TypeVar("Reply", bound=Message)


@dataclass(frozen=True, slots=True)
class DowngradeInfo:
    """Whether the cluster is being downgraded."""

    enabled: bool = False
    """False before etcd 3.6, too, which cannot be."""
    target_version: str = ""
    """E.g. ``3.6.0``; empty unless it is."""


@dataclass(frozen=True, slots=True)
class Status:
    """A member's status."""

    header: Header
    version: str
    db_size_bytes: int
    """The size of the store on disk."""
    db_size_in_use_bytes: int
    """The size that it would have after defragmentation."""
    db_size_quota_bytes: int
    """The size at which writes are refused; 0 before etcd 3.6."""
    leader: int
    """The id of the leader that the member follows; 0: none."""
    raft_term: int
    raft_index: int
    raft_applied_index: int
    learner: bool
    errors: tuple[str, ...]
    """Its problems, such as alarms."""
    storage_version: str
    """E.g. ``3.6.0``; empty before etcd 3.6."""
    downgrade: DowngradeInfo = DowngradeInfo()

    @classmethod
    def of(cls, status: pb.StatusResponse) -> Status:
        downgrade = status.downgradeInfo
        return cls(
            header=Header.of(status.header),
            version=status.version,
            db_size_bytes=status.dbSize,
            db_size_in_use_bytes=status.dbSizeInUse,
            db_size_quota_bytes=status.dbSizeQuota,
            leader=status.leader,
            raft_term=status.raftTerm,
            raft_index=status.raftIndex,
            raft_applied_index=status.raftAppliedIndex,
            learner=status.isLearner,
            errors=tuple(status.errors),
            storage_version=status.storageVersion,
            downgrade=DowngradeInfo(downgrade.enabled, downgrade.targetVersion),
        )


@dataclass(frozen=True, slots=True)
class Hash:
    """The hash of a member's whole store, to compare it with itself."""

    header: Header
    hash: int


@dataclass(frozen=True, slots=True)
class HashKV:
    """The hash of the keys up to a revision, which is the same on all healthy members."""

    header: Header
    hash: int
    compact_revision: int
    """The revision up to which the member's history is compacted."""
    hash_revision: int
    """The revision that was hashed; 0 before etcd 3.6."""


class AlarmType(Enum):
    """What an alarm is about."""

    NOSPACE = pb.NOSPACE
    """The store has reached its quota, and refuses writes."""
    CORRUPT = pb.CORRUPT
    """The member's store differs from that of the others."""


@dataclass(frozen=True, slots=True)
class Alarm:
    """An alarm that is raised."""

    member_id: int
    type: AlarmType


def status(
    call: Caller, endpoint: str | None = None, *, timeout: float | None = None
) -> Flow[Status]:
    """Read a member's status.

    ``endpoint``: the member, as one of the client's endpoints; None: the balancer picks one.
    ``timeout``: seconds for the whole call; None: the client's ``timeout``.
    """
    reply = yield from _ask(call, endpoint, rpcs.MAINTENANCE_STATUS, pb.StatusRequest(), timeout)
    return Status.of(reply)


def hash_(call: Caller, endpoint: str | None = None, *, timeout: float | None = None) -> Flow[Hash]:
    """Hash a member's whole store, including its history.

    ``endpoint``: the member, as one of the client's endpoints; None: the balancer picks one.
    ``timeout``: seconds for the whole call; None: the client's ``timeout``.
    """
    reply = yield from _ask(call, endpoint, rpcs.MAINTENANCE_HASH, pb.HashRequest(), timeout)
    return Hash(Header.of(reply.header), reply.hash)


def hash_kv(
    call: Caller,
    endpoint: str | None = None,
    *,
    revision: int = 0,
    timeout: float | None = None,
) -> Flow[HashKV]:
    """Hash a member's keys up to a revision, to compare it with other members.

    ``endpoint``: the member, as one of the client's endpoints; None: the balancer picks one.
    ``revision``: 0 is the latest. ``timeout``: seconds for the whole call; None: the client's
    ``timeout``. Raises Compacted, FutureRevision.
    """
    request = pb.HashKVRequest()
    set_numbers(request, revision=revision)
    reply = yield from _ask(call, endpoint, rpcs.MAINTENANCE_HASH_KV, request, timeout)
    header = Header.of(reply.header)
    return HashKV(header, reply.hash, reply.compact_revision, reply.hash_revision)


def defragment(call: Caller, endpoint: str, *, timeout: float = 60.0) -> Flow[None]:
    """Defragment a member's store, which frees the disk space of compacted history.

    The member answers no other call meanwhile, so do one member at a time. ``endpoint``: the
    member, as one of the client's endpoints. ``timeout``: seconds for the whole call.
    """
    yield from call.at(endpoint, rpcs.MAINTENANCE_DEFRAGMENT, pb.DefragmentRequest(), timeout)


def alarms(call: Caller, *, timeout: float | None = None) -> Flow[tuple[Alarm, ...]]:
    """List the active alarms.

    ``timeout``: seconds for the whole call; None: the client's ``timeout``.
    """
    request = pb.AlarmRequest(action=pb.AlarmRequest.GET)
    reply = yield from call(rpcs.MAINTENANCE_ALARM, request, timeout)
    return _alarms_of(reply)


def disarm(
    call: Caller, alarm: Alarm | None = None, *, timeout: float | None = None
) -> Flow[tuple[Alarm, ...]]:
    """Disarm an alarm, or all active ones (None); return the alarms that were disarmed.

    ``timeout``: seconds for all of it; None: the client's ``timeout``.
    """
    if alarm is not None and not isinstance(alarm, Alarm):
        raise InvalidArgument(f"alarm: one as returned by alarms() is needed, not {alarm!r}")
    deadline = call.deadline(timeout)
    chosen = (yield from alarms(call, timeout=call.left(deadline))) if alarm is None else (alarm,)
    disarmed: tuple[Alarm, ...] = ()
    for one in chosen:
        request = pb.AlarmRequest(
            action=pb.AlarmRequest.DEACTIVATE,
            memberID=one.member_id,
            alarm=AlarmType(one.type).value,
        )
        reply = yield from call(rpcs.MAINTENANCE_ALARM, request, call.left(deadline))
        disarmed += _alarms_of(reply)
    # After an attempt whose answer was lost, the next one may find nothing left to disarm
    return disarmed if alarm else chosen


def move_leader(
    call: Caller, target: MemberLike, *, endpoint: str | None = None, timeout: float | None = None
) -> Flow[None]:
    """Move the leadership to another voting member, and return when that member leads.

    ``target``: the member or its id. ``endpoint``: the leader's, the only one that can do this;
    None: it is searched for among the client's endpoints. ``timeout``: seconds for all of it; None:
    the client's ``timeout``.

    Raises Refused when the target is a learner or not in the cluster, or when the leader is not
    among the client's endpoints; OutcomeUnknown when the target did not take over in time.
    """
    request = pb.MoveLeaderRequest(targetID=id_of(target, "target"))
    deadline = call.deadline(timeout)
    if endpoint is None:
        endpoint = yield from _leader_endpoint(call, deadline)
    yield from call.at(endpoint, rpcs.MAINTENANCE_MOVE_LEADER, request, call.left(deadline))


def validate_downgrade(call: Caller, version: str, *, timeout: float | None = None) -> Flow[str]:
    """Check whether the cluster can be downgraded to a version; return its own, e.g. ``3.7``.

    ``version``: the minor version before, e.g. ``3.6``. ``timeout``: seconds for the whole call;
    None: the client's ``timeout``. Raises Refused when it cannot; nothing changes.
    """
    return (yield from _downgrade(call, pb.DowngradeRequest.VALIDATE, _version(version), timeout))


def enable_downgrade(call: Caller, version: str, *, timeout: float | None = None) -> Flow[str]:
    """Begin a downgrade, and return the cluster's present version.

    Then replace the members' programs one after the other. ``status`` says as long as it goes on,
    ``downgrade.enabled``. ``version`` and ``timeout``: see :func:`validate_downgrade`. Raises
    Refused, also while another downgrade goes on.
    """
    return (yield from _downgrade(call, pb.DowngradeRequest.ENABLE, _version(version), timeout))


def cancel_downgrade(call: Caller, *, timeout: float | None = None) -> Flow[str]:
    """End a downgrade before all members have the earlier version; return the cluster's version.

    ``timeout``: seconds for the whole call; None: the client's ``timeout``.
    """
    return (yield from _downgrade(call, pb.DowngradeRequest.CANCEL, "", timeout))


def _downgrade(
    call: Caller,
    action: pb.DowngradeRequest.DowngradeAction,
    version: str,
    timeout: float | None,
) -> Flow[str]:
    request = pb.DowngradeRequest(action=action, version=version)
    kind = Idempotency.IDEMPOTENT if action == pb.DowngradeRequest.VALIDATE else None
    reply = yield from call(rpcs.MAINTENANCE_DOWNGRADE, request, timeout, kind=kind)
    return reply.version


def _version(value: str) -> str:
    if not is_text(value) or not value:
        raise InvalidArgument(f"version: a text such as '3.6' is needed, not {value!r}")
    return value


def _leader_endpoint(call: Caller, deadline: float) -> Flow[str]:
    """Return the leader's endpoint; if none is found, the last one, which will refuse.

    Each endpoint gets an equal share of the remaining time, so that one that hangs leaves enough
    for the next.
    """
    endpoints = list(call.channel.view())
    for asked, endpoint in enumerate(endpoints[:-1]):
        share = call.left(deadline) / (len(endpoints) - asked)
        try:
            found = yield from status(call, endpoint, timeout=share)
        except CallError:
            continue
        if found.leader == found.header.member_id:
            return endpoint
    return endpoints[-1]


def _alarms_of(reply: pb.AlarmResponse) -> tuple[Alarm, ...]:
    return tuple(Alarm(raised.memberID, AlarmType(raised.alarm)) for raised in reply.alarms)


def _ask(
    call: Caller,
    endpoint: str | None,
    rpc: Rpc[Any, Reply],
    request: Message,
    timeout: float | None,
) -> Flow[Reply]:
    if endpoint is None:
        return call(rpc, request, timeout, need=Consistency.ANY_MEMBER)
    return call.at(endpoint, rpc, request, timeout)
