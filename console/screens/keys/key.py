"""The view of one key: its value, its history and the available actions."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from ....client.recipes.configuration.masking import Cover, Masker, dots
from ....client.recipes.configuration.release import ROOT
from ...comparison import Line, NumberedSecrets, around_changes, compare
from ...key_range import KeyRange
from ...leases import lease_name
from ...names import folder_name, name_of
from ...screen import View
from ...sentences import Sentence, at, say
from ...sources.history import History
from ...sources.versions import Version, Versions
from ...sources.whole_value import WholeValue
from ...timeline import Lane, Mark, Timeline
from ...values import has_binary_secret, is_kubernetes, shown_value
from ...view_context import ViewContext
from ..settings.redaction import key_masker
from .lanes import MAX_SEGMENTS, change, segments
from .ownership import CLAIMS, Owner, owner_of


@dataclass(frozen=True, slots=True)
class Neighbors:
    """The version being shown and its place in the key's history."""

    shown: Version
    before: Version | None
    newest: Version
    newer: int
    """The number of later versions."""

    @classmethod
    def of(cls, shown: Version, versions: Sequence[Version]) -> Neighbors:
        before = [each for each in versions if each.revision < shown.revision]
        after = [each for each in versions if each.revision > shown.revision]
        return cls(shown, before[-1] if before else None, after[-1] if after else shown, len(after))


async def key_view(context: ViewContext, key: bytes) -> View:
    """Show a key at the context's revision."""
    history = await context.use(History, KeyRange.one(key))
    versions = history.versions.of(key)
    present = await context.present()
    is_writable, is_now = any(key in each for each in present.writable), context.moment.is_now
    name, mask = name_of(key), key_masker(context.models)
    view: dict[str, Any] = {"kind": "key", "name": name, "timeline": _timeline(key, history, mask)}
    shown = await _version_at_revision(context, key, history.versions)
    if shown is None:
        may = ["create"] if is_writable and is_now else []
        return view | _no_version(history, versions) | {"may": may}
    around = Neighbors.of(shown, versions)
    value = await _whole_value(context, key, shown)
    owner = _owner(key, around)
    is_complete = history.versions.since <= present.first_revision
    view |= {
        "lead": _lead(around, len(versions) if is_complete else 0),
        "revision": shown.revision,
        "value": None if value is None else shown_value(value),
        "masked": _masked(name, value, mask),
        "lease": lease_name(shown.lease),
        "owner": owner and _owner_json(owner),
        "compare": {"before": around.before is not None, "now": around.newer > 0},
        "may": _actions(around, key, value, owner, is_now=is_now) if is_writable else [],
    }
    if wanted := context.options.get("with"):
        other = _version_to_compare(key, wanted, around, history.versions)
        other_value = await _whole_value(context, key, other) if other else None
        is_later = other is not None and other.revision > shown.revision
        old, new = (value, other_value) if is_later else (other_value, value)
        view |= _diff(name, old, new, mask)
    return view


async def _version_at_revision(
    context: ViewContext, key: bytes, versions: Versions
) -> Version | None:
    found = versions.at(key, context.revision)
    if found is None and context.revision and context.revision < versions.since:
        # The history has not been read that far back.
        kv = await context.etcd.get(key, revision=context.revision)
        return Version.of(kv) if kv else None
    return found


def _no_version(history: History, versions: Sequence[Version]) -> dict[str, Any]:
    """Explain why there is no value to show."""
    if versions:
        first = versions[0].revision
        return {"lead": say("keys.begins", at(first)), "begins": first}
    return {"lead": say("keys.none" if history.progress is None else "keys.reading")}


def _lead(around: Neighbors, count: int) -> Sentence:
    """Say when a version was written. ``count`` is the number of versions, or 0 if unknown."""
    shown = around.shown
    event = "deleted" if shown.value is None else "created" if shown.is_new else "changed"
    written = at(shown.revision, exactly=True)
    return say(f"keys.{event}", written, around.newer if count else 0, count, bool(shown.lease))


