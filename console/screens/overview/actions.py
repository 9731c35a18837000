"""What can be done with members. None is ever removed here: that cannot be undone."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ....client.operations.members import Member
from ...fields import Fields
from ...screen import ActionRejected, ActionResult, Writer
from ...sentences import say
from ...standing import Standing, names_of


def possible(members: Sequence[Standing]) -> Iterator[tuple[str, str]]:
    """Yield what can be done now: the action, and the member."""
    for each in members:
        if each.role == "follows" and any(other.role == "leads" for other in members):
            yield "lead", each.name
        elif each.role == "learns" and not each.is_late:
            yield "promote", each.name


async def lead(writer: Writer, fields: Fields) -> ActionResult:
    """Let another ``member`` lead."""
    name = fields.text("member")
    members = await writer.etcd.members.list()
    target = _find(members, name)
    leader = (await writer.etcd.maintenance.status()).leader
    await writer.etcd.maintenance.move_leader(target)
    names = names_of(members)
    undo = ("lead", {"member": names[leader]}) if leader in names and leader != target.id else None
    return ActionResult(say("overview.did-lead", name), f"member {name}", undo)


async def promote(writer: Writer, fields: Fields) -> ActionResult:
    """Let a learner vote."""
    name = fields.text("member")
    await writer.etcd.members.promote(_find(await writer.etcd.members.list(), name))
    return ActionResult(say("overview.did-promote", name), f"member {name}")


def _find(members: Sequence[Member], name: str) -> Member:
    """Return the member with a name. Raises CannotDo."""
    names = names_of(members)
    found = next((each for each in members if names[each.id] == name), None)
    if found is None:
        raise ActionRejected(say("overview.no-member", name))
    return found
