"""Display and deletion of the keys that block locks."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from ....client.operations.compare import mod_revision
from ....client.operations.txn import Txn, delete
from ...fields import Fields
from ...leases import lease_name
from ...names import name_of
from ...screen import ActionRejected, ActionResult, Writer
from ...sentences import say
from ...sources.claims import Claims
from ...sources.queues import Claim, parse_claim_key
from ...values import is_kubernetes
from ...view_context import ViewContext
from ..keys.ownership import owner_of

MAX_RANGES: Final = 20
"""The number of key ranges that are scanned for a user who may not read all keys."""


async def claim_sources(context: ViewContext) -> Sequence[Claims]:
    """Return a source for each key range that the user may read."""
    present = await context.present()
    return [await context.use(Claims, each) for each in present.readable[:MAX_RANGES]]


def blocker_row(blocker: Claim) -> Mapping[str, Any]:
    """Describe a blocker for the page."""
    name = parse_claim_key(blocker.key)
    return {
        "key": name_of(blocker.key),
        "kind": blocker.blocker,
        "is_claim_shaped": name is not None and name.prefix == blocker.prefix,
        "can_delete": blocker.is_stuck,
        "lease": lease_name(blocker.lease),
        "since": blocker.joined,
        "known": blocker.mod_revision,
    }


async def delete_blocker(writer: Writer, fields: Fields) -> ActionResult:
    """Delete a key that the screen reports as blocking a lock. Any other key is rejected.

    So is a key that Kubernetes or a recipe owns, such as a release under a lock's prefix.

    Fields:
        key: The key's name.
        known: The mod revision that the user saw. The key is kept if it has changed since.
        word: The cluster's name, in production.
    """
    writer.require_word(fields)
    name, known = fields.text("key"), fields.number("known")
    changed = ActionRejected(say("locks.blocker-changed", name))
    listed = (each for source in await claim_sources(writer.context) for each in source.blockers)
    blocker = next((each for each in listed if each.is_stuck and name_of(each.key) == name), None)
    if blocker is None or blocker.mod_revision != known:
        raise changed
    if (current := await writer.etcd.get(blocker.key)) is None:
        raise changed
    if is_kubernetes(current.key, current.value):
        raise ActionRejected(say("keys.kubernetes", name))
    owner = owner_of(current.key, current.value, current.lease)
    if owner is not None and owner.kind != "orphan":
        raise ActionRejected(say("locks.blocker-protected", name))
    deletion = Txn().when(mod_revision(blocker.key) == known).then(delete(blocker.key))
    result = await writer.etcd.commit(deletion)
    if not result.succeeded:
        raise changed
    about = f"key {name}, which blocked lock {blocker.lock}"
    return ActionResult(say("locks.did-unblock", name), about, revision=result.revision)
