"""Lease revocation, which releases the locks that depend on the lease."""

from collections.abc import Mapping
from hashlib import sha256
from typing import Any, Final

from ...fields import Fields
from ...leases import lease_id, lease_name
from ...names import name_of
from ...screen import ActionRejected, ActionResult, Writer
from ...sentences import say
from ...values import is_kubernetes
from ...view_context import ViewContext

MAX_LISTED: Final = 1_000
"""The number of keys that the confirmation lists. Its count includes all keys."""


async def keys_of_lease(context: ViewContext, thing: str) -> Mapping[str, Any]:
    """Return the keys that revoking a lease would delete."""
    found = await context.etcd.time_to_live(lease_id(thing), keys=True)
    return {
        "names": [name_of(key) for key in found.keys[:MAX_LISTED]],
        "count": len(found.keys),
        "known": _fingerprint(found.keys),
    }


async def revoke_lease(writer: Writer, fields: Fields) -> ActionResult:
    """Revoke a lease, which deletes its keys.

    Fields:
        lease: The lease ID in hex.
        known: The fingerprint from :func:`keys_of_lease`. The lease is kept if its keys differ.
        word: The cluster's name, in production.
    """
    writer.require_word(fields)
    lease = lease_id(fields.text("lease"))
    found = await writer.etcd.leases.time_to_live(lease, keys=True)
    if _fingerprint(found.keys) != fields.text("known"):
        raise ActionRejected(say("locks.other-keys"))
    first = await writer.etcd.get(found.keys[0]) if found.keys else None
    if first is not None and is_kubernetes(first.key, first.value):
        raise ActionRejected(say("keys.kubernetes", name_of(first.key)))
    revoked = await writer.etcd.leases.revoke(lease)
    about = f"lease {lease_name(lease)}, {len(found.keys)} keys"
    return ActionResult(say("locks.did-end", len(found.keys)), about, revision=revoked.revision)


def _fingerprint(keys: tuple[bytes, ...]) -> str:
    return sha256(b"\0".join(sorted(keys))).hexdigest()[:16]