def _owner(key: bytes, around: Neighbors) -> Owner | None:
    """Return the recipe that owns a key, or that owned it before it was deleted."""
    version = around.before if around.shown.value is None else around.shown
    return owner_of(key, version.value or b"", version.lease) if version else None


def _owner_json(owner: Owner) -> dict[str, str]:
    # The Settings screen does not show settings inside a namespace.
    root, _, layer = folder_name(owner.layer).removesuffix("/").partition("/")
    return {"kind": owner.kind, "layer": layer if root == ROOT else ""}


def _actions(
    around: Neighbors, key: bytes, value: bytes | None, owner: Owner | None, *, is_now: bool
) -> Sequence[str]:
    """Return the actions to offer to a user with write permission.

    This omits the actions that the safeguards would reject even with an override.
    """
    if value is not None and is_kubernetes(key, value):
        return ()
    is_claim = owner is not None and owner.kind in CLAIMS
    is_release = owner is not None and owner.kind == "release"
    if not is_now:
        is_forbidden = is_claim if around.newest.value is None else is_release
        return ("restore",) if around.newer and value is not None and not is_forbidden else ()
    if value is None:
        offered = {"undo": around.before is not None and not is_claim, "create": owner is None}
    else:
        has_previous = around.before is not None and around.before.value is not None
        offered = {
            "edit": shown_value(value).is_editable and not is_release,
            "undo": has_previous and not is_release,
            "delete": True,
            **dict.fromkeys(("set-ttl", "duplicate", "rename"), owner is None),
        }
    return tuple(action for action, is_offered in offered.items() if is_offered)


async def _whole_value(context: ViewContext, key: bytes, version: Version) -> bytes | None:
    """Return a version's complete value, or None for a deletion."""
    if version.value is None or version.size <= len(version.value):
        return version.value
    present = await context.present()
    revision = max(version.revision, present.first_revision)
    return (await context.use(WholeValue, key, revision)).value


def _version_to_compare(
    key: bytes, wanted: str, around: Neighbors, versions: Versions
) -> Version | None:
    """Return the version for the ``with`` option: ``before``, ``now`` or a revision."""
    if wanted == "before":
        return around.before
    if wanted.isascii() and wanted.isdecimal() and len(wanted) < 19:
        return versions.at(key, int(wanted))
    return around.newest


def _diff(
    name: str, old: bytes | None, new: bytes | None, mask: Masker
) -> dict[str, Sequence[Line] | None]:
    """Return a diff, and a masked one if either value has secrets."""
    secrets, masked = NumberedSecrets(), None
    masked_old, masked_new = (_masked(name, each, mask, secrets.cover) for each in (old, new))
    if masked_old or masked_new:
        lines = compare(masked_old or _text(old), masked_new or _text(new))
        masked = secrets.without_numbers(around_changes(lines))
    return {"lines": around_changes(compare(_text(old), _text(new))), "masked_lines": masked}


def _masked(name: str, value: bytes | None, mask: Masker, cover: Cover = dots) -> str | None:
    """Return a value's text with its secrets masked, or None if it has none."""
    if value is None:
        return None
    shown = shown_value(value)
    if shown.form == "binary":
        return cover(shown.text) if has_binary_secret(name, value, mask) else None
    masked = mask(name, shown.text, cover)
    return None if masked == shown.text else masked


def _text(value: bytes | None) -> str:
    return "" if value is None else shown_value(value).text


def _timeline(key: bytes, history: History, mask: Masker) -> Timeline:
    versions = history.versions.of(key)
    return Timeline(
        lanes=[Lane(segments=segments(key, versions, mask))],
        marks=[Mark(each.revision, change(each)) for each in versions[-MAX_SEGMENTS:]],
        label=say("keys.each-value"),
        since=history.versions.since,
        progress=history.progress,
    )
