"""Member states, derived from the status responses of all members. No I/O."""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from operator import attrgetter
from typing import Final, Literal, TypeAlias

from ..client.doctor.health import LAG_ENTRIES
from ..client.doctor.observations import address_of
from ..client.operations.maintenance import Status
from ..client.operations.members import Member
from .member_names import member_label
from .notes import Notes
from .notes_file import Role

Reason: TypeAlias = Literal[
    "", "pending", "slow", "unreachable", "denied", "no-token", "unlisted", "not-started"
]
"""Why there is no current status for a member. Empty if there is one.

- ``pending``: the first request is still in flight.
- ``slow``: the last request failed, but the one before it succeeded.
- ``unreachable``: the connection was rejected, or repeated requests failed.
- ``denied``: the member reports its status only to root.
- ``no-token``: the member is connected, but logging in failed.
- ``unlisted``: the member is not among the client's endpoints, and its advertised URL is unusable.
- ``not-started``: the member was added to the cluster but has never run.
"""

_by_name: Final = attrgetter("name")


@dataclass(frozen=True, slots=True)
class StatusReport:
    """The outcome of the latest status request to an endpoint."""

    endpoint: str
    status: Status | None = None
    """The last status received. It is outdated if there is a ``reason``."""
    reason: Reason = "pending"
    error: str = ""
    """The message of the failed request."""
    latency_seconds: float | None = None
    is_discovered: bool = False
    """Whether the endpoint is an advertised URL rather than one of the client's endpoints."""

    @property
    def is_up(self) -> bool:
        """Whether the member is known to be running."""
        return self.reason not in ("pending", "unreachable")


@dataclass(frozen=True, slots=True)
class MemberState:
    """A member's role and progress. A past state has no ID, address or status."""

    name: str
    role: Role | None = None
    """None if unknown."""
    is_learner: bool = False
    lag: int = 0
    """The number of committed log entries that the member has not applied."""
    id: int = 0
    reason: Reason = ""
    url: str = ""
    """The client's endpoint for this member, or else the member's first advertised URL."""
    status: Status | None = None
    """The current status. None if there is a ``reason``."""
    latency_seconds: float | None = None
    is_discovered: bool = False
    """Whether the member is polled at its advertised URL."""

    @property
    def is_up(self) -> bool:
        """Whether the member counts toward quorum. A member with an unknown role does."""
        return self.role not in ("cut-off", "down")

    @property
    def is_lagging(self) -> bool:
        return self.lag > LAG_ENTRIES

    @property
    def quota_share(self) -> float | None:
        """The database size as a fraction of the quota. None before etcd 3.6, or without quota."""
        if self.status is None or self.status.db_size_quota_bytes <= 0:
            return None
        return self.status.db_size_bytes / self.status.db_size_quota_bytes


def member_states(
    members: Sequence[Member], reports: Collection[StatusReport]
) -> Sequence[MemberState]:
    """Return the states of the members, sorted by name.

    If the member list is unknown, each endpoint stands for a member and is named by its address.
    """
    if not members:
        return sorted(map(_endpoint_state, reports), key=_by_name)
    statuses = live_statuses(reports)
    commit_index = max((status.raft_index for status in statuses), default=0)
    leader_id = reported_leader(reports)
    names = names_of(members)
    states = (
        _state(member, names[member.id], _report_of(member, reports), leader_id, commit_index)
        for member in members
    )
    return sorted(states, key=_by_name)


def reported_leader(reports: Collection[StatusReport]) -> int:
    """Return the ID of the leader according to the members, or 0 if none reports one.

    A deposed leader may still claim to lead, so the highest term that has a leader wins. A learner
    never starts an election and therefore reports a dead leader forever, so voters take precedence.
    """
    statuses = live_statuses(reports)
    trusted = [each for each in statuses if not each.learner] or statuses
    newest = max(trusted, key=lambda each: (each.leader != 0, each.raft_term), default=None)
    return newest.leader if newest else 0


def live_statuses(reports: Collection[StatusReport]) -> Sequence[Status]:
    """Return the last status of each endpoint that is up."""
    return [each.status for each in reports if each.is_up and each.status]


def names_of(members: Collection[Member]) -> Mapping[int, str]:
    """Return a unique label for each member ID. etcd allows duplicate names; those get the ID."""
    count = Counter(member.name for member in members)
    return {
        member.id: member_label(member.name if count[member.name] == 1 else "", member.id)
        for member in members
    }


def _endpoint_state(report: StatusReport) -> MemberState:
    role: Role | None = "down" if report.reason == "unreachable" else None
    return _with_report(MemberState(address_of(report.endpoint), role), report)


def _with_report(state: MemberState, report: StatusReport) -> MemberState:
    return replace(
        state,
        reason=report.reason,
        url=report.endpoint,
        status=None if report.reason else report.status,
        latency_seconds=report.latency_seconds,
        is_discovered=report.is_discovered,
    )


def _state(
    member: Member, name: str, report: StatusReport, leader_id: int, commit_index: int
) -> MemberState:
    state = _with_report(MemberState(name, None, member.learner, id=member.id), report)
    if state.status is not None:
        state = replace(state, lag=max(commit_index - state.status.raft_applied_index, 0))
    if member.id == leader_id:
        return replace(state, role="leads", is_learner=False)
    if report.reason in ("unreachable", "not-started"):
        return replace(state, role="down")
    if report.status is None:
        return state
    if leader_id and not report.status.leader:
        return replace(state, role="cut-off")
    if member.learner:
        return replace(state, role="learns")
    return replace(state, role="behind" if state.is_lagging else "follows")


def _report_of(member: Member, reports: Collection[StatusReport]) -> StatusReport:
    """Return a member's report, matched by member ID or else by address.

    An advertised URL is preferred, because an endpoint may be a load balancer for all members.
    """
    if not member.client_urls:
        return StatusReport("", reason="not-started")
    by_id = [each for each in reports if each.status and each.status.header.member_id == member.id]
    addresses = {address_of(url) for url in member.client_urls}
    # Several members may advertise one address, such as localhost
    by_address = [
        each for each in reports if not each.status and address_of(each.endpoint) in addresses
    ]
    unlisted = StatusReport(member.client_urls[0], reason="unlisted")
    return max(by_id or by_address, key=attrgetter("is_up", "is_discovered"), default=unlisted)


def member_states_at(notes: Notes, seconds: float) -> Sequence[MemberState]:
    """Return the states that the console recorded for a past time, sorted by name."""
    return sorted(_recorded_states(notes, seconds), key=_by_name)


def _recorded_states(notes: Notes, seconds: float) -> Iterator[MemberState]:
    for name, changes in notes.roles.items():
        role = notes.role_at(name, seconds)
        earlier = [each.role for each in changes if each.seconds <= seconds]
        if not earlier or role == "removed":
            continue
        # These three roles do not say whether the member votes
        running = [each for each in earlier if each not in ("cut-off", "down", "unseen")]
        is_learner = running[-1:] == ["learns"]
        yield MemberState(name, role, is_learner, LAG_ENTRIES + 1 if role == "behind" else 0)
