"""Who held each lock when, along the line of time."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from ...sentences import say
from ...sources.claims import Claims
from ...sources.queues import MAX_NAMED, Turn, title_of
from ...timeline import Lane, Mark, Segment, Timeline

MAX_LANES: Final = 12
MAX_SEGMENTS: Final = 100
"""Of each lock; the latest ones."""
MAX_MARKS: Final = 300


def timeline(
    known: Mapping[str, Sequence[Turn]], shown: Iterable[str], sources: Sequence[Claims]
) -> Timeline:
    """Return a lane for each lock: first for those that are listed, then for those held last."""
    held = {
        lock: found[-MAX_SEGMENTS:]
        for lock, all_turns in known.items()
        if (found := [turn for turn in all_turns if turn.begin < math.inf])
    }
    latest = sorted(held, key=lambda lock: held[lock][-1].begin, reverse=True)
    order = [lock for lock in dict.fromkeys([*shown, *latest]) if lock in held]
    locks = order[:MAX_LANES]
    latest_turns = [(turn, lock) for lock in locks for turn in held[lock]]
    latest_turns.sort(key=lambda each: each[0].begin, reverse=True)
    return Timeline(
        lanes=[Lane(title_of(lock)[1], _segments(held[lock])) for lock in locks],
        marks=[
            Mark(int(turn.begin), say("locks.mark-got", turn.claim.who, title_of(lock)[1]))
            for turn, lock in latest_turns[:MAX_MARKS]
        ],
        label=say("locks.lanes", len(locks), len(order)),
        since=max((each.versions.since for each in sources), default=0),
        progress=next((each.progress for each in sources if each.progress is not None), None),
    )


def _segments(held: Iterable[Turn]) -> list[Segment]:
    """Return the turns of a lock. Those who share it are in one."""
    found: list[tuple[float, float, list[str]]] = []
    for turn in held:
        end = turn.claim.ended or math.inf
        if found and turn.begin < found[-1][1]:
            begin, before, names = found[-1]
            found[-1] = begin, max(before, end), [*names, turn.claim.who]
        else:
            found.append((turn.begin, end, [turn.claim.who]))
    return [
        Segment(int(begin), None if end == math.inf else int(end), _names(names), look="live")
        for begin, end, names in found
    ]


def _names(names: Sequence[str]) -> str:
    return ", ".join([*names[:MAX_NAMED], *(["…"] if len(names) > MAX_NAMED else [])])
