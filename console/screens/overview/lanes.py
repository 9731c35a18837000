"""Timeline lanes that show each member's role over time."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import chain, pairwise
from typing import Final

from ...notes import Notes, RoleChange
from ...notes_file import Role
from ...sentences import say, when
from ...timeline import Lane, Mark, Segment, Timeline, Tone

MAX_LANES: Final = 9
MAX_CHANGES: Final = 200
"""The number of most recent role changes that are shown for each member."""
TONES: Final[Mapping[Role, Tone]] = {
    "leads": "live",
    "behind": "warn",
    "cut-off": "warn",
    "down": "warn",
}


def timeline(notes: Notes, current: Collection[str]) -> Timeline:
    """Return a lane for each member, sorted by name, with the ``current`` members first."""
    names = sorted(notes.roles, key=lambda name: (name not in current, name))[:MAX_LANES]
    changes = {name: notes.roles[name][-MAX_CHANGES:] for name in names}
    return Timeline(
        lanes=[Lane(name, list(_segments(each))) for name, each in changes.items()],
        marks=list(chain.from_iterable(_marks(name, each) for name, each in changes.items())),
        label=say("overview.each-member"),
    )


def _segments(changes: Sequence[RoleChange]) -> Iterator[Segment]:
    ends = [*(when(each.seconds) for each in changes[1:]), None]
    for change, end in zip(changes, ends, strict=True):
        if change.role not in ("removed", "unseen"):
            text = "" if change.role == "follows" else say(f"overview.role-{change.role}")
            tone: Tone = TONES.get(change.role, "quiet")
            yield Segment(when(change.seconds), end, text, tone)


def _marks(name: str, changes: Sequence[RoleChange]) -> Iterator[Mark]:
    """Yield a mark for each role change. An election is marked only for the new leader."""
    for before, after in pairwise(changes):
        if "unseen" in (before.role, after.role):
            continue
        if after.role != "follows":
            yield Mark(when(after.seconds), say(f"overview.did-{after.role}", name))
        elif before.role != "leads":
            yield Mark(when(after.seconds), say(f"overview.after-{before.role}", name))
