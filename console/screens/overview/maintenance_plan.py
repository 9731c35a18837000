"""The procedure that reclaims space: compact, defragment each member, then disarm. No I/O.

The page renders the plan and the actions check it again, so both follow the same rules.
"""

import shlex
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, Literal, TypeAlias

from ....client.doctor.health import NEAR_QUOTA
from ....client.operations.maintenance import Alarm, AlarmType
from ...member_state import MemberState
from ...sentences import Sentence, say
from .alarms import raised_by
from .failure_simulation import without

STEP_TIMEOUT_SECONDS: Final = 3600
"""Compaction and defragmentation take minutes on a large database, and a timeout stops neither."""

StepName: TypeAlias = Literal["compact", "defragment", "disarm"]
DefragmentState: TypeAlias = Literal[
    "waiting", "next", "running", "done", "learner", "unlisted", "unreachable"
]
Risk: TypeAlias = Literal["", "only-voter", "quorum", "unverified"]
"""Why the cluster is, or may be, unavailable while a member is being defragmented."""


@dataclass(frozen=True, slots=True)
class Step:
    """One operation of the procedure."""

    name: StepName
    member: str = ""


@dataclass(frozen=True, slots=True)
class Failure:
    """A failed step. It is repeated only if the user asks for that."""

    step: Step
    error: Mapping[str, object]
    """The error in the format of ``error_json``."""
    may_be_running: bool
    """Whether the response was lost, so that etcd may still be executing the step."""


@dataclass(slots=True)
class Progress:
    """The steps that one run of the procedure has completed."""

    under_alarm: bool = False
    """Whether the NOSPACE alarm was active when the run started."""
    compaction: Literal["pending", "done", "skipped"] = "pending"
    compacted_revision: int = 0
    sizes: dict[str, tuple[int, int | None]] = field(default_factory=dict)
    """The database size in bytes before and after defragmentation, by member name."""
    is_disarmed: bool = False
    running: Step | None = None
    failure: Failure | None = None


@dataclass(frozen=True, slots=True)
class Defragmentation:
    """A member's place in the defragmentation order."""

    member: str
    is_leader: bool
    state: DefragmentState
    before_bytes: int | None
    after_bytes: int | None
    risk: Risk


@dataclass(frozen=True, slots=True)
class Plan:
    """The state of each step. A ``blocker`` says why a step cannot run, and is empty if it can."""

    blocker: Sentence
    """Applies to all steps."""
    compaction: Literal["pending", "done", "skipped"]
    compacted_revision: int
    defragmentations: Sequence[Defragmentation]
    """Followers first and the leader last, so that leadership moves only once."""
    has_alarm: bool
    is_disarmed: bool
    disarm_blocker: Sentence
    disarm_warnings: Sequence[Sentence]
    """Reasons why the alarm may return."""
    running: Step | None
    failure: Failure | None
    commands: Sequence[str]
    """The same procedure for etcdctl. Empty if there is a ``blocker``."""


def plan(members: Sequence[MemberState], alarms: Collection[Alarm], progress: Progress) -> Plan:
    """Return the state of the procedure for the current state of the cluster."""
    has_alarm = any(alarm.type is AlarmType.NOSPACE for alarm in alarms)
    if has_alarm and not progress.running and (progress.is_disarmed or not progress.under_alarm):
        progress = Progress()  # the alarm is newer than the run, so the procedure starts over
    blocker = [] if progress.running else _blocker(members, alarms)
    ordered = sorted(members, key=lambda each: (each.role == "leads", each.name))
    defragmentations = list(_defragmentations(ordered, progress))
    return Plan(
        blocker=blocker,
        compaction=progress.compaction,
        compacted_revision=progress.compacted_revision,
        defragmentations=defragmentations,
        has_alarm=has_alarm,
        is_disarmed=progress.is_disarmed,
        disarm_blocker=(
            _disarm_blocker(members, progress, defragmentations)
            if has_alarm
            else say("overview.disarm-no-alarm")
        ),
        disarm_warnings=list(_disarm_warnings(members)) if has_alarm else [],
        running=progress.running,
        failure=progress.failure,
        commands=[] if blocker else list(_commands(ordered, has_alarm=has_alarm)),
    )


def latest_revision(members: Sequence[MemberState]) -> int:
    """Return the highest revision that a member reports, or 0 if none reports one."""
    return max((each.status.header.revision for each in members if each.status), default=0)


