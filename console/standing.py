"""How each member is, decided from what all of them have answered. No I/O."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from ..client.doctor.observations import address_of
from ..client.operations.maintenance import Status
from ..client.operations.members import Member
from .notes import Notes
from .notes_file import Role

LAG_ENTRIES: Final = 1000
"""A member that has applied so many log entries less than the others is behind."""
NOT_ASKED: Final = "it is not among the endpoints"
NO_TOKEN: Final = "it lets nobody log in"
NOT_STARTED: Final = "it was added, and never started"


@dataclass(frozen=True, slots=True)
class Answer:
    """What an endpoint has said last."""

    endpoint: str
    status: Status | None = None
    """None: it has told none."""
    is_up: bool = False
    trouble: str = ""
    """Why there is no newer status."""

    @property
    def is_unknown(self) -> bool:
        """Whether the member has not answered yet, or may not tell this user how it is."""
        return self.status is None and (self.is_up or not self.trouble)


@dataclass(frozen=True, slots=True)
class Standing:
    """How a member is."""

    name: str
    role: Role | None = None
    """None: nobody knows."""
    is_learner: bool = False
    behind: int = 0
    """How many log entries it has not applied yet."""
    id: int = 0
    trouble: str = ""
    """Why it does not tell; empty: it does, or has only just been asked."""

    @property
    def is_up(self) -> bool:
        """Whether it counts for a quorum; one that nobody can ask does."""
        return self.role not in ("cut-off", "down")

    @property
    def is_late(self) -> bool:
        return self.behind > LAG_ENTRIES


def standings(members: Sequence[Member], answers: Collection[Answer]) -> Sequence[Standing]:
    """Return how the members are, in the order of their names.

    If nobody has told who they are, they are called by their addresses.
    """
    if not members:
        found = [
            Standing(
                address_of(each.endpoint),
                None if each.is_up or each.is_unknown else "down",
                trouble=each.trouble,
            )
            for each in answers
        ]
        return sorted(found, key=_name)
    current = [each.status for each in answers if each.is_up and each.status]
    latest = max((status.raft_index for status in current), default=0)
    leader = max(current, key=lambda status: (status.leader != 0, status.raft_term), default=None)
    names = names_of(members)
    return sorted(
        (
            _standing(member, names[member.id], _answer_of(member, answers), leader, latest)
            for member in members
        ),
        key=_name,
    )


def names_of(members: Collection[Member]) -> Mapping[int, str]:
    """Return a name for each member's id; etcd lets several have the same, or none yet."""
    count = Counter(member.name for member in members)
    return {
        member.id: member.name if member.name and count[member.name] == 1 else f"{member.id:x}"
        for member in members
    }


def _standing(
    member: Member, name: str, answer: Answer | None, follows: Status | None, latest: int
) -> Standing:
    """``follows``: the status that knows best who leads."""
    if follows is not None and follows.leader == member.id:
        return Standing(name, "leads", id=member.id)
    if not member.client_urls:
        return Standing(name, "down", member.learner, id=member.id, trouble=NOT_STARTED)
    if answer is None or answer.is_unknown:
        why = answer.trouble if answer else NOT_ASKED
        return Standing(name, None, member.learner, id=member.id, trouble=why)
    if not answer.is_up or answer.status is None:
        return Standing(name, "down", member.learner, id=member.id, trouble=answer.trouble)
    if follows is not None and follows.leader and not answer.status.leader:
        return Standing(name, "cut-off", member.learner, id=member.id)
    behind = 0 if answer.trouble else max(latest - answer.status.raft_applied_index, 0)
    role: Role = "learns" if member.learner else "behind" if behind > LAG_ENTRIES else "follows"
    return Standing(name, role, member.learner, behind, member.id)


def _answer_of(member: Member, answers: Collection[Answer]) -> Answer | None:
    """Return what a member has answered: known by its id, or else by its address."""
    by_id = [each for each in answers if each.status and each.status.header.member_id == member.id]
    addresses = {address_of(url) for url in member.client_urls}
    found = by_id or [each for each in answers if address_of(each.endpoint) in addresses]
    return next((each for each in found if each.is_up), found[0] if found else None)


def standings_at(notes: Notes, seconds: float) -> Sequence[Standing]:
    """Return how the members were, as far as anybody has noted."""
    return sorted(_noted(notes, seconds), key=_name)


def _noted(notes: Notes, seconds: float) -> Iterator[Standing]:
    for name, changes in notes.roles.items():
        role = notes.role_at(name, seconds)
        before = [each.role for each in changes if each.seconds <= seconds]
        if not before or role == "removed":
            continue
        is_learner = [each for each in before if each not in ("cut-off", "down", "unseen")][
            -1:
        ] == ["learns"]
        yield Standing(name, role, is_learner, LAG_ENTRIES + 1 if role == "behind" else 0)


def _name(member: Standing) -> str:
    return member.name
