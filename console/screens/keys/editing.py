"""Plans for saving a value, changing a TTL and deleting keys."""

from collections.abc import AsyncGenerator

from ....client.errors import InvalidArgument
from ....client.results import KeyValue
from ...fields import Fields
from ...key_range import KeyRange
from ...names import key_of, name_of
from ...reader import Reader
from ...reading import pages
from ...screen import ActionRejected
from ...sentences import say
from ...values import text_in, with_line_ends_of
from ...view_context import ViewContext
from .outcome import Outcome, Undo
from .plan import Change, Parts, Plan, only, remaining_range, revision_and_count
from .ttl import LeaseCache, is_console_lease, ttl_in


async def save(context: ViewContext, fields: Fields) -> Plan:
    """Plan to write ``value`` to the key ``name``.

    ``known`` is the mod revision that the user saw, or 0 for a new key. With a ``ttl`` in seconds,
    the key gets a new lease. Otherwise it keeps its own.
    """
    name, text = fields.text("name"), fields.text("value")
    key = key_named(name)
    current, revision = await _read_unchanged(context.etcd, key, fields.number("known"))
    if current is not None:
        text = with_line_ends_of(text_in(current.value) or "", text)
    change = Change(key, current, _encoded(text), new_ttl_seconds=ttl_in(fields, 0))
    return Plan(only(change), "user", revision, "keys.did-save", name)


async def set_ttl(context: ViewContext, fields: Fields) -> Plan:
    """Plan to move the key ``name`` to a new lease of ``ttl`` seconds, or to no lease for 0.

    The other keys of its former lease are not affected. ``known`` is as in :func:`save`.
    """
    name, ttl_seconds = fields.text("name"), ttl_in(fields)
    current, revision = await _read_unchanged(context.etcd, key_named(name), fields.number("known"))
    if current is None:
        raise ActionRejected(say("keys.missing", name))
    former = None
    if is_console_lease(current.lease):
        former = await LeaseCache(context.etcd).get(current.lease)

    def choose_undo(outcome: Outcome, restore: Undo | None) -> Undo | None:
        if former is None:
            return restore
        # The former lease may have been revoked, so an equivalent one replaces it.
        return "set-ttl", {"name": name, "known": outcome.revision, "ttl": max(former.ttl, 1)}

    change = Change(current.key, current, current.value, lease=0, new_ttl_seconds=ttl_seconds)
    result = "keys.did-set-ttl" if ttl_seconds else "keys.did-remove-ttl"
    return Plan(only(change), "user", revision, result, name, choose_undo=choose_undo)


async def delete(context: ViewContext, fields: Fields) -> Plan:
    """Plan to delete the key ``name`` or the prefix ``folder``.

    Keys that changed after the revision ``known`` are skipped.
    """
    known, prefix = fields.number("known"), fields.text("folder", "")
    name = prefix or fields.text("name")
    whole = KeyRange.prefix(key_of(prefix)) if prefix else KeyRange.one(key_of(name))
    keys = remaining_range(whole, fields)
    revision, count = await revision_and_count(context.etcd, keys)

    async def changes() -> AsyncGenerator[Change]:
        async for page in pages(context.etcd, keys, revision=revision):
            for kv in page:
                yield Change(kv.key, kv, None)

    def choose_undo(outcome: Outcome, restore: Undo | None) -> Undo:
        return restore or ("bring-back", {"folder": prefix, "since": outcome.seen + 1})

    parts = Parts(count, "keys.deleting", {"folder": prefix, "known": known})
    return Plan(changes(), "user", revision, "keys.did-delete", name, known, parts, choose_undo)


def key_named(name: str) -> bytes:
    """Return the key that a name stands for. Raises ActionRejected if it names a prefix."""
    if not name or name.endswith("/"):
        raise ActionRejected(say("keys.needs-name"))
    return key_of(name)


async def _read_unchanged(etcd: Reader, key: bytes, known: int) -> tuple[KeyValue | None, int]:
    """Return a key and the store's revision. Raises ActionRejected if the key has changed."""
    found = await etcd.range(key)
    current = found[0] if found else None
    if (current.mod_revision if current else 0) != known:
        sentence = "keys.changed-meanwhile" if known else "keys.exists"
        raise ActionRejected(say(sentence, name_of(key)))
    return current, found.revision


def _encoded(text: str) -> bytes:
    try:
        return text.encode()
    except UnicodeEncodeError as error:
        raise InvalidArgument(f"value must be valid Unicode: {error.reason}") from None
