"""Text summaries of a run. Every statement is computed from the recordings."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Final

from ...loadgen.stats import SLOW_SECONDS
from .audit import audit_events, audit_writes, violations
from .measures import Measure, is_slow
from .plan import Plan
from .results import Missing, Outcome, Results

LATE_SECONDS: Final = 0.5
"""A request that starts this late shows that the machine was overloaded."""
END_SECONDS: Final = 0.5
"""Failures that continue until this close to the end of a fault never stopped."""
SLOW: Final = f"over {SLOW_SECONDS * 1000:.0f} ms"

_ELECTION: Final = Measure("election time", "s", lambda run: run.election_seconds)


def election(outcomes: Sequence[Outcome]) -> str:
    """Describe the time to elect a new leader, or return "" if there was no election."""
    seconds = _ELECTION.values(outcomes)
    return f"new leader after {_ELECTION.range(seconds)}" if seconds else ""


def requests(outcomes: Sequence[Outcome]) -> str:
    """Describe one client's failed and slow requests under one fault, over all repeats."""
    exposed = [(call, run) for run in outcomes for call in run.exposed]
    failed = [(call, run) for call, run in exposed if call.error]
    parts = ["none failed"]
    if failed:
        errors = Counter(call.error for call, _ in failed).most_common()
        there = sum(call.member == run.faulted for call, run in failed)
        where = f" ({there} on the faulted member)"
        if not any(call.member for call, _ in failed):  # never sent, or another project's client
            where = ""
        elif there in (0, len(failed)):
            where = " on the faulted member" if there else " on other members"
        last = max(call.due - run.injected_at for call, run in failed)
        when = f"in the first {max(last, 0.1):.1f} s"
        if any(call.due > run.window_end - END_SECONDS for call, run in failed):
            when = "until the end"
        counts = ", ".join(f"{count} {error}" for error, count in errors)
        parts = [f"{counts}{where} {when}"]
    if slow := sum(is_slow(call) for call, _ in exposed):
        parts.append(f"{slow} slow")
    return "; ".join(parts + streams(outcomes))


def streams(outcomes: Sequence[Outcome]) -> list[str]:
    """List the failures of one client's lease and watch."""
    parts = []
    if lost := sum(run.recording.lease.lost_at is not None for run in outcomes):
        parts.append("lease lost" + (f" in {lost} of {len(outcomes)} runs" * (len(outcomes) > 1)))
    errors = dict.fromkeys(run.recording.watch_error for run in outcomes)
    return parts + [f"watch ended: {error}" for error in errors if error]


def overload(outcomes: Sequence[Outcome]) -> str:
    """Describe how late requests started, or return "" if the load generator kept up."""
    late = max((run.recording.latest_start for run in outcomes), default=0.0)
    return f"requests started up to {late:.1f} s late" if late > LATE_SECONDS else ""


def audit_summary(outcomes: Sequence[Outcome]) -> str:
    writes = [audit_writes(run.recording) for run in outcomes]
    events = [audit_events(run.recording) for run in outcomes]
    return (
        f"Audit: {sum(each.acknowledged for each in writes):,} acknowledged writes, "
        f"{sum(each.lost for each in writes)} lost, {sum(each.twice for each in writes)} "
        f"duplicated; {sum(each.stale_reads for each in writes)} stale reads; "
        f"{sum(each.wrong for each in events)} lost, duplicated or reordered watch events."
    )


def problems(plan: Plan, results: Results) -> list[str]:
    """List the reasons for a failing exit code: unmeasured runs and broken guarantees."""
    titles = {fault.name: fault.title for fault in plan.faults}
    by_reason: dict[tuple[str, str], list[Missing]] = {}
    for missing in results.missing:
        by_reason.setdefault((missing.fault, missing.reason), []).append(missing)
    found = []
    for (fault, reason), group in by_reason.items():
        names = ", ".join(dict.fromkeys(each.client for each in group))
        found.append(f"{titles[fault]}: could not measure {names}: {reason}")
    own = {client.name: client for client in plan.clients if not client.command}
    for run in results.outcomes:
        if run.client in own and (broken := violations(run.recording)):
            counts = ", ".join(f"{kind}: {count}" for kind, count in broken.items())
            if own[run.client].settings.get("retry") == "at_least_once":
                counts += ' (retry = "at_least_once" allows duplicated writes)'
            found.append(f"{titles[run.fault]}: {run.client} failed the audit; {counts}")
    return found
