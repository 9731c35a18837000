"""The timeline of the Locks screen: who held each lock, and when it was blocked."""

import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from ...sentences import say
from ...sources.claims import Claims
from ...sources.queues import MAX_NAMED, Turn, title_of
from ...timeline import Lane, Mark, Segment, Timeline

MAX_LANES: Final = 12
MAX_SEGMENTS: Final = 100
"""The number of latest turns that are drawn for each lock."""
MAX_MARKS: Final = 300


def timeline(
    history: Mapping[str, Sequence[Turn]], listed: Iterable[str], sources: Sequence[Claims]
) -> Timeline:
    """Build one lane per lock: first the listed locks, then the most recently held ones."""
    held = {
        lock: found[-MAX_SEGMENTS:]
        for lock, all_turns in history.items()
        if (found := [turn for turn in all_turns if turn.begin < math.inf])
    }
    latest = sorted(held, key=lambda lock: held[lock][-1].begin, reverse=True)
    order = [lock for lock in dict.fromkeys([*listed, *latest]) if lock in held]
    locks = order[:MAX_LANES]
    latest_turns = [turn for lock in locks for turn in held[lock]]
    latest_turns.sort(key=lambda turn: turn.begin, reverse=True)
    return Timeline(
        lanes=[Lane(title_of(lock)[1], _segments(held[lock])) for lock in locks],
        marks=[_mark(turn) for turn in latest_turns[:MAX_MARKS]],
        label=say("locks.lanes", len(locks), len(order)),
        since=max((each.versions.since for each in sources), default=0),
        progress=next((each.progress for each in sources if each.progress is not None), None),
    )


def _mark(turn: Turn) -> Mark:
    sentence = "locks.mark-blocked" if turn.claim.blocker else "locks.mark-got"
    return Mark(int(turn.begin), say(sentence, turn.claim.owner, title_of(turn.claim.lock)[1]))


def _segments(held: Iterable[Turn]) -> list[Segment]:
    """Build a lock's segments. Overlapping turns of shared holders are merged."""
    groups: list[list[Turn]] = []
    group_end = 0.0
    for turn in held:
        if turn.begin >= group_end:
            groups.append([])
        groups[-1].append(turn)
        group_end = max(group_end, turn.claim.ended or math.inf)
    return [_segment(group) for group in groups]


def _segment(group: Sequence[Turn]) -> Segment:
    claims = [turn.claim for turn in group]
    begin, ends = int(group[0].begin), [each.ended for each in claims]
    end = max(ends) if all(ends) else None
    if any(each.is_stuck for each in claims):
        return Segment(begin, end, say("locks.is-blocked"), look="warn")
    owners = [each.owner for each in claims[:MAX_NAMED]]
    text = ", ".join([*owners, "…"] if len(claims) > MAX_NAMED else owners)
    return Segment(begin, end, text, look="live")
