"""Unary operations of the Maintenance API, and their results.

A request for a specific ``endpoint`` goes through ``call.at``, which bypasses the balancer and the
retry policy.
"""

from dataclasses import dataclass
from enum import Enum
from typing import Any, Final

from google.protobuf.message import Message

from ...balancers.api import Consistency
from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ...protos.errors import NOT_LEADER
from ...protos.rpc import Rpc
from ..arguments import Duration, is_text, set_numbers
from ..channel.targets import member_urls
from ..error_handler.decision import Idempotency
from ..errors import CallError, InvalidArgument, Refused
from ..interceptors.caller import Caller
from ..results import Header
from ..runtime.flow import Flow
from .members import MemberLike, id_of
from .stepping_down import step_down

MAX_LEADER_TRIES: Final = 40
"""Behind a proxy or a load balancer, only chance leads to the leader. A random choice among five
members misses it this often in 1 of 7,500 cases."""


@dataclass(frozen=True, slots=True)
class DowngradeInfo:
    """The state of a cluster downgrade."""

    enabled: bool = False
    """Whether a downgrade is in progress. Always False before etcd 3.6."""
    target_version: str = ""
    """The target version, such as ``3.6.0``, or empty if no downgrade is in progress."""


@dataclass(frozen=True, slots=True)
class Status:
    """A member's status."""

    header: Header
    version: str
    """The member's server version."""
    db_size_bytes: int
    """The size of the store on disk."""
    db_size_in_use_bytes: int
    """The size that the store would have after defragmentation."""
    db_size_quota_bytes: int
    """The size at which the member rejects writes. Always 0 before etcd 3.6."""
    leader: int
    """The ID of the leader that the member follows, or 0 if it has none."""
    raft_term: int
    """The member's current Raft term."""
    raft_index: int
    """The member's Raft commit index."""
    raft_applied_index: int
    """The index of the last Raft entry that the member applied."""
    learner: bool
    """Whether the member is a learner."""
    errors: tuple[str, ...]
    """The problems that the member reports, such as active alarms."""
    storage_version: str
    """The storage version, such as ``3.6.0``. Empty before etcd 3.6."""
    downgrade: DowngradeInfo = DowngradeInfo()
    """The state of a cluster downgrade."""

    @classmethod
    def of(cls, status: pb.StatusResponse) -> Status:
        """Convert a protobuf message.

        :meta private:
        """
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
    """The hash of a member's entire store. Compare it only with hashes from the same member."""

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
    """The revision that was hashed. Always 0 before etcd 3.6."""


class AlarmType(Enum):
    """The type of an alarm."""

    NOSPACE = pb.NOSPACE
    """The store has reached its quota and rejects writes."""
    CORRUPT = pb.CORRUPT
    """The member's store differs from the other members' stores."""


@dataclass(frozen=True, slots=True)
class Alarm:
    """An active alarm."""

    member_id: int
    """The ID of the affected member."""
    type: AlarmType


def status(
    caller: Caller, endpoint: str | None = None, *, timeout: Duration | None = None
) -> Flow[Status]:
    """Read a member's status."""
    response = yield from _send_to(
        caller, endpoint, rpcs.MAINTENANCE_STATUS, pb.StatusRequest(), timeout
    )
    return Status.of(response)


def hash_(
    caller: Caller, endpoint: str | None = None, *, timeout: Duration | None = None
) -> Flow[Hash]:
    """Hash a member's entire store."""
    response = yield from _send_to(
        caller, endpoint, rpcs.MAINTENANCE_HASH, pb.HashRequest(), timeout
    )
    return Hash(Header.of(response.header), response.hash)


def hash_kv(
    caller: Caller,
    endpoint: str | None = None,
    *,
    revision: int = 0,
    timeout: Duration | None = None,
) -> Flow[HashKV]:
    """Hash a member's keys up to a revision."""
    request = pb.HashKVRequest()
    set_numbers(request, revision=revision)
    response = yield from _send_to(caller, endpoint, rpcs.MAINTENANCE_HASH_KV, request, timeout)
    header = Header.of(response.header)
    return HashKV(header, response.hash, response.compact_revision, response.hash_revision)


def defragment(caller: Caller, endpoint: str, *, timeout: Duration = 60.0) -> Flow[None]:
    """Defragment a member's store, once that member is not the leader."""
    deadline = caller.deadline(timeout)
    yield from step_down(caller, endpoint, deadline)
    request = pb.DefragmentRequest()
    yield from caller.at(endpoint, rpcs.MAINTENANCE_DEFRAGMENT, request, caller.left(deadline))


def alarms(caller: Caller, *, timeout: Duration | None = None) -> Flow[tuple[Alarm, ...]]:
    """List the active alarms."""
    request = pb.AlarmRequest(action=pb.AlarmRequest.GET)
    response = yield from caller.invoke(rpcs.MAINTENANCE_ALARM, request, timeout)
    return _alarms_of(response)


