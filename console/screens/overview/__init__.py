"""Is everything all right, and what would happen if a member stopped?"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import Any, Final

from ....client.doctor.observations import Observations
from ....client.operations.maintenance import Status
from ...notes import Notes
from ...screen import Screen, View
from ...sentences import Sentence, say, when
from ...sources.examination import Examination
from ...sources.members import Members
from ...standing import Standing, standings_at
from ...view_context import ViewContext
from . import actions
from .findings import for_page, observed
from .headline import Store, headline
from .lanes import timeline
from .lately import lately
from .picture import picture
from .stopping import consequence, without

RATE_SECONDS: Final = 10.0
"""Over how long changes are counted: a number that changes all the time cannot be read."""


async def view(context: ViewContext, thing: str) -> View:
    """Show the members, and what happens if those that ``thing`` names, with commas, stop."""
    present = await context.present_if_known()
    source = await context.use(Members)
    if context.moment.is_now:
        members = source.standings
        told = _worth_a_look(source, await context.use_if_known(Examination))
    else:
        members = _then(context, source.standings)
        told = {"title": _title_then(members)}
    wanted = thing.split(",")
    stopped = [each.name for each in members if each.name in wanted]
    return told | {
        "picture": picture(members, stopped),
        "stopped": stopped,
        "then": _then_said(members, stopped),
        "ifs": [(each.name, _context(each), consequence(members, [each.name])) for each in members],
        "rate": _rate(context.notes, context.seconds or time.time()),
        "lately": await lately(context, present.readable if present else ()),
        "timeline": timeline(context.notes, {each.name for each in source.standings}),
    }


def _worth_a_look(source: Members, examination: Examination | None) -> dict[str, Any]:
    """Return the doctor's findings, and what can be said and done because of the members."""
    members = source.standings
    seen = examination.seen if examination else Observations(())
    seen = observed(seen, source.members, source.answers.values(), without(members))
    findings = source.etcd.judge(seen)
    statuses = [each.status for each in source.answers.values() if each.is_up and each.status]
    store = replace(_store(statuses), alarms=seen.alarms)
    return {
        "title": headline(members, store, Counter(each.severity for each in findings)),
        "findings": list(for_page(findings, source.members)),
        "checked": when(examination.seconds) if examination else None,
        "is_open": seen.authenticates is False,
        "space": [store.bytes, store.quota_bytes],
        "may": list(actions.possible(members)),
    }


def _store(statuses: Collection[Status]) -> Store:
    quotas = [each.db_size_quota_bytes for each in statuses if each.db_size_quota_bytes]
    largest = max((each.db_size_bytes for each in statuses), default=0)
    return Store(bytes=largest, quota_bytes=min(quotas, default=0))


def _then(context: ViewContext, present: Sequence[Standing]) -> Sequence[Standing]:
    """Return how the members were; if nobody has noted it, only which there are now."""
    noted = standings_at(context.notes, context.seconds) if context.seconds else ()
    return noted or [Standing(each.name, None, each.is_learner) for each in present]


def _title_then(members: Sequence[Standing]) -> Sequence[Sentence]:
    if all(each.role is None for each in members):
        return [say("overview.not-noted"), say("overview.not-noted-more")]
    return headline(members, Store(), {})


def _context(member: Standing) -> str:
    return "gone" if not member.is_up else "late" if member.is_late else ""


def _then_said(members: Sequence[Standing], stopped: Sequence[str]) -> Sequence[Sentence]:
    """Say what happens if several members stop together, and how many more may."""
    if not stopped:
        return ()
    left = without(members, stopped)
    more = [say("overview.spare", left.spare)] if left.has_quorum else []
    return [*consequence(members, stopped), *more]


def _rate(notes: Notes, seconds: float) -> float | None:
    """Return how many changes were made a second until a time; None: nobody knows."""
    last, before = notes.revision_at(seconds), notes.revision_at(seconds - RATE_SECONDS)
    return None if last is None or before is None else (last - before) / RATE_SECONDS


SCREEN: Final = Screen(view, actions={"lead": actions.lead, "promote": actions.promote})