def _blocker(members: Sequence[MemberState], alarms: Collection[Alarm]) -> Sentence:
    if corrupt := raised_by(members, alarms, AlarmType.CORRUPT):
        return say("overview.blocked-corrupt", corrupt)
    if any(each.reason == "denied" for each in members):
        return say("overview.blocked-denied")
    if not without(members).leaders:
        return say("overview.blocked-no-leader")
    if not any(each.status for each in members if not each.is_learner):
        return say("overview.blocked-no-status")
    return []


def _defragmentations(
    ordered: Sequence[MemberState], progress: Progress
) -> Iterator[Defragmentation]:
    is_next = progress.compaction != "pending" and progress.running is None
    for each in ordered:
        state = _defragment_state(each, progress)
        if state == "waiting" and is_next:
            state, is_next = "next", False
        size = each.status.db_size_bytes if each.status else None
        before, after = progress.sizes.get(each.name, (size, None))
        risk = _risk(ordered, each) if state == "next" else ""
        yield Defragmentation(each.name, each.role == "leads", state, before, after, risk)


def _defragment_state(member: MemberState, progress: Progress) -> DefragmentState:
    if progress.running == Step("defragment", member.name):
        return "running"
    if member.name in progress.sizes:
        return "done"
    if member.is_learner:  # etcd rejects the Defragment RPC on a learner
        return "learner"
    if member.reason == "unlisted":
        return "unlisted"
    # A member that may still be defragmenting does not respond, but it must keep its turn
    failure = progress.failure
    if failure and failure.may_be_running and failure.step.member == member.name:
        return "waiting"
    return "unreachable" if member.reason in ("unreachable", "not-started") else "waiting"


def _risk(members: Sequence[MemberState], target: MemberState) -> Risk:
    """Return the risk to quorum, given that the target is blocked while it is defragmented."""
    remaining = without(members, [target.name])
    if remaining.voters == 1:
        return "only-voter"
    if not target.is_up:  # a partitioned member is not part of the quorum anyway
        return ""
    if not remaining.has_quorum:
        return "quorum"
    in_sync = [each for each in remaining.running_voters if each.status and not each.is_lagging]
    return "unverified" if len(in_sync) < remaining.quorum else ""


def _disarm_blocker(
    members: Sequence[MemberState], progress: Progress, steps: Sequence[Defragmentation]
) -> Sentence:
    shares = [each.quota_share for each in members]
    if all(share is not None and share <= NEAR_QUOTA for share in shares):
        return []  # the quota was raised, or the space was reclaimed with another tool
    is_unfinished = any(each.state in ("waiting", "next", "running") for each in steps)
    if progress.compaction == "pending" or is_unfinished:
        return say("overview.disarm-too-early")
    full = [each for each in members if (each.quota_share or 0) >= 1]
    if voters := [each.name for each in full if not each.is_learner]:
        return say("overview.disarm-over-quota", voters)
    if full:
        return say("overview.disarm-learner-over-quota", [each.name for each in full])
    return []


def _disarm_warnings(members: Sequence[MemberState]) -> Iterator[Sentence]:
    if nearly_full := [each.name for each in members if (each.quota_share or 0) > NEAR_QUOTA]:
        yield say("overview.disarm-near-quota", nearly_full)
    if no_quota := [each.name for each in members if each.status and each.quota_share is None]:
        yield say("overview.disarm-unknown-quota", no_quota)
    if no_status := [each.name for each in members if each.status is None]:
        yield say("overview.disarm-unknown-size", no_status)


def _commands(ordered: Sequence[MemberState], *, has_alarm: bool) -> Iterator[str]:
    def etcdctl(member: MemberState, *words: str) -> str:
        return shlex.join(["etcdctl", f"--endpoints={member.url}", *words])

    timeout = f"--command-timeout={STEP_TIMEOUT_SECONDS}s"
    voters = [
        each
        for each in ordered
        if not each.is_learner and each.reason not in ("unreachable", "not-started")
    ]
    if not voters:
        return
    yield etcdctl(voters[-1], timeout, "compact", "--physical", str(latest_revision(ordered)))
    followers = [each for each in voters if each.is_up and each.role != "leads"]
    for each in voters:
        if each.role == "leads" and followers:  # etcdctl does not move the leader itself
            successor = min(followers, key=lambda other: (other.status is None, other.is_lagging))
            yield etcdctl(each, "move-leader", f"{successor.id:x}")
        yield etcdctl(each, timeout, "defrag")
    if has_alarm:
        yield etcdctl(voters[-1], "alarm", "disarm")
