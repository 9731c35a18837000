"""Plans for restoring keys from etcd's history."""

from collections.abc import AsyncGenerator, Mapping
from typing import Final

from ....client.errors import InvalidArgument
from ....client.results import KeyValue
from ...fields import Fields
from ...key_range import KeyRange
from ...names import key_of
from ...reading import each_at, names_in
from ...sources.deletions import Deleted
from ...view_context import ViewContext
from .outcome import MAX_NAMES
from .plan import Change, Parts, Plan, remaining_range, revision_and_count

READ_SECONDS: Final = 300.0
"""The timeout for finding deleted keys, which may mean reading a million revisions."""


async def restore_keys(context: ViewContext, fields: Fields) -> Plan:
    """Plan to return the keys ``names`` to their state at the revision ``at``.

    Keys that did not exist then are deleted. Keys that changed after ``known`` are skipped.
    """
    at, known, etcd = fields.number("at"), fields.number("known"), context.etcd
    keys = [key_of(str(name)) for name in fields.list("names")[:MAX_NAMES]]
    revision = (await etcd.range(keys[0], keys_only=True)).revision if keys else 0
    current = dict([each async for each in each_at(etcd, dict.fromkeys(keys, 0))])
    former = dict([each async for each in each_at(etcd, dict.fromkeys(keys, at))])

    async def changes() -> AsyncGenerator[Change]:
        for key, before in former.items():
            if before or current[key]:
                yield _revert(key, before, current[key])

    result = "keys.did-bring-back" if any(former.values()) else "keys.did-delete"
    return Plan(changes(), "history", revision, result, known=known)


def _revert(key: bytes, before: KeyValue | None, current: KeyValue | None) -> Change:
    if before is None:
        return Change(key, current, None)
    if current and current.lease and current.value != before.value:
        # Only the value is restored, because a client may be keeping the current lease alive.
        return Change(key, current, before.value)
    return Change(key, current, before.value, before.lease)


async def restore_prefix(context: ViewContext, fields: Fields) -> Plan:
    """Plan to recreate the missing keys of the prefix ``folder``. Nothing is overwritten.

    With ``since``, the keys deleted from that revision on get their last values. With ``at``, the
    keys that existed at that revision get the values that they had then.
    """
    prefix, since, at = fields.text("folder"), fields.number("since", 0), fields.number("at", 0)
    whole, etcd = KeyRange.prefix(key_of(prefix)), context.etcd
    keys = remaining_range(whole, fields)
    revision, _ = await revision_and_count(etcd, keys)
    if since:
        until = fields.number("seen", 0) or revision  # All parts share the first part's lookup.
        if max(since - 1, until) > revision:  # The watch would wait for that revision.
            text = f"since and seen must not be after the current revision, {revision}"
            raise InvalidArgument(text)
        deleted = await context.use(Deleted, whole, since, until, timeout_seconds=READ_SECONDS)
        former: Mapping[bytes, int] = deleted.last_seen
    else:
        former = dict.fromkeys(await names_in(etcd, keys, revision=at), at)
    existing = await names_in(etcd, keys)
    missing = {key: former[key] for key in sorted(former) if key in keys and key not in existing}

    async def changes() -> AsyncGenerator[Change]:
        async for key, before in each_at(etcd, missing):
            if before is not None:
                yield _revert(key, before, None)

    parts = Parts(len(missing), "keys.bringing-back", {"folder": prefix, "since": since, "at": at})
    # Most prefixes have had locks or expired keys, which must not prevent a restore.
    defaults = {"protected": "skip", "expired": "skip"}
    result = "keys.did-bring-back"
    return Plan(changes(), "history", revision, result, prefix, parts=parts, defaults=defaults)
