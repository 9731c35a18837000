"""What a migration does next, by the members that there are. So it goes on after any break."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final
from urllib.parse import urlsplit

from ....protos.etcdserverpb import Member
from ...exits import BadArguments, Failure

EXAMPLE: Final = "--to=d=http://10.0.0.4:2380,e=http://10.0.0.5:2380"


@dataclass(frozen=True, slots=True)
class Replacement:
    """A member that goes, and the one that comes."""

    old: str
    """Its name, or its id."""
    name: str
    peer_urls: tuple[str, ...]

    def old_in(self, members: Sequence[Member]) -> Member | None:
        """Return the member that goes, if it is still there."""
        found = [each for each in members if self.old in (each.name, f"{each.ID:x}")]
        if len(found) > 1:
            raise Failure(f"{len(found)} members are named {self.old}: give the id instead")
        return found[0] if found else None

    def new_in(self, members: Sequence[Member]) -> Member | None:
        """Return the member that comes, if it was added."""
        return next((each for each in members if set(each.peerURLs) & set(self.peer_urls)), None)


class Action(Enum):
    """The steps of one replacement, in their order."""

    ADD = auto()
    AWAIT_START = auto()
    PROMOTE = auto()
    MOVE_LEADER = auto()
    REMOVE = auto()


@dataclass(frozen=True, slots=True)
class Step:
    """What is done next, and for which replacement."""

    action: Action
    of: Replacement


def replacements(old: Sequence[str], to: str) -> list[Replacement]:
    """Pair the members that go with those of ``--to``, written as ``--initial-cluster``."""
    urls: dict[str, list[str]] = {}
    for part in filter(None, map(str.strip, to.split(","))):
        name, _, url = part.partition("=")
        if not name or not _is_peer_url(url):
            raise BadArguments(f"{part!r} in --to is not like d=http://10.0.0.4:2380")
        urls.setdefault(name, []).append(url)
    if not old or len(old) != len(urls):
        come = ", ".join(urls) or "none"
        raise BadArguments(f"{len(old)} would go, and in --to {len(urls)} would come: {come}")
    given = [*old, *urls, *(url for each in urls.values() for url in each)]
    if twice := next((each for each in given if given.count(each) > 1), None):
        raise BadArguments(f"{twice} is given twice: each member has its own name and URLs")
    pairs = zip(old, urls.items(), strict=True)
    return [Replacement(goes, name, tuple(its)) for goes, (name, its) in pairs]


def _is_peer_url(text: str) -> bool:
    try:
        url = urlsplit(text)
        if url.scheme in ("unix", "unixs"):
            return bool(url.netloc or url.path)
        return url.scheme in ("http", "https") and bool(url.hostname and url.port) and not url.path
    except ValueError:
        return False


def check_plan(plan: Sequence[Replacement], members: Sequence[Member]) -> None:
    """Raise ``Failure`` unless the plan fits these members, also after a part of it is done."""
    going = [old for each in plan if (old := each.old_in(members))]
    for each in plan:
        old, new = each.old_in(members), each.new_in(members)
        if old is None and (new is None or new.isLearner):
            names = ", ".join(member.name or f"{member.ID:x}" for member in members)
            raise Failure(
                f"no member is named {each.old}: there are {names}\n"
                f"If it was removed, leave it out, and add {each.name} with `member add`."
            )
        if old is not None and (old.isLearner or going.count(old) > 1):
            raise Failure(f"{each.old} is a learner, or is given twice: only voters are replaced")
        if new is not None and new.name not in ("", each.name):
            raise Failure(
                f"the peer URL of {each.name} is that of the member {new.name}\n"
                "Give another URL; or that name, if it is the new member."
            )
        if any(member.name == each.name and member != new for member in members):
            raise Failure(f"a member is named {each.name} already")
    for member in members:
        if not member.name and not any(each.new_in([member]) for each in plan):
            raise Failure(
                f"the member at {', '.join(member.peerURLs)} has not started\n"
                f"Start it, or give it up: member remove {member.ID:x}"
            )


def check_size(plan: Sequence[Replacement], members: Sequence[Member]) -> None:
    """Raise ``Failure`` if the plan would only remove a voter, and leave an even number.

    After a break a new member may be a voter already, but then the number is even before.
    """
    voters = [member for member in members if not member.isLearner]
    removed = [each for each in plan if each.old_in(voters) and each.new_in(voters)]
    if removed and (len(voters) - len(removed)) % 2 == 0:
        old, new = removed[0].old, removed[0].name
        raise Failure(
            f"{new} is a voter already: without {old}, {len(voters) - len(removed)} would be left\n"
            f"If that is what you want, remove {old} with `member remove`."
        )


def next_step(plan: Sequence[Replacement], members: Sequence[Member], leader: int) -> Step | None:
    """Return what is to be done now; None: all members are replaced."""
    for each in plan:
        old, new = each.old_in(members), each.new_in(members)
        if new is None:
            return Step(Action.ADD, each)
        if not new.name:
            return Step(Action.AWAIT_START, each)
        if new.isLearner:
            return Step(Action.PROMOTE, each)
        if old is not None:
            return Step(Action.MOVE_LEADER if leader == old.ID else Action.REMOVE, each)
    return None
