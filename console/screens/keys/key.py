"""One key: its value, what it was before, and what may be done with it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final

from ...comparison import Line, around_changes, compare
from ...fields import Fields
from ...key_range import KeyRange
from ...names import key_of, name_of
from ...screen import View
from ...sentences import Sentence, at, say
from ...sources.history import History
from ...sources.versions import Version, Versions
from ...sources.whole_value import WholeValue
from ...timeline import Lane, Mark, Timeline
from ...values import is_kubernetes, shown_value
from ...view_context import ViewContext
from .lanes import MAX_SEGMENTS, change, segments

MAX_LINES: Final = 200
"""How much of a difference is shown while somebody types."""


@dataclass(frozen=True, slots=True)
class Neighbours:
    """A version of a key, and those around it."""

    shown: Version
    before: Version | None
    newest: Version
    newer: int
    """How many there are after it."""

    @classmethod
    def of(cls, shown: Version, versions: Sequence[Version]) -> Neighbours:
        before = [each for each in versions if each.revision < shown.revision]
        after = [each for each in versions if each.revision > shown.revision]
        return cls(shown, before[-1] if before else None, after[-1] if after else shown, len(after))


async def key_view(context: ViewContext, key: bytes) -> View:
    """Show a key as it is, or was."""
    history = await context.use(History, KeyRange.one(key))
    versions = history.versions.of(key)
    present = await context.present()
    is_writable = any(key in each for each in present.writable)
    told: dict[str, Any] = {
        "kind": "key",
        "name": name_of(key),
        "timeline": _timeline(history, versions),
    }
    shown = await _shown(context, key, history.versions)
    if shown is None:
        may = ["create"] if is_writable and context.moment.is_now else []
        return told | _nothing(history, versions) | {"may": may}
    around = Neighbours.of(shown, versions)
    value = await _value(context, key, shown)
    told |= {
        "lead": _lead(
            around, len(versions) if history.versions.since <= present.first_revision else 0
        ),
        "revision": shown.revision,
        "value": None if value is None else shown_value(value),
        "compare": {"before": around.before is not None, "now": around.newer > 0},
        "may": _may(around, key, value, is_now=context.moment.is_now) if is_writable else [],
    }
    if wanted := context.options.get("with"):
        told["lines"] = await _compared(context, key, wanted, around, value, history.versions)
    return told


async def _shown(context: ViewContext, key: bytes, versions: Versions) -> Version | None:
    """Return what the key is, or was; None: nothing."""
    found = versions.at(key, context.revision)
    if found is None and context.revision and context.revision < versions.since:
        kv = await context.etcd.get(
            key, revision=context.revision
        )  # before what is known of its history
        return Version.of(kv) if kv else None
    return found


def _nothing(history: History, versions: Sequence[Version]) -> dict[str, Any]:
    """Say why there is no value."""
    if versions:
        begins = versions[0].revision
        return {"lead": say("keys.begins", at(begins)), "begins": begins}
    return {"lead": say("keys.none" if history.progress is None else "keys.reading")}


def _lead(around: Neighbours, count: int) -> Sentence:
    """Say when this value was written, and which of all it is. ``count``: 0: not all were read."""
    shown = around.shown
    what = "deleted" if shown.value is None else "created" if shown.is_new else "changed"
    written = at(shown.revision, exactly=True)
    return say(f"keys.{what}", written, around.newer if count else 0, count, bool(shown.lease))


def _may(around: Neighbours, key: bytes, value: bytes | None, *, is_now: bool) -> Sequence[str]:
    """Return what may be done with a key that its user may write."""
    if value is not None and is_kubernetes(key, value):
        return ()
    if not is_now:
        return ("restore",) if around.newer and value is not None else ()
    if value is None:
        return ("undo", "create") if around.before else ("create",)
    allowed = {
        "edit": shown_value(value).is_editable,
        "undo": around.before is not None and around.before.value is not None,
        "delete": True,
    }
    return [name for name, is_allowed in allowed.items() if is_allowed]


async def _value(context: ViewContext, key: bytes, version: Version) -> bytes | None:
    """Return the whole value of a version; None: the key was deleted."""
    if version.value is None or version.size <= len(version.value):
        return version.value
    present = await context.present()
    revision = max(version.revision, present.first_revision)
    return (await context.use(WholeValue, key, revision)).value


async def _compared(
    context: ViewContext,
    key: bytes,
    wanted: str,
    around: Neighbours,
    value: bytes | None,
    versions: Versions,
) -> Sequence[Line]:
    """Compare a value with the one ``before``, the one ``now``, or that of a revision."""
    if wanted == "before":
        other = around.before
    elif wanted.isascii() and wanted.isdecimal() and len(wanted) < 19:
        other = versions.at(key, int(wanted))
    else:
        other = around.newest
    other_value = await _value(context, key, other) if other else None
    is_later = other is not None and other.revision > around.shown.revision
    old, new = (value, other_value) if is_later else (other_value, value)
    return around_changes(compare(_text(old), _text(new)))


def _text(value: bytes | None) -> str:
    return "" if value is None else shown_value(value).text


async def difference(context: ViewContext, fields: Fields) -> Sequence[Line]:
    """Return what somebody has changed so far in a text: from ``before`` to ``after``."""
    lines = compare(fields.text("before"), fields.text("after"))
    return [(sign, line) for sign, line in lines if sign != " "][:MAX_LINES]


async def new_name(context: ViewContext, fields: Fields) -> View:
    """Return the name of the key that somebody has ``typed`` in a ``folder``, and if it exists.

    What they have added means what it says: nobody knows that a backslash is written as two.
    """
    folder, typed = fields.text("folder"), fields.text("typed")
    kept = folder if typed.startswith(folder) else ""
    key = key_of(kept + typed.removeprefix(kept).replace("\\", "\\\\"))
    return {"name": name_of(key), "exists": await context.etcd.count(key) > 0}


def _timeline(history: History, versions: Sequence[Version]) -> Timeline:
    return Timeline(
        lanes=[Lane(segments=segments(versions))],
        marks=[Mark(each.revision, change(each)) for each in versions[-MAX_SEGMENTS:]],
        label=say("keys.each-value"),
        since=history.versions.since,
        progress=history.progress,
    )
