"""The Locks screen: holders, waiters and blockers of locks and elections, and other leases."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, Final

from ...key_range import ALL_KEYS
from ...leases import lease_name, times_left
from ...names import name_of
from ...screen import Screen, View
from ...sentences import Sentence, say, when
from ...sources.claims import Claims
from ...sources.ending_leases import EndingLeases
from ...sources.queues import MAX_NAMED, Claim, Turn, is_named_after, title_of, top_locks, turns
from ...view_context import ViewContext
from .blocked import blocker_row, claim_sources, delete_blocker
from .lanes import timeline
from .revocation import keys_of_lease, revoke_lease

MAX_LEASE_KEYS: Final = 3
"""The number of keys that are listed for each lease."""
MAX_BLOCKERS: Final = 3
"""The number of blockers that are listed for each lock."""


async def view(context: ViewContext, thing: str) -> View:
    """Build the view. ``thing`` selects one lock for the timeline, and is empty for all locks."""
    sources, revision = await claim_sources(context), context.revision
    history = {lock: turns(claims) for each in sources for lock, claims in each.locks().items()}
    queues = {
        lock: claims
        for lock, all_turns in history.items()
        if (claims := [turn.claim for turn in all_turns if turn.is_queued(revision)])
    }
    blocked = {lock for lock, claims in queues.items() if any(each.is_stuck for each in claims)}
    listed = sorted(top_locks(queues, blocked), key=lambda lock: (lock not in blocked, lock))
    result: dict[str, Any] = {
        "title": _headline(history.values(), context, sources),
        "locks": [_row(lock, history[lock], revision) for lock in listed],
        "count": len(queues),
        "blocked": len(blocked),
        "is_truncated": any(each.is_truncated for each in sources),
        "unverified": sum(each.unverified for each in sources),
        "unscanned_ranges": max(len((await context.present()).readable) - len(sources), 0),
        "timeline": timeline(
            {thing: history[thing]} if thing in history else history, listed, sources
        ),
    }
    if context.moment.is_now and all(each.has_scanned for each in sources):
        recipe_leases = frozenset().union(*(each.recipe_leases for each in sources))
        result["leases"] = await _other_leases(context, recipe_leases)
    return result


def _headline(
    locks: Iterable[Sequence[Turn]], context: ViewContext, sources: Sequence[Claims]
) -> Sequence[Sentence]:
    if context.moment.is_now and not all(each.has_scanned for each in sources):
        scanned = sum(each.scanned for each in sources)
        count = sum(each.count for each in sources)
        return [say("locks.looking"), say("locks.looked", scanned, count)]
    state, detail = title(locks, context.revision)
    return [state, say("locks.old", when(context.stale_since)) if context.stale_since else detail]


def title(locks: Iterable[Sequence[Turn]], revision: int) -> Sequence[Sentence]:
    """Summarize the blocked locks if there are any, and otherwise the held and contended ones."""
    held = contended = blocked = blocked_waiters = 0
    for all_turns in locks:
        holders, waiters, blockers = _split(all_turns, revision)
        held += bool(holders)
        contended += bool(waiters)
        if any(each.is_stuck for each in blockers):
            blocked += 1
            blocked_waiters += len(waiters)
    if blocked:
        return [say("locks.blocked", blocked), say("locks.blocked-waiters", blocked_waiters)]
    return [say("locks.held", held), say("locks.waiting", contended)]


def _split(
    all_turns: Iterable[Turn], revision: int
) -> tuple[Sequence[Turn], Sequence[Claim], Sequence[Claim]]:
    """Return a lock's holders, waiters and blockers at a revision."""
    queued = [turn for turn in all_turns if turn.is_queued(revision)]
    claims = [turn for turn in queued if not turn.claim.blocker]
    return (
        [turn for turn in claims if turn.holds(revision)],
        [turn.claim for turn in claims if not turn.holds(revision)],
        [turn.claim for turn in queued if turn.claim.blocker],
    )


def _row(lock: str, all_turns: Sequence[Turn], revision: int) -> Mapping[str, Any]:
    holders, waiters, blockers = _split(all_turns, revision)
    blockers = sorted(blockers, key=lambda each: not each.is_stuck)
    parent, name, is_once = title_of(lock)
    return {
        "lock": lock,
        "folder": parent,
        "name": name,
        "is_once": is_once,
        "holders": [turn.claim.owner for turn in holders[:MAX_NAMED]],
        "more_holders": max(len(holders) - MAX_NAMED, 0),
        "since": holders[0].begin if holders else None,
        "lease": lease_name(holders[0].claim.lease) if holders else "",
        "next": [claim.owner for claim in waiters[: MAX_NAMED - 1]],
        "more_next": max(len(waiters) - MAX_NAMED + 1, 0),
        "is_blocked": any(each.is_stuck for each in blockers),
        "blockers": [blocker_row(each) for each in blockers[:MAX_BLOCKERS]],
        "has_more_blockers": len(blockers) > MAX_BLOCKERS,
    }


async def _other_leases(
    context: ViewContext, recipe_leases: Collection[int]
) -> Mapping[str, Any] | None:
    """List the leases that no recipe owns, or return None if the user may not list leases."""
    source = await context.use(EndingLeases)
    source.exclude(recipe_leases)
    if not source.may_list:
        return None
    # The keys reveal a new lock's lease before the next scan does
    new = [each.id for each in source.leases if each.keys and is_named_after(each.keys[0], each.id)]
    hidden = {*recipe_leases, *source.internal, *new}
    rows = [
        {
            "lease": lease_name(each.id),
            "keys": [name_of(key) for key in each.keys[:MAX_LEASE_KEYS]],
            "more": max(len(each.keys) - MAX_LEASE_KEYS, 0),
            "ttl": each.granted_seconds,
            "is_ending": each.is_ending,
        }
        for each in source.leases
        if each.id not in hidden
    ]
    count = sum(each not in hidden for each in source.ids)
    return {"count": count, "internal": len(source.internal), "rows": rows}


SCREEN: Final = Screen(
    view,
    reads={"left": times_left, "lease": keys_of_lease},
    actions={"end": revoke_lease, "unblock": delete_blocker},
    keys=ALL_KEYS,
)
