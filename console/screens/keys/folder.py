"""The view of a prefix: its keys, and the deleted keys that can be restored."""

from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from itertools import islice
from typing import Any, Final, TypeAlias

from ....client.recipes.configuration.masking import Masker
from ...key_range import KeyRange
from ...leases import lease_name
from ...names import folder_name, name_of
from ...reading import PAGE_BYTES, pages
from ...screen import View
from ...sentences import at, say
from ...sources.deletions import Deletions
from ...sources.history import History
from ...sources.names import Names
from ...sources.versions import Version, Versions
from ...timeline import Lane, Mark, Timeline
from ...values import masked_short
from ...view_context import ViewContext
from ..settings.redaction import key_masker
from .lanes import change, segments

MAX_LISTED: Final = 200
"""The most keys that are listed with their values. The tree shows all keys."""
MAX_NAMES: Final = 300_000
"""The largest prefix in which deleted keys are looked for."""
MAX_LANES: Final = 36
MAX_MARKS: Final = 300
WAVE_REVISIONS: Final = 1_000
WAVE_SECONDS: Final = 60.0
"""Deletions this close together form one wave, because a command can take many transactions."""

TimeOf: TypeAlias = Callable[[int], float | None]


async def prefix_view(context: ViewContext, prefix: bytes) -> View:
    """Show the keys under a prefix, and the deleted ones that can be restored."""
    keys, present = KeyRange.prefix(prefix), await context.present()
    readable = [each for each in present.readable if each.part(keys)] or [keys]
    view: dict[str, Any] = {"kind": "folder", "name": folder_name(prefix), "may": []}
    if len(readable) > 1:
        return view | await _partly_readable(
            context, [each.part(keys) or keys for each in readable]
        )
    part = readable[0].part(keys) or keys
    history = await context.use(History, part)
    if part.is_within(present.writable):
        view["may"] = ["write"]
    count, listed = await _first_keys(context, part, history)
    mask = key_masker(context.models)
    view |= {
        "count": count,
        "keys": [_row(key, version, mask) for key, version in listed.items()],
        "leases": [lease_name(version.lease) for version in listed.values()],
        "lead": say("keys.large" if history.is_too_large else "keys.count", count),
        "timeline": _timeline(history, prefix, mask),
    }
    if history.is_too_large and history.count > MAX_NAMES:
        return view
    deletions = await context.use(Deletions, part)
    if context.moment.is_now:
        missing = await _still_missing(context, deletions.within(part), part, history)
        time_of = context.notes.time_of
        return view | _recently_deleted(missing, history.versions, count, time_of, mask)
    missing = await _still_missing(context, deletions.after(context.revision, part), part, history)
    return view | _deleted_since(missing, context.revision, count)


async def _partly_readable(context: ViewContext, parts: Sequence[KeyRange]) -> dict[str, Any]:
    """Show a prefix in which the user may read only some ranges."""
    count = 0
    for each in parts:
        count += await context.etcd.count(each.start, each.end, revision=context.revision)
    timeline = Timeline(empty=say("keys.choose-one"))
    return {"count": count, "keys": [], "lead": say("keys.in-parts", count), "timeline": timeline}


async def _first_keys(
    context: ViewContext, keys: KeyRange, history: History
) -> tuple[int, Mapping[bytes, Version]]:
    """Return the number of keys in a range, and the first ones."""
    if context.moment.is_now and not history.is_too_large:
        existing = history.versions.existing()
        return len(existing), dict(islice(existing.items(), MAX_LISTED))
    listed: dict[bytes, Version] = {}
    size = count = 0
    async for page in pages(context.etcd, keys, revision=context.revision, limit=MAX_LISTED):
        count = count or page.count
        listed |= {kv.key: Version.of(kv) for kv in page}
        size += sum(len(kv.value) for kv in page)
        if size > PAGE_BYTES:
            break
    return count, listed


def _row(key: bytes, version: Version | None, mask: Masker) -> tuple[str, str]:
    return name_of(key), masked_short(key, version.value or b"", mask) if version else ""


async def _still_missing(
    context: ViewContext, deleted: Mapping[bytes, int], keys: KeyRange, history: History
) -> Mapping[bytes, int]:
    """Return the deleted keys that have not been recreated."""
    if not deleted:
        return {}
    existing: Collection[bytes] = (
        (await context.use(Names, keys)).names
        if history.is_too_large
        else history.versions.existing()
    )
    return {key: revision for key, revision in deleted.items() if key not in existing}


def _recently_deleted(
    missing: Mapping[bytes, int], versions: Versions, count: int, time_of: TimeOf, mask: Masker
) -> dict[str, Any]:
    """Describe the latest wave of deletions. ``count`` is the number of remaining keys."""
    wave = latest_wave(missing, time_of)
    if not wave:
        return {}
    since, until = min(wave.values()), max(wave.values())
    sentence = "keys.some-deleted" if count else "keys.folder-deleted"
    return {
        "missing": len(wave),
        "back": {"since": since},
        "before": since - 1,
        "lost": [
            _row(key, versions.at(key, wave[key] - 1), mask) for key in sorted(wave)[:MAX_LISTED]
        ],
        "lead": say(sentence, at(until, exactly=True), len(wave), count),
    }


def _deleted_since(missing: Collection[bytes], revision: int, count: int) -> dict[str, Any]:
    """Say how many of the ``count`` keys at a past revision have been deleted since."""
    if not missing:
        return {"lead": say("keys.then", count)}
    sentence = "keys.then-all" if len(missing) == count else "keys.then-some"
    return {
        "missing": len(missing),
        "back": {"at": revision},
        "lead": say(sentence, count, len(missing)),
    }


def latest_wave(deleted: Mapping[bytes, int], time_of: TimeOf) -> Mapping[bytes, int]:
    """Return the keys of the latest deletion and of those that closely preceded it.

    ``deleted`` maps keys to the revisions that deleted them. ``time_of`` dates a revision.
    """
    revisions = sorted(set(deleted.values()), reverse=True)
    first = revisions[0] if revisions else 0
    for earlier in revisions[1:]:
        if not _are_close(earlier, first, time_of):
            break
        first = earlier
    return {key: revision for key, revision in deleted.items() if revision >= first}


def _are_close(earlier: int, later: int, time_of: TimeOf) -> bool:
    if later - earlier > WAVE_REVISIONS:
        return False
    start, end = time_of(earlier), time_of(later)
    return start is None or end is None or end - start <= WAVE_SECONDS


def _timeline(history: History, prefix: bytes, mask: Masker) -> Timeline:
    """Return a lane per key, and one mark for all changes of a kind in the same revision."""
    if history.is_too_large:
        return Timeline(empty=say("keys.choose-one"))
    versions = history.versions
    changes = Counter((version.revision, change(version)[0]) for _, version in versions.changes())
    return Timeline(
        lanes=[
            Lane(segments=segments(key, versions.of(key), mask, f"{name_of(key[len(prefix) :])}  "))
            for key in islice(versions, MAX_LANES)
        ],
        marks=[
            Mark(revision, say(f"{kind}-many", count) if count > 1 else say(str(kind)))
            for (revision, kind), count in changes.most_common(MAX_MARKS)
        ],
        label=say("keys.each-key"),
        since=versions.since,
        progress=history.progress,
    )
