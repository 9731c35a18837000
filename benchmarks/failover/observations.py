"""Text summaries of a run. Every statement is computed from the recordings."""

from collections import Counter
from collections.abc import Sequence
from typing import Final

from ..loadgen.stats import SLOW_SECONDS
from .audit import audit_events, audit_writes, violations
from .measures import END_SECONDS, Measure, is_slow
from .plan import Plan
from .results import Missing, Outcome, Results

LATE_SECONDS: Final = 0.5
"""A request that starts this late shows that the machine was overloaded."""
SLOW: Final = f"over {SLOW_SECONDS * 1000:.0f} ms"

_ELECTION: Final = Measure(
    "election time", "ms", lambda run: run.election_seconds and 1000 * run.election_seconds
)
_TIME: Final = Measure("time since the load began", "s", lambda _: None)


def method(plan: Plan) -> str:
    """Explain the comparison table."""
    timeout = max(client.timeout_seconds for client in plan.clients)
    workloads = [scenario.workload for scenario in plan.faults]
    period = {0: "without a fault", 1: "while the fault lasts"}.get(
        max(len(scenario.faults) for scenario in plan.faults),
        "from the start of the first fault to the end of the last",
    )
    if plan.faults[0].is_fleet and plan.faults[0].faults:
        period = "from the first fault until the load ends"
    notes = [
        f"Measured {period}, at {workloads[0].describe_rate()} "
        f"with a {timeout:g} s timeout. Latency includes failed requests. An outage is a "
        f"period without a successful put, or without a successful get. Slow means {SLOW}."
    ]
    if any(workload.serializable_reads for workload in workloads):
        notes.append("Serializable gets, where a fault has them, are in addition to that rate.")
    if any(workload.compare_members for workload in workloads):
        notes.append("Where members are compared, half of the requests go to the members directly.")
    if plan.repeats > 1:
        shown = "the worst runs" if plan.has_thresholds else "medians"
        notes.append(f"The table shows {shown}, and the counts below are totals of all repeats.")
    if any(client.is_configured for client in plan.clients):
        notes.append("* marks the policy that your configuration selects.")
    return " ".join(notes)


def election(outcomes: Sequence[Outcome]) -> str:
    """Describe the time to elect a new leader, or return "" if there was no election."""
    times = _ELECTION.values(outcomes)
    return f"new leader after {_ELECTION.range(times)}" if times else ""


def requests(outcomes: Sequence[Outcome]) -> str:
    """Describe one client's failed and slow requests under one fault, over all repeats."""
    exposed = [(call, run) for run in outcomes for call in run.exposed]
    failed = [(call, run) for call, run in exposed if call.error]
    parts = ["none failed"]
    if failed:
        errors = Counter(call.error for call, _ in failed).most_common()
        there = sum(call.member == run.faulted for call, run in failed)
        where = f" ({there} on the faulted member)"
        faulted = {name for each in outcomes[0].injections for name in each.members}
        # The member is unknown behind a load balancer, and for a request that was never sent.
        if len(faulted) > 1 or not any(call.member in run.members for call, run in failed):
            where = ""
        elif there in (0, len(failed)):
            where = " on the faulted member" if there else " on other members"
        last = max(call.due - run.injected_at for call, run in failed)
        when = f"in the first {max(last, 0.1):.1f} s"
        if any(call.due > run.window_end - END_SECONDS for call, run in failed):
            when = "until the end"
        if len(outcomes[0].injections) > 1 or any(c.due > run.window_end for c, run in failed):
            when = f"at {_TIME.range([call.due for call, _ in failed])} of the load"
        counts = ", ".join(f"{count} {error}" for error, count in errors)
        parts = [f"{counts}{where} {when}"]
    if slow := sum(is_slow(call) for call, _ in exposed):
        parts.append(f"{slow} slow")
    return "; ".join(parts + streams(outcomes))


def streams(outcomes: Sequence[Outcome]) -> list[str]:
    """List the failures of one client's lease and watch."""
    parts = []
    lost = sum(len(run.recording.lost_leases) for run in outcomes)
    if lost and outcomes[0].recording.fleet:
        parts.append(f"{lost:,} lease{'s' * (lost > 1)} lost")
    elif lost:
        parts.append("lease lost" + (f" in {lost} of {len(outcomes)} runs" * (len(outcomes) > 1)))
    errors = dict.fromkeys(run.recording.watch_error for run in outcomes)
    return parts + [f"watch ended: {error}" for error in errors if error]


def overload(outcomes: Sequence[Outcome]) -> str:
    """Describe how late requests started, or return "" if the load generator kept up."""
    late = max((run.recording.latest_start for run in outcomes), default=0.0)
    return f"requests started up to {late:.1f} s late" if late > LATE_SECONDS else ""


def skipped_operations(outcomes: Sequence[Outcome]) -> list[str]:
    """List the operations of a timeline that were not executed."""
    skipped: dict[tuple[str, str], set[str]] = {}
    for each in (each for run in outcomes for each in run.injections if each.error):
        skipped.setdefault((each.kind, each.error), set()).update(each.members)
    return [
        f"{kind} was not executed for {', '.join(sorted(members))}: {error}"
        for (kind, error), members in skipped.items()
    ]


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
    if plan.has_thresholds and not plan.is_random and skipped_operations(results.outcomes):
        found.append("the thresholds were not tested, because part of the timeline did not run")
    own = {client.name: client for client in plan.clients if not client.command}
    for run in (*results.outcomes, *(run for run, _ in results.invalid)):
        if run.client in own and (broken := violations(run.recording)):
            counts = ", ".join(f"{kind}: {count}" for kind, count in broken.items())
            if own[run.client].settings.get("retry") == "at_least_once":
                counts += ' (retry = "at_least_once" allows duplicated writes)'
            found.append(f"{titles[run.fault]}: {run.client} failed the audit; {counts}")
    return found
