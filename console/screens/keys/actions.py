"""The actions of the Keys screen: each one checks a plan against the safeguards and applies it."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import aclosing
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from ....client.errors import InvalidArgument, Refused
from ...fields import Fields
from ...guarded import Write, Written, write
from ...names import name_of
from ...screen import Action, ActionResult, Writer
from ...view_context import ViewContext
from . import copying, editing, exchange, restoring
from .outcome import Outcome, about, undo_of
from .plan import Change, Origin, Plan, Planner
from .review import Review, review_of
from .safeguards import Choices, Inspector, requires_word
from .ttl import new_lease_id, revoke_unused

PART_KEYS: Final = 5_000
PART_BYTES: Final = 64 << 20
"""The most that one request changes under a prefix before it reports progress."""

_PLANNERS: Final[Mapping[str, Planner]] = {
    "save": editing.save,
    "set-ttl": editing.set_ttl,
    "delete": editing.delete,
    "restore": restoring.restore_keys,
    "bring-back": restoring.restore_prefix,
    "duplicate": copying.duplicate,
    "rename": copying.rename,
    "import": exchange.import_file,
}


@dataclass(slots=True)
class _Part:
    """The changes that one request applies."""

    changes: list[Change] = field(default_factory=list)
    withheld: int = 0
    needs_word: bool = False
    next_key: bytes | None = None
    """The key at which the next part starts, or None if this is the last part."""


async def preview_action(context: ViewContext, fields: Fields) -> Review:
    """Summarize what an ``action`` would do with its ``fields``, without writing."""
    name = fields.text("action")
    if name not in _PLANNERS:
        raise InvalidArgument(f"action must be one of {', '.join(_PLANNERS)}; got {name!r:.40}")
    plan = await _PLANNERS[name](context, Fields(fields.mapping("fields")))
    return await review_of(context.etcd, plan)


async def _run(planner: Planner, writer: Writer, fields: Fields) -> ActionResult:
    """Apply the next part of an action.

    In addition to the planner's fields, every action takes those of :class:`.Choices`, and
    ``word``, the cluster's name. Production requires it for deletions, TTL changes and risks.
    """
    plan = await planner(writer.context, fields)
    choices = Choices.of(fields, plan.defaults)
    inspector = Inspector(writer.context.etcd, plan.origin, fields.number("seen", plan.revision))
    part = await _next_part(plan, inspector, choices)
    word = fields.text("word", "")
    if part.needs_word:
        writer.require_word(fields)

    writes, written = await _apply(writer, plan, part.changes)
    outcome = Outcome.of(written, plan.revision, part.withheld, fields)
    if plan.parts and part.next_key is not None and not written.error:
        left = plan.parts.remaining - len(part.changes) - part.withheld
        rest = {**plan.parts.fields, **choices.to_fields(), "begin": name_of(part.next_key)}
        return outcome.part(plan.parts.progress, left, plan.name, rest | {"word": word})
    is_only_part = outcome.count == written.count
    restore = undo_of(writes, written, plan.revision) if is_only_part else None
    name = plan.name or about([each.key for each in writes])
    return outcome.done(plan.result, name, plan.choose_undo(outcome, restore))


async def _next_part(plan: Plan, inspector: Inspector, choices: Choices) -> _Part:
    """Collect the changes that the safeguards allow. Raises ActionRejected."""
    part, size = _Part(), 0
    async with aclosing(plan.changes) as changes:
        async for change in changes:
            is_full = len(part.changes) + part.withheld >= PART_KEYS or size >= PART_BYTES
            if plan.parts and is_full:
                part.next_key = (change.source or change).key
                break
            size += change.size
            verdict = await inspector.assess(change)
            if allowed := choices.resolve(change, verdict):
                part.changes.append(allowed)
                if verdict.risk is not None or requires_word(change, plan.origin):
                    part.needs_word = True
            else:
                part.withheld += 1
    return part


async def _apply(
    writer: Writer, plan: Plan, changes: Sequence[Change]
) -> tuple[Sequence[Write], Written]:
    """Grant the new leases, write the changes, and revoke the leases that are left unused."""
    granted = {ttl: new_lease_id() for ttl in {each.new_ttl_seconds for each in changes} if ttl}
    writes = [
        _write_of(each, granted.get(each.new_ttl_seconds, each.lease), plan.known)
        for each in changes
    ]
    try:
        for ttl_seconds, lease in granted.items():
            await writer.etcd.leases.grant(ttl_seconds, id=lease)
        written = await write(writer.etcd, writes)
    except Refused:  # After any other error, a write may still be in flight and need its lease.
        await revoke_unused(writer.etcd, granted.values())
        raise
    skipped = set(written.skipped)
    attached = {each.lease for each in writes if name_of(each.key) not in skipped}
    candidates = {*granted.values(), *_vacated_leases(changes, plan.origin)}
    await revoke_unused(writer.etcd, (lease for lease in candidates if lease not in attached))
    return writes, written


def _vacated_leases(changes: Sequence[Change], origin: Origin) -> Iterator[int]:
    """Yield the leases that keys leave. Delete keeps the lease, so that Undo can reattach it."""
    for each in changes:
        if each.current and (each.changes_lease or (each.value is None and origin == "history")):
            yield each.current.lease


def _write_of(change: Change, lease: int | None, known: int | None) -> Write:
    revision = change.current.mod_revision if change.current else 0
    if revision and known is not None:
        revision = min(revision, known)  # The comparison fails if the key changed after `known`.
    deletion = None
    if change.source and change.deletes_source:
        deletion = Write(change.source.key, None, change.source.mod_revision)
    return Write(change.key, change.value, revision, lease, deletion)


ACTIONS: Final[Mapping[str, Action]] = {
    name: partial(_run, planner) for name, planner in _PLANNERS.items()
}
