"""Validation of a migration plan, and the choice of its next step.

The next step depends only on the member list and the leader, so a migration can resume at any time.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum, auto
from urllib.parse import urlsplit

from ....protos.etcdserverpb import Member
from ...exits import BadArguments, Failure


@dataclass(frozen=True, slots=True)
class Replacement:
    """An old member and the new member that replaces it."""

    old: str
    """The old member's name or hexadecimal ID."""
    name: str
    peer_urls: tuple[str, ...]

    def old_in(self, members: Sequence[Member]) -> Member | None:
        """Return the old member, unless it has been removed."""
        found = [each for each in members if self.old in (each.name, f"{each.ID:x}")]
        if len(found) > 1:
            raise Failure(f"{len(found)} members are named {self.old}; use the member ID instead")
        return found[0] if found else None

    def new_in(self, members: Sequence[Member]) -> Member | None:
        """Return the new member, if it has been added."""
        return next((each for each in members if set(each.peerURLs) & set(self.peer_urls)), None)


class Action(Enum):
    """The steps of one replacement, in order."""

    ADD = auto()
    AWAIT_START = auto()
    PROMOTE = auto()
    MOVE_LEADER = auto()
    REMOVE = auto()


@dataclass(frozen=True, slots=True)
class Step:
    """An action and the replacement that it belongs to."""

    action: Action
    of: Replacement


def replacements(old: Sequence[str], to: str) -> list[Replacement]:
    """Pair old members with those in ``--to``, which is written like ``--initial-cluster``."""
    urls: dict[str, list[str]] = {}
    for part in filter(None, map(str.strip, to.split(","))):
        name, _, url = part.partition("=")
        if not name or not _is_peer_url(url):
            raise BadArguments(f"--to must look like d=http://10.0.0.4:2380; got {part!r}")
        urls.setdefault(name, []).append(url)
    if not old or len(old) != len(urls):
        raise BadArguments(
            "name at least one old member, and one new member in --to for each;"
            f" got {len(old)} old and {len(urls)} new"
        )
    given = [*old, *urls, *(url for each in urls.values() for url in each)]
    if twice := next((each for each in given if given.count(each) > 1), None):
        raise BadArguments(f"{twice} is given twice; each member needs its own name and URLs")
    pairs = zip(old, urls.items(), strict=True)
    return [Replacement(member, name, tuple(peer_urls)) for member, (name, peer_urls) in pairs]


def _is_peer_url(text: str) -> bool:
    try:
        url = urlsplit(text)
        if url.scheme in ("unix", "unixs"):
            return bool(url.netloc or url.path)
        return url.scheme in ("http", "https") and bool(url.hostname and url.port) and not url.path
    except ValueError:
        return False


def check_plan(plan: Sequence[Replacement], members: Sequence[Member]) -> None:
    """Raise ``Failure`` unless the plan fits these members. It may be partly complete."""
    leaving = [old for each in plan if (old := each.old_in(members))]
    for each in plan:
        old, new = each.old_in(members), each.new_in(members)
        if old is None and (new is None or new.isLearner):
            names = ", ".join(member.name or f"{member.ID:x}" for member in members)
            raise Failure(
                f"no member is named {each.old}; the members are {names}\n"
                f"If it was removed, omit it and add {each.name} with `pinwheel member add`."
            )
        if old is not None and (old.isLearner or leaving.count(old) > 1):
            raise Failure(f"{each.old} is a learner or is given twice; name each voter once")
        if new is not None and new.name not in ("", each.name):
            raise Failure(
                f"the peer URL of {each.name} belongs to the member {new.name}\n"
                f"Use another URL, or use the name {new.name} if that is the new member."
            )
        if any(member.name == each.name and member != new for member in members):
            raise Failure(f"a member named {each.name} already exists")
        if new is None:
            _check_peer_tls(each, members)
    for member in members:
        if not member.name and not any(each.new_in([member]) for each in plan):
            raise Failure(
                f"the member at {', '.join(member.peerURLs)} has not started\n"
                f"Start it, or run: pinwheel member remove {member.ID:x}"
            )


def _check_peer_tls(replacement: Replacement, members: Sequence[Member]) -> None:
    """Raise ``Failure`` if a cluster whose peers all use TLS would replicate in plaintext."""
    has_tls = all(url.startswith("https:") for member in members for url in member.peerURLs)
    if has_tls and any(urlsplit(url).scheme == "http" for url in replacement.peer_urls):
        raise Failure(
            f"the peer URL of {replacement.name} is plaintext, but all members use TLS\n"
            "Use https://, or add the member with `pinwheel member add` to give up TLS."
        )


def check_size(plan: Sequence[Replacement], members: Sequence[Member]) -> None:
    """Raise ``Failure`` if the plan would only remove voters and leave an even number of them.

    A resumed migration of an odd-sized cluster passes this check. Its new member may already be a
    voter, but then the number of voters is even before the removal. With an even-sized cluster,
    only the user can tell a resumed migration from a mistake.
    """
    voters = [member for member in members if not member.isLearner]
    removed = [each for each in plan if each.old_in(voters) and each.new_in(voters)]
    if removed and (len(voters) - len(removed)) % 2 == 0:
        old, new = removed[0].old, removed[0].name
        raise Failure(
            f"{new} is already a voter, so removing {old} would leave"
            f" {len(voters) - len(removed)} voters\n"
            "To resume an interrupted migration, add --confirm.\n"
            f"To shrink the cluster, remove {old} with `pinwheel member remove`."
        )


def next_step(plan: Sequence[Replacement], members: Sequence[Member], leader: int) -> Step | None:
    """Return the next step, or None if all members have been replaced."""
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
