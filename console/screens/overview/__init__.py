"""The Overview screen: cluster health, members, maintenance and failure simulation."""

import time
from collections.abc import Sequence
from typing import Any, Final

from ....client.doctor.observations import Observations
from ...member_state import MemberState, live_statuses, member_states_at
from ...notes import Notes
from ...screen import Screen, View
from ...sentences import Sentence, say, when
from ...sources.diagnostics import Diagnostics
from ...sources.members import Members
from ...view_context import ViewContext
from . import actions, maintenance
from .diagram import diagram_of
from .failure_simulation import consequence, without
from .findings import findings_json, updated
from .headline import Headline, headline, past_headline
from .lanes import timeline
from .maintenance_plan import plan
from .recent_events import recent_events
from .table import member_rows, quorum_of

RATE_SECONDS: Final = 10.0
"""The window over which the write rate is averaged, so that the number is steady enough to read."""


async def view(context: ViewContext, thing: str) -> View:
    """Show the cluster. ``thing`` is a comma-separated list of members to simulate as stopped."""
    present = await context.present_if_known()
    source = await context.use(Members)
    events = await recent_events(context, present.readable if present else ())
    if context.moment.is_now:
        examination = await context.use_if_known(Diagnostics)
        members = source.states
        health = _current_health(source, examination)
    else:
        members = _past_states(context, source.states)
        health = _headline_json(past_headline(members)) | {"members": member_rows(members)}
    stopped = [each.name for each in members if each.name in thing.split(",")]
    return health | {
        "quorum": quorum_of(members),
        "picture": diagram_of(members, stopped, has_alarm=bool(health.get("alarms"))),
        "stopped": stopped,
        "then": _simulation_result(members, stopped),
        "ifs": [(each.name, _style(each), consequence(members, [each.name])) for each in members],
        "rate": _write_rate(context.notes, context.seconds or time.time()),
        "lately": events,
        "timeline": timeline(context.notes, {each.name for each in source.states}),
    }


def _current_health(source: Members, examination: Diagnostics | None) -> dict[str, Any]:
    """Return the parts of the view that depend on live status responses."""
    members, reports = source.states, source.reports.values()
    observations = updated(
        examination.observations if examination else Observations(()),
        source.members,
        reports,
        has_leader=bool(without(members).leaders),
    )
    findings, alarms = source.etcd.judge(observations), observations.alarms
    severities = [each.severity for each in findings]
    run = maintenance.maintenance_of(source.notes)
    statuses = live_statuses(reports)
    quotas = [each.db_size_quota_bytes for each in statuses if each.db_size_quota_bytes > 0]
    return _headline_json(headline(members, alarms, severities, run.defragmenting)) | {
        "members": member_rows(members, alarms, run.defragmenting),
        "alarms": sorted({alarm.type.name for alarm in alarms}),
        "maintenance": plan(members, alarms, run.progress),
        "findings": list(findings_json(findings, source.members, members)),
        "checked": when(examination.finished_at) if examination else None,
        "is_open": observations.authenticates is False,
        "space": [
            max((each.db_size_bytes for each in statuses), default=0),
            min(quotas, default=0),
        ],
        "may": list(actions.available(members)),
    }


def _headline_json(summary: Headline) -> dict[str, Any]:
    return {"title": summary.title, "health": summary.health, "impact": summary.impact}


def _past_states(context: ViewContext, current: Sequence[MemberState]) -> Sequence[MemberState]:
    """Return the recorded states. Without a record, return today's members with unknown roles."""
    recorded = member_states_at(context.notes, context.seconds) if context.seconds else ()
    return recorded or [MemberState(each.name, None, each.is_learner) for each in current]


def _style(member: MemberState) -> str:
    return "gone" if not member.is_up else "late" if member.is_lagging else ""


def _simulation_result(
    members: Sequence[MemberState], stopped: Sequence[str]
) -> Sequence[Sentence]:
    """Describe what happens if these members stop together, and how many more may fail."""
    if not stopped:
        return ()
    remaining = without(members, stopped)
    tolerance = [say("overview.spare", remaining.spare)] if remaining.has_quorum else []
    return [*consequence(members, stopped), *tolerance]


def _write_rate(notes: Notes, seconds: float) -> float | None:
    """Return the revisions per second just before a Unix time, or None if unknown."""
    last, first = notes.revision_at(seconds), notes.revision_at(seconds - RATE_SECONDS)
    return None if last is None or first is None else (last - first) / RATE_SECONDS


SCREEN: Final = Screen(
    view,
    actions={
        "lead": actions.move_leader,
        "promote": actions.promote,
        "compact": maintenance.compact,
        "skip-compaction": maintenance.skip_compaction,
        "defragment": maintenance.defragment,
        "disarm": maintenance.disarm,
    },
)
