"""What can be done with keys. Each write holds only if nobody has written meanwhile."""

from __future__ import annotations

from typing import Final

from ....client.aio.client import AsyncClient
from ....client.errors import InvalidArgument, LeaseNotFound
from ....client.results import KeyValue
from ...fields import Fields
from ...guarded import Write, write
from ...key_range import KeyRange
from ...names import key_of, name_of
from ...reading import each_at, names_in, pages
from ...screen import ActionRejected, ActionResult, Writer
from ...sentences import say
from ...sources.deletions import Deleted
from ...values import is_kubernetes, text_in, with_line_ends_of
from .outcome import MAX_NAMES, Outcome, about, undo_of

PART_KEYS: Final = 5_000
PART_BYTES: Final = 64 << 20
"""How much is written before the page is told how far it is."""
READ_SECONDS: Final = 300.0
"""How long it may take to find what was deleted, a million revisions ago, too."""


async def save(writer: Writer, fields: Fields) -> ActionResult:
    """Write a new ``value`` of a key ``name``.

    ``known``: the revision that has made the value that the person has seen; 0: there was none.
    """
    name, known, text = fields.text("name"), fields.number("known"), fields.text("value")
    if not name or name.endswith("/"):
        raise ActionRejected(say("keys.needs-name"))
    key = key_of(name)
    found = await writer.etcd.range(key)
    before = own(found[0]) if found else None
    if (before.mod_revision if before else 0) != known:
        raise ActionRejected(say("keys.changed-meanwhile" if known else "keys.exists", name))
    if before is not None:
        text = with_line_ends_of(text_in(before.value) or "", text)
    written = await write(writer.etcd, [Write(key, _encoded(text), known)])
    undo = undo_of([key], written, found.revision)
    return Outcome.of(written, found.revision, fields).done("keys.did-save", name, undo)


async def delete(writer: Writer, fields: Fields) -> ActionResult:
    """Delete a key ``name``, or a ``folder``, but nothing that has changed since ``known``.

    ``word``: what has to be typed in production. A large folder is deleted in parts.
    """
    if writer.word and fields.text("word", "") != writer.word:
        raise ActionRejected(say("keys.word", writer.word))
    known, folder = fields.number("known"), fields.text("folder", "")
    name = folder or fields.text("name")
    keys = KeyRange.prefix(key_of(folder)) if folder else KeyRange.one(key_of(name))
    seen, left, writes = 0, 0, []
    async for page in pages(writer.context.etcd, _rest_of(keys, fields)):
        seen = seen or page.revision
        writes += [Write(own(kv).key, None, min(kv.mod_revision, known)) for kv in page]
        left = page.count - len(page)
        if len(writes) >= PART_KEYS:
            break
    written = await write(writer.etcd, writes)
    outcome = Outcome.of(written, seen, fields)
    if left and not written.trouble:
        following = {"begin": name_of(writes[-1].key + b"\0"), "known": known, "word": writer.word}
        return outcome.part("keys.deleting", left, folder, following)
    undo = undo_of([each.key for each in writes], written, seen)
    if undo is None or outcome.count > written.count:
        undo = "bring-back", {"folder": folder, "since": outcome.seen + 1}
    return outcome.done("keys.did-delete", name, undo)


def _rest_of(keys: KeyRange, fields: Fields) -> KeyRange:
    """Return the keys that the earlier parts of an action have left: those from ``begin`` on."""
    return KeyRange(max(key_of(fields.text("begin", "")), keys.start), keys.end)


async def restore(writer: Writer, fields: Fields) -> ActionResult:
    """Make keys ``names`` what they were ``at`` a revision, unless they changed after ``known``.

    Those that did not exist are deleted.
    """
    at, known, reader = fields.number("at"), fields.number("known"), writer.context.etcd
    keys = [key_of(str(name)) for name in fields.list("names")[:MAX_NAMES]]
    seen = (await reader.range(keys[0], keys_only=True)).revision if keys else 0
    now = dict([each async for each in each_at(reader, dict.fromkeys(keys, 0))])
    writes = [
        await _former(writer.etcd, key, before, now[key], known)
        async for key, before in each_at(reader, dict.fromkeys(keys, at))
    ]
    written = await write(writer.etcd, writes)
    what = (
        "keys.did-delete" if all(each.value is None for each in writes) else "keys.did-bring-back"
    )
    return Outcome.of(written, seen, fields).done(what, about(keys), undo_of(keys, written, seen))


async def _former(
    etcd: AsyncClient, key: bytes, before: KeyValue | None, now: KeyValue | None, known: int
) -> Write:
    """Return the write that makes a key what it was."""
    seen = min(own(now).mod_revision, known) if now else 0
    if before is None:
        return Write(key, None, seen)
    lease = 0 if now else await _if_alive(etcd, before.lease)
    return Write(key, own(before).value, seen, lease)


async def _if_alive(etcd: AsyncClient, lease_id: int) -> int:
    """Return the id of a lease; 0 if it has ended."""
    if not lease_id:
        return 0
    try:
        await etcd.leases.time_to_live(lease_id)
    except LeaseNotFound:
        return 0
    return lease_id


async def bring_back(writer: Writer, fields: Fields) -> ActionResult:
    """Write again what a ``folder`` has lost, without what had a lease.

    Either what was deleted ``since`` a revision, as it was last; or what existed ``at`` one, as it
    was then. Much of it is brought back in parts.
    """
    folder, reader = fields.text("folder"), writer.context.etcd
    whole = KeyRange.prefix(key_of(folder))
    keys = _rest_of(whole, fields)
    seen = (await reader.range(keys.start, keys.end, limit=1, keys_only=True)).revision
    since, at = fields.number("since", 0), fields.number("at", 0)
    if since:
        until = fields.number("seen", 0) or seen  # that of the first part, so that all share it
        if max(since - 1, until) > seen:  # the watch would wait for that revision
            raise InvalidArgument(f"since and seen must not be after the current revision, {seen}")
        found = await writer.context.use(Deleted, whole, since, until, timeout_seconds=READ_SECONDS)
        former = {key: revision for key, revision in found.last_seen.items() if key in keys}
    else:
        former = dict.fromkeys(await names_in(reader, keys, revision=at), at)
    left = sorted(former.keys() - await names_in(reader, keys))
    writes, size, count = [], 0, 0
    async for key, kv in each_at(reader, {key: former[key] for key in left}):
        count += 1
        if kv is not None and not kv.lease:
            writes.append(Write(key, own(kv).value, 0))
            size += len(kv.value)
        if len(writes) >= PART_KEYS or size >= PART_BYTES:
            break
    written = await write(writer.etcd, writes)
    outcome = Outcome.of(written, seen, fields)
    if count < len(left) and not written.trouble:
        following = {"begin": name_of(left[count]), "since": since, "at": at}
        return outcome.part("keys.bringing-back", len(left) - count, folder, following)
    is_whole = outcome.count == written.count
    undo = undo_of([each.key for each in writes], written, seen) if is_whole else None
    return outcome.done("keys.did-bring-back", folder, undo)


def own(kv: KeyValue) -> KeyValue:
    """Return a key that people may write. Raises CannotDo if it belongs to Kubernetes."""
    if is_kubernetes(kv.key, kv.value):
        raise ActionRejected(say("keys.kubernetes", name_of(kv.key)))
    return kv


def _encoded(text: str) -> bytes:
    try:
        return text.encode()
    except UnicodeEncodeError as error:
        raise InvalidArgument(f"the value is no text: {error.reason}") from None
