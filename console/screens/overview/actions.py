"""Leadership transfer and learner promotion.

The console does not remove members, because that cannot be undone.
"""

from collections.abc import Iterator, Sequence
from contextlib import AbstractAsyncContextManager, nullcontext

from ....client.aio.client import AsyncClient
from ....client.operations.members import Member
from ...fields import Fields
from ...member_state import MemberState, names_of
from ...screen import ActionRejected, ActionResult, Writer
from ...sentences import say
from ...sources.members import Members


def available(members: Sequence[MemberState]) -> Iterator[tuple[str, str]]:
    """Yield the name and the target member of each action that is currently possible."""
    for each in members:
        if each.role == "follows" and any(other.role == "leads" for other in members):
            yield "lead", each.name
        elif each.role == "learns" and not each.is_lagging:
            yield "promote", each.name


async def move_leader(writer: Writer, fields: Fields) -> ActionResult:
    """Transfer leadership to ``member``."""
    name = fields.text("member")
    members = await writer.etcd.members.list()
    target = _find(members, name)
    leader = (await writer.etcd.maintenance.status()).leader
    async with client_for_members(writer, await writer.context.use(Members)) as etcd:
        await etcd.maintenance.move_leader(target)
    names = names_of(members)
    undo = ("lead", {"member": names[leader]}) if leader in names and leader != target.id else None
    return ActionResult(say("overview.did-lead", name), f"member {name}", undo)


async def promote(writer: Writer, fields: Fields) -> ActionResult:
    """Promote the learner ``member`` to a voter."""
    name = fields.text("member")
    await writer.etcd.members.promote(_find(await writer.etcd.members.list(), name))
    return ActionResult(say("overview.did-promote", name), f"member {name}")


def client_for_members(writer: Writer, source: Members) -> AbstractAsyncContextManager[AsyncClient]:
    """Return a client that can address every monitored member, even one that is no endpoint."""
    config = source.direct_config
    return AsyncClient(config=config) if config else nullcontext(writer.etcd)


def _find(members: Sequence[Member], name: str) -> Member:
    """Return the member with this label, or raise ActionRejected."""
    names = names_of(members)
    member = next((each for each in members if names[each.id] == name), None)
    if member is None:
        raise ActionRejected(say("overview.no-member", name))
    return member
