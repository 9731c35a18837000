"""A folder: what is in it, and what was."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from itertools import islice
from typing import Any, Final, TypeAlias

from ...key_range import KeyRange
from ...names import folder_name, name_of
from ...reading import PAGE_BYTES, pages
from ...screen import View
from ...sentences import at, say
from ...sources.deletions import Deletions
from ...sources.history import History
from ...sources.names import Names
from ...sources.versions import Versions
from ...timeline import Lane, Mark, Timeline
from ...values import short
from ...view_context import ViewContext
from .lanes import change, segments

MAX_LISTED: Final = 200
"""How many keys are listed with their values; the tree has all of them."""
MAX_NAMES: Final = 300_000
"""In larger folders nobody looks for what is missing."""
MAX_LANES: Final = 36
MAX_MARKS: Final = 300
WAVE_REVISIONS: Final = 1_000
WAVE_SECONDS: Final = 60.0
"""Deletions so close to each other belong together: one command may take many transactions."""

TimeOf: TypeAlias = Callable[[int], float | None]


async def folder_view(context: ViewContext, folder: bytes) -> View:
    """Show the keys of a folder, and those that can be brought back."""
    keys, present = KeyRange.prefix(folder), await context.present()
    readable = [each for each in present.readable if each.part(keys)] or [keys]
    told: dict[str, Any] = {"kind": "folder", "name": folder_name(folder), "may": []}
    if len(readable) > 1:
        return told | await _parts_view(context, [each.part(keys) or keys for each in readable])
    part = readable[0].part(keys) or keys
    history = await context.use(History, part)
    if part.is_within(present.writable):
        told["may"] = ["write"]
    count, rows = await _listed(context, part, history)
    told |= {"count": count, "keys": rows, "timeline": _timeline(history, folder)}
    told["lead"] = say("keys.large" if history.is_too_large else "keys.count", count)
    if history.is_too_large and history.count > MAX_NAMES:
        return told
    deletions = await context.use(Deletions, part)
    if context.moment.is_now:
        gone = await _not_living(context, deletions.within(part), part, history)
        return told | _lately_deleted(gone, history.versions, count, context.notes.time_of)
    gone = await _not_living(context, deletions.after(context.revision, part), part, history)
    return told | _deleted_since(gone, context.revision, count)


async def _parts_view(context: ViewContext, parts: Sequence[KeyRange]) -> dict[str, Any]:
    """Show a folder of which its user may read only some parts."""
    count = 0
    for each in parts:
        count += await context.etcd.count(each.start, each.end, revision=context.revision)
    timeline = Timeline(empty=say("keys.choose-one"))
    return {"count": count, "keys": [], "lead": say("keys.in-parts", count), "timeline": timeline}


async def _listed(
    context: ViewContext, keys: KeyRange, history: History
) -> tuple[int, Sequence[tuple[str, str]]]:
    """Return how many keys there are, and the first ones with their values."""
    if context.moment.is_now and not history.is_too_large:
        living = history.versions.living()
        first = islice(living.items(), MAX_LISTED)
        return len(living), [(name_of(key), short(each.value or b"")) for key, each in first]
    rows, size, count = [], 0, 0
    async for page in pages(context.etcd, keys, revision=context.revision, limit=MAX_LISTED):
        count = count or page.count
        rows += [(name_of(kv.key), short(kv.value)) for kv in page]
        size += sum(len(kv.value) for kv in page)
        if size > PAGE_BYTES:
            break
    return count, rows


async def _not_living(
    context: ViewContext, deleted: Mapping[bytes, int], keys: KeyRange, history: History
) -> Mapping[bytes, int]:
    """Return those keys that do not exist again."""
    living: Collection[bytes] = ()
    if deleted:
        is_known = not history.is_too_large
        living = history.versions.living() if is_known else (await context.use(Names, keys)).names
    return {key: revision for key, revision in deleted.items() if key not in living}


def _lately_deleted(
    gone: Mapping[bytes, int], versions: Versions, count: int, time_of: TimeOf
) -> dict[str, Any]:
    """Say what was deleted last, and what it was. ``count``: how many keys there are."""
    wave = latest_wave(gone, time_of)
    if not wave:
        return {}
    since, until = min(wave.values()), max(wave.values())
    former = ((key, versions.at(key, wave[key] - 1)) for key in islice(sorted(wave), MAX_LISTED))
    name = "keys.some-deleted" if count else "keys.folder-deleted"
    return {
        "missing": len(wave),
        "back": {"since": since},
        "before": since - 1,
        "lost": [(name_of(key), short(each.value or b"") if each else "") for key, each in former],
        "lead": say(name, at(until, exactly=True), len(wave), count),
    }


def _deleted_since(gone: Collection[bytes], revision: int, count: int) -> dict[str, Any]:
    """Say how many of the keys of a past moment are deleted now."""
    if not gone:
        return {"lead": say("keys.then", count)}
    name = "keys.then-all" if len(gone) == count else "keys.then-some"
    return {
        "missing": len(gone),
        "back": {"at": revision},
        "lead": say(name, count, len(gone)),
    }


def latest_wave(gone: Mapping[bytes, int], time_of: TimeOf) -> Mapping[bytes, int]:
    """Return the keys that were deleted last, together with those shortly before them.

    ``gone``: keys, and the revisions that have deleted them. ``time_of``: when a revision was made.
    """
    revisions = sorted(set(gone.values()), reverse=True)
    first = revisions[0] if revisions else 0
    for earlier in revisions[1:]:
        if not _are_close(earlier, first, time_of):
            break
        first = earlier
    return {key: revision for key, revision in gone.items() if revision >= first}


def _are_close(earlier: int, later: int, time_of: TimeOf) -> bool:
    if later - earlier > WAVE_REVISIONS:
        return False
    began, ended = time_of(earlier), time_of(later)
    return began is None or ended is None or ended - began <= WAVE_SECONDS


def _timeline(history: History, folder: bytes) -> Timeline:
    """Return a lane for each key, and one mark for what happened to many at once."""
    if history.is_too_large:
        return Timeline(empty=say("keys.choose-one"))
    changes = Counter(
        (version.revision, change(version)[0]) for _, version in history.versions.changes()
    )
    return Timeline(
        lanes=[
            Lane(segments=segments(history.versions.of(key), f"{name_of(key[len(folder) :])}  "))
            for key in islice(history.versions, MAX_LANES)
        ],
        marks=[
            Mark(revision, say(f"{what}-many", count) if count > 1 else say(str(what)))
            for (revision, what), count in changes.most_common(MAX_MARKS)
        ],
        label=say("keys.each-key"),
        since=history.versions.since,
        progress=history.progress,
    )
