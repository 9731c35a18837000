"""Ends leases, and with them the locks that their programs hold."""

from __future__ import annotations

from collections.abc import Mapping
from hashlib import sha256
from typing import Any, Final

from ...fields import Fields
from ...leases import lease_id, lease_name
from ...names import name_of
from ...screen import ActionRejected, ActionResult, Writer
from ...sentences import say
from ...values import KUBERNETES
from ...view_context import ViewContext

MAX_LISTED: Final = 1_000
"""How many keys are listed before somebody ends a lease; the number is that of all."""


async def keys_of_lease(context: ViewContext, thing: str) -> Mapping[str, Any]:
    """Return the keys that vanish with a lease."""
    found = await context.etcd.time_to_live(lease_id(thing), keys=True)
    return {
        "names": [name_of(key) for key in found.keys[:MAX_LISTED]],
        "count": len(found.keys),
        "known": _mark_of(found.keys),
    }


async def end_lease(writer: Writer, fields: Fields) -> ActionResult:
    """End a ``lease``, whose keys vanish with it.

    ``known``: what :func:`keys_of_lease` has said, so that nobody ends more than they have seen.
    ``word``: what has to be typed in production.
    """
    if writer.word and fields.text("word", "") != writer.word:
        raise ActionRejected(say("keys.word", writer.word))
    lease = lease_id(fields.text("lease"))
    found = await writer.etcd.leases.time_to_live(lease, keys=True)
    if _mark_of(found.keys) != fields.text("known"):
        raise ActionRejected(say("locks.other-keys"))
    first = await writer.etcd.get(found.keys[0]) if found.keys else None
    if first is not None and first.value.startswith(KUBERNETES):
        raise ActionRejected(say("keys.kubernetes", name_of(first.key)))
    ended = await writer.etcd.leases.revoke(lease)
    about = f"lease {lease_name(lease)}, {len(found.keys)} keys"
    return ActionResult(say("locks.did-end", len(found.keys)), about, revision=ended.revision)


def _mark_of(keys: tuple[bytes, ...]) -> str:
    """Return a mark that other keys would not have."""
    return sha256(b"\0".join(sorted(keys))).hexdigest()[:16]