def disarm(
    caller: Caller, alarm: Alarm | None = None, *, timeout: Duration | None = None
) -> Flow[tuple[Alarm, ...]]:
    """Disarm one alarm or all alarms, and return them."""
    if alarm is not None and not isinstance(alarm, Alarm):
        raise InvalidArgument(f"alarm must be an Alarm from alarms(); got {alarm!r}")
    deadline = caller.deadline(timeout)
    chosen = (
        (yield from alarms(caller, timeout=caller.left(deadline))) if alarm is None else (alarm,)
    )
    disarmed: tuple[Alarm, ...] = ()
    for active in chosen:
        request = pb.AlarmRequest(
            action=pb.AlarmRequest.DEACTIVATE,
            memberID=active.member_id,
            alarm=AlarmType(active.type).value,
        )
        response = yield from caller.invoke(rpcs.MAINTENANCE_ALARM, request, caller.left(deadline))
        disarmed += _alarms_of(response)
    # If a response was lost, the retry may find nothing to disarm, so report what was active.
    return disarmed if alarm else chosen


def move_leader(
    caller: Caller,
    target: MemberLike,
    *,
    endpoint: str | None = None,
    timeout: Duration | None = None,
) -> Flow[None]:
    """Transfer leadership to another voting member."""
    request = pb.MoveLeaderRequest(targetID=id_of(target, "target"))
    deadline = caller.deadline(timeout)
    tries = 1
    if endpoint is None:
        endpoint, tries = (yield from _leader_endpoint(caller, deadline)), MAX_LEADER_TRIES
    for number in range(1, tries + 1):
        try:
            left, rpc = caller.left(deadline), rpcs.MAINTENANCE_MOVE_LEADER
            yield from caller.at(endpoint, rpc, request, left, is_fresh=number > 1)
            return
        except Refused as refused:
            is_last = number == tries or caller.now() + refused.elapsed_seconds * 3 >= deadline
            if refused.text != NOT_LEADER.text or is_last:
                raise


def validate_downgrade(
    caller: Caller, version: str, *, timeout: Duration | None = None
) -> Flow[str]:
    """Validate a downgrade, and return the cluster version."""
    return (
        yield from _downgrade(
            caller, pb.DowngradeRequest.VALIDATE, _check_version(version), timeout
        )
    )


def enable_downgrade(caller: Caller, version: str, *, timeout: Duration | None = None) -> Flow[str]:
    """Start a downgrade, and return the cluster version."""
    return (
        yield from _downgrade(caller, pb.DowngradeRequest.ENABLE, _check_version(version), timeout)
    )


def cancel_downgrade(caller: Caller, *, timeout: Duration | None = None) -> Flow[str]:
    """Cancel a downgrade, and return the cluster version."""
    return (yield from _downgrade(caller, pb.DowngradeRequest.CANCEL, "", timeout))


def _downgrade(
    caller: Caller,
    action: pb.DowngradeRequest.DowngradeAction,
    version: str,
    timeout: Duration | None,
) -> Flow[str]:
    request = pb.DowngradeRequest(action=action, version=version)
    kind = Idempotency.IDEMPOTENT if action == pb.DowngradeRequest.VALIDATE else None
    response = yield from caller.invoke(rpcs.MAINTENANCE_DOWNGRADE, request, timeout, kind=kind)
    return response.version


def _check_version(value: str) -> str:
    if not is_text(value) or not value:
        raise InvalidArgument(f"version must be a string such as '3.6'; got {value!r}")
    return value


def _leader_endpoint(caller: Caller, deadline: float) -> Flow[str]:
    """Find the leader's endpoint, or else one that responds, which may be a proxy.

    Each endpoint gets an equal share of the remaining time, so an unresponsive member cannot use up
    the whole timeout.
    """
    endpoints = yield from member_urls(caller.channel, caller.now() + caller.left(deadline) / 2)
    fallback = endpoints[-1]
    for index, endpoint in enumerate(endpoints):
        if endpoint == fallback:  # no other one has responded
            break
        share = caller.left(deadline) / (len(endpoints) + 1 - index)
        try:
            found = yield from status(caller, endpoint, timeout=share)
        except CallError:
            continue
        if found.leader == found.header.member_id:
            return endpoint
        fallback = endpoint
    return fallback


def _alarms_of(response: pb.AlarmResponse) -> tuple[Alarm, ...]:
    return tuple(Alarm(alarm.memberID, AlarmType(alarm.alarm)) for alarm in response.alarms)


def _send_to[Response: Message](
    caller: Caller,
    endpoint: str | None,
    rpc: Rpc[Any, Response],
    request: Message,
    timeout: Duration | None,
) -> Flow[Response]:
    """Send a request to the given endpoint, or to any member if ``endpoint`` is None."""
    if endpoint is None:
        return caller.invoke(rpc, request, timeout, need=Consistency.ANY_MEMBER)
    return caller.at(endpoint, rpc, request, timeout)
