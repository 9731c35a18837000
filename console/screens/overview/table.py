"""The member table, and the color in which each member is shown. No I/O."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Literal, TypeAlias

from ....client.doctor.health import NEAR_QUOTA
from ....client.doctor.observations import address_of
from ....client.operations.maintenance import Alarm
from ...member_state import MemberState
from ...sentences import Sentence, say
from .failure_simulation import Cluster, without

Severity: TypeAlias = Literal["ok", "warn", "bad", "unknown"]


@dataclass(frozen=True, slots=True)
class Database:
    """The size of a member's database."""

    size_bytes: int
    in_use_bytes: int
    quota_bytes: int | None
    """None if the member reports no quota, which is always the case before etcd 3.6."""


@dataclass(frozen=True, slots=True)
class MemberRow:
    """A row of the member table. A value that the member has not reported is None."""

    name: str
    address: str
    id: str
    """In hex, as etcdctl prints it. Empty if unknown."""
    role: Literal["leader", "follower", "learner"] | None
    severity: Severity
    condition: Sentence
    """The reason for the severity. Empty if it is ``ok``."""
    version: str | None
    term: int | None
    lag: int | None
    latency_seconds: float | None
    database: Database | None
    is_discovered: bool
    """Whether the member is polled at its advertised URL, because it is not an endpoint."""


@dataclass(frozen=True, slots=True)
class Quorum:
    """The voter counts that decide whether the cluster has quorum."""

    voters: int
    required: int
    reachable: int
    unchecked: int
    """Voters whose reachability is unknown. They are not included in ``reachable``."""


def member_rows(
    members: Sequence[MemberState], alarms: Collection[Alarm] = (), defragmenting: str = ""
) -> Sequence[MemberRow]:
    """Return a row for each member."""
    cluster = without(members)
    return [
        _row(each, *_condition(each, cluster, alarms, each.name == defragmenting))
        for each in members
    ]


def quorum_of(members: Sequence[MemberState]) -> Quorum:
    """Count the voters."""
    cluster = without(members)
    running = cluster.running_voters
    unchecked = sum(
        each.reason == "unlisted"
        or (each.role is None and each.reason not in ("denied", "no-token"))
        for each in running
    )
    return Quorum(cluster.voters, cluster.quorum, len(running) - unchecked, unchecked)


def _row(member: MemberState, severity: Severity, condition: Sentence) -> MemberRow:
    status = member.status
    return MemberRow(
        name=member.name,
        address=address_of(member.url),
        id=f"{member.id:x}" if member.id else "",
        role=_raft_role(member),
        severity=severity,
        condition=condition,
        version=status.version if status else None,
        term=status.raft_term if status else None,
        lag=member.lag if status else None,
        latency_seconds=member.latency_seconds,
        database=_database(member),
        is_discovered=member.is_discovered,
    )


def _raft_role(member: MemberState) -> Literal["leader", "follower", "learner"] | None:
    if member.is_learner:
        return "learner"
    if member.role in (None, "down"):
        return None
    return "leader" if member.role == "leads" else "follower"


def _database(member: MemberState) -> Database | None:
    if (status := member.status) is None:
        return None
    quota = None if member.quota_share is None else status.db_size_quota_bytes
    return Database(status.db_size_bytes, status.db_size_in_use_bytes, quota)


def _condition(
    member: MemberState, cluster: Cluster, alarms: Collection[Alarm], is_defragmenting: bool
) -> tuple[Severity, Sentence]:
    """Return the member's most serious condition."""
    own_alarms = sorted(alarm.type.name for alarm in alarms if alarm.member_id == member.id)
    is_unreachable = member.role == "down" or member.reason == "unreachable"
    conditions: Sequence[tuple[object, Severity, Sentence]] = (
        (is_defragmenting, "warn", say("overview.member-defragmenting")),
        (member.reason == "not-started", "bad", say("overview.member-not-started")),
        (is_unreachable, "bad", say("overview.member-unreachable")),
        (member.role == "cut-off", "bad", say("overview.member-partitioned")),
        (own_alarms, "bad", say("overview.member-alarm", own_alarms)),
        (not cluster.has_quorum, "warn", say("overview.member-no-quorum")),
        (member.role and not cluster.leaders, "warn", say("overview.member-no-leader")),
        # An alarm on any member makes every member reject writes
        (alarms, "warn", say("overview.member-read-only")),
        (member.reason == "no-token", "warn", say("overview.member-no-token")),
        (member.reason == "denied", "unknown", say("overview.member-denied")),
        (member.reason == "unlisted", "unknown", say("overview.member-unlisted")),
        (member.reason, "unknown", say("overview.member-pending")),
        (member.role is None, "unknown", say("overview.member-unknown")),
        (member.is_lagging, "warn", say("overview.member-lagging")),
        ((member.quota_share or 0) > NEAR_QUOTA, "warn", say("overview.member-near-quota")),
    )
    for applies, severity, condition in conditions:
        if applies:
            return severity, condition
    return "ok", []
