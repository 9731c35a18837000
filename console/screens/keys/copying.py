"""Plans for duplicating and renaming a key or a prefix.

Both take the ``name`` of a key or prefix and its destination ``to``, which must be unused. A copy
shares the lease of its source.
"""

from collections.abc import AsyncGenerator
from dataclasses import replace

from ...fields import Fields
from ...key_range import KeyRange
from ...names import key_of
from ...reader import Reader
from ...reading import pages
from ...screen import ActionRejected
from ...sentences import say
from ...view_context import ViewContext
from .editing import key_named
from .outcome import Outcome, Undo
from .plan import Change, Parts, Plan, remaining_range, revision_and_count


async def duplicate(context: ViewContext, fields: Fields) -> Plan:
    """Plan to copy a key or a prefix."""

    def choose_undo(outcome: Outcome, restore: Undo | None) -> Undo | None:
        if restore or outcome.skipped:  # A skipped key belongs to the client that created it.
            return restore
        return "delete", {"folder": fields.text("to"), "known": outcome.revision}

    return replace(await _copy(context.etcd, fields, is_rename=False), choose_undo=choose_undo)


async def rename(context: ViewContext, fields: Fields) -> Plan:
    """Plan to move a key or a prefix. Each key is copied and deleted in one transaction."""

    def choose_undo(outcome: Outcome, restore: Undo | None) -> Undo | None:
        if not outcome.is_complete:  # The source is not empty, so it cannot be a destination.
            return restore
        return "rename", {"name": fields.text("to"), "to": fields.text("name")}

    return replace(await _copy(context.etcd, fields, is_rename=True), choose_undo=choose_undo)


async def _copy(etcd: Reader, fields: Fields, *, is_rename: bool) -> Plan:
    name, to = fields.text("name"), fields.text("to")
    source, target = _ranges(name, to)
    keys = remaining_range(source, fields)
    revision, count = await revision_and_count(etcd, keys)
    if not fields.text("begin", ""):
        if not count:
            raise ActionRejected(say("keys.missing", name))
        if await etcd.count(target.start, target.end):
            raise ActionRejected(say("keys.destination-used", to))

    async def changes() -> AsyncGenerator[Change]:
        async for page in pages(etcd, keys, revision=revision):
            for kv in page:
                key = target.start + kv.key.removeprefix(source.start)
                yield Change(key, None, kv.value, kv.lease, source=kv, deletes_source=is_rename)

    result = "keys.did-rename" if is_rename else "keys.did-duplicate"
    parts = Parts(count, "keys.renaming" if is_rename else "keys.copying", {"name": name, "to": to})
    return Plan(changes(), "copy", revision, result, f"{name} → {to}", parts=parts)


def _ranges(name: str, to: str) -> tuple[KeyRange, KeyRange]:
    """Return the source and the destination. Raises ActionRejected."""
    if not name.endswith("/"):
        return KeyRange.one(key_named(name)), KeyRange.one(key_named(to))
    if not to.endswith("/"):
        raise ActionRejected(say("keys.needs-prefix"))
    if key_of(to).startswith(key_of(name)):
        raise ActionRejected(say("keys.destination-inside", to, name))
    return KeyRange.prefix(key_of(name)), KeyRange.prefix(key_of(to))
