"""Locks, elections and leases: who holds what, who waits, and what ends soon."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, Final

from ...key_range import ALL_KEYS
from ...leases import lease_name, times_left
from ...names import name_of
from ...screen import Screen, View
from ...sentences import Sentence, say, when
from ...sources.claims import Claims
from ...sources.ending_leases import EndingLeases
from ...sources.queues import MAX_NAMED, Turn, in_rank, title_of, turns
from ...view_context import ViewContext
from .ending import end_lease, keys_of_lease
from .lanes import timeline

MAX_RANGES: Final = 20
"""Of somebody who may read only some keys, so many ranges are looked through."""
MAX_KEYS: Final = 3
"""How many keys of each lease are named."""


async def view(context: ViewContext, thing: str) -> View:
    """Show the locks that are held. ``thing``: the one whose history is shown; empty: all."""
    present = await context.present()
    sources = [await context.use(Claims, each) for each in present.readable[:MAX_RANGES]]
    known = {lock: turns(claims) for each in sources for lock, claims in each.locks().items()}
    there = {
        lock: claims
        for lock, all_turns in known.items()
        if (claims := [turn.claim for turn in all_turns if turn.is_there(context.revision)])
    }
    shown = sorted(claims[0].lock for claims in in_rank(there))
    told: dict[str, Any] = {
        "title": _title(known, context, sources),
        "locks": [_row(lock, known[lock], context.revision) for lock in shown],
        "count": len(there),
        "timeline": timeline({thing: known[thing]} if thing in known else known, shown, sources),
    }
    if context.moment.is_now and all(each.has_looked for each in sources):
        renewed = frozenset().union(*(each.renewed for each in sources))
        told["leases"] = await _leases(context, renewed)
    return told


def _title(
    known: Mapping[str, Sequence[Turn]], context: ViewContext, sources: Sequence[Claims]
) -> Sequence[Sentence]:
    if context.moment.is_now and not all(each.has_looked for each in sources):
        looked = sum(each.looked_through for each in sources)
        count = sum(each.count for each in sources)
        return [say("locks.looking"), say("locks.looked", looked, count)]
    state, waiting = title(known.values(), context.revision)
    return [state, say("locks.old", when(context.stale_since)) if context.stale_since else waiting]


def title(locks: Iterable[Sequence[Turn]], revision: int) -> Sequence[Sentence]:
    """Say how many locks are held, and for how many others wait."""
    there = [[turn for turn in each if turn.is_there(revision)] for each in locks]
    held = sum(any(turn.holds(revision) for turn in each) for each in there)
    awaited = sum(not all(turn.holds(revision) for turn in each) for each in there)
    return [say("locks.held", held), say("locks.waiting", awaited)]


def _row(lock: str, all_turns: Sequence[Turn], revision: int) -> Mapping[str, Any]:
    """Return who holds a lock, and who is next."""
    there = [turn for turn in all_turns if turn.is_there(revision)]
    holding = [turn for turn in there if turn.holds(revision)]
    waiting = [turn.claim for turn in there if not turn.holds(revision)]
    folder, name, is_once = title_of(lock)
    return {
        "lock": lock,
        "folder": folder,
        "name": name,
        "is_once": is_once,
        "holders": [turn.claim.who for turn in holding[:MAX_NAMED]],
        "more_holders": max(len(holding) - MAX_NAMED, 0),
        "since": holding[0].begin if holding else None,
        "lease": lease_name(holding[0].claim.lease) if holding else "",
        "next": [claim.who for claim in waiting[: MAX_NAMED - 1]],
        "more_next": max(len(waiting) - MAX_NAMED + 1, 0),
    }


async def _leases(context: ViewContext, renewed: Collection[int]) -> Mapping[str, Any] | None:
    """Return some leases, those that end first at the top; None: this person may not see them.

    ``renewed``: those of locks and services, which are shown elsewhere.
    """
    source = await context.use(EndingLeases)
    source.leave_out(renewed)
    if not source.may_list:
        return None
    rows = [
        {
            "lease": lease_name(each.id),
            "keys": [name_of(key) for key in each.keys[:MAX_KEYS]],
            "more": max(len(each.keys) - MAX_KEYS, 0),
            "is_ending": each.is_ending,
        }
        for each in source.leases
        if each.id not in renewed
    ]
    return {"count": sum(each not in renewed for each in source.ids), "rows": rows}


SCREEN: Final = Screen(
    view,
    reads={"left": times_left, "lease": keys_of_lease},
    actions={"end": end_lease},
    keys=ALL_KEYS,
)
