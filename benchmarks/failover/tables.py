"""The outcomes as tables."""

from __future__ import annotations

import statistics
from collections.abc import Callable, Sequence

from benchmarks.failover.claims import Claim, Finding, Row, Verdict
from benchmarks.failover.faults import Fault
from benchmarks.failover.figures import PHASES, audit, audit_events, latencies
from benchmarks.failover.measures import (
    ANSWERED_BY_VICTIM,
    FIRST_ELSEWHERE,
    RETRIES,
    SOCKETS_AFTER,
    SOCKETS_BEFORE,
    calls_of,
    span_of,
    sums_of,
)
from benchmarks.failover.reasons import LATE_SECONDS
from benchmarks.failover.run import Outcome, Results
from benchmarks.failover.settings import Setting
from etcd_pinwheel.benchmarks.reporting.tables import Table

OPERATIONS = ("put", "get")
COUNTED = (SOCKETS_BEFORE, SOCKETS_AFTER, FIRST_ELSEWHERE, ANSWERED_BY_VICTIM, RETRIES)
MARKS = {
    Verdict.SEEN: " \u2713",
    Verdict.NOT_SEEN: " \u2717",
    Verdict.NOT_MEASURED: "",
    Verdict.NO_CLAIM: "",
}


def milliseconds(value: float | None) -> str:
    if value is None:
        return "-"
    return f"{value / 1000:.2f} s" if value >= 1000 else f"{value:.1f} ms"


def rows_of(found: Sequence[Finding]) -> dict[Claim, dict[Row, list[Finding]]]:
    """Group findings by claim and by what was measured."""
    grouped: dict[Claim, dict[Row, list[Finding]]] = {}
    for finding in found:
        grouped.setdefault(finding.claim, {}).setdefault(finding.row, []).append(finding)
    return grouped


def together(found: Sequence[Finding]) -> Verdict:
    """Return the worst verdict of several findings."""
    verdicts = {finding.verdict for finding in found}
    for verdict in (Verdict.NOT_SEEN, Verdict.NOT_MEASURED, Verdict.SEEN):
        if verdict in verdicts:
            return verdict
    return Verdict.NO_CLAIM


def expected_of(found: Sequence[Finding]) -> str:
    """Describe what is expected of which policy."""
    by_words: dict[str, list[str]] = {}
    for finding in found:
        if finding.expectation is not None:
            by_words.setdefault(finding.expectation.words, []).append(finding.setting.name)
    return "; ".join(
        f"{'all' if len(names) == len(found) else ', '.join(names)}: {words}"
        for words, names in by_words.items()
    )


def claims_table(found: Sequence[Finding]) -> Table:
    """Lay out every claim, policies side by side."""
    names = list(dict.fromkeys(finding.setting.name for finding in found))
    rows: list[tuple[str, ...]] = []
    for claim, measured in rows_of(found).items():
        for row, mine in measured.items():
            seen = {each.setting.name: f"{each.seen}{MARKS[each.verdict]}" for each in mine}
            cells = [seen.get(name, "") for name in names]
            what = f"{claim.number}. {row.where}: {row.measure.name}"
            rows.append((what, expected_of(mine), *cells, together(mine).value))
    notes = [f" Claim {claim.number}: {claim.note}" for claim in rows_of(found) if claim.note]
    return Table(
        "Claim by claim",
        ("claim: fault: what is measured", "expected", *names, "verdict"),
        rows,
        "The median of the repeats, and in brackets the smallest and the largest. \u2713: as "
        "expected, \u2717: not; no mark: the claim says nothing of this policy, which is there "
        f"for comparison.{''.join(notes)}",
    )


def summary_table(found: Sequence[Finding]) -> Table:
    """Count how many results are as expected, claim by claim."""
    rows = []
    for claim in dict.fromkeys(finding.claim for finding in found):
        mine = [finding for finding in found if finding.claim is claim]
        judged = [
            each for each in mine if each.verdict not in (Verdict.NO_CLAIM, Verdict.NOT_MEASURED)
        ]
        good = sum(each.verdict is Verdict.SEEN for each in judged)
        rows.append((f"{claim.number}. {claim.text}", f"{good} of {len(judged)}"))
    return Table("The claims", ("claim", "results as expected"), rows)


def _median(values: Sequence[float | None]) -> float | None:
    known = [value for value in values if value is not None]
    return statistics.median(known) if known else None


def _spread(values: Sequence[float], text: Callable[[float], str]) -> str:
    if not values:
        return "-"
    least, most = text(min(values)), text(max(values))
    return text(statistics.median(values)) + (f" ({least} - {most})" if least != most else "")


def calls_table(results: Results, faults: Sequence[Fault], settings: Sequence[Setting]) -> Table:
    """Lay out what callers saw: medians of the repeats."""
    rows = []
    for fault in faults:
        for setting in settings:
            outcomes = results.of(fault.name, setting.name)
            for operation in OPERATIONS if fault.calls and fault.reads else ("put",):
                sums = [sums_of(outcome, operation) for outcome in outcomes]
                found = [latencies(calls_of(run, operation), span_of(run)) for run in outcomes]
                if not sums or not sums[0].calls:
                    continue
                row = [f"{fault.name}, {setting.name}, {operation}"]
                row.append(_spread([each.calls for each in sums], "{:.0f}".format))
                row.append(_spread([each.failed for each in sums], "{:.0f}".format))
                row.append(_spread([each.slow for each in sums], "{:.0f}".format))
                row.append(_spread([each.longest_gap_ms for each in sums], milliseconds))
                for phase in PHASES:
                    parts = [each[phase] for each in found]
                    medians = (
                        _median([part.p50_ms for part in parts]),
                        _median([part.p99_ms for part in parts]),
                        _median([part.max_ms for part in parts]),
                    )
                    row.append(" / ".join(map(milliseconds, medians)))
                rows.append(row)
    return Table(
        "What callers saw",
        (
            "fault, policy, operation",
            "calls",
            "failed",
            "> 250 ms",
            "longest gap",
            *(f"p50 / p99 / max {phase}" for phase in PHASES),
        ),
        rows,
        "Longest gap: the longest time without a success. Before, during, after: latency of the "
        "calls that succeeded, by when they were due.",
    )


def rest_table(results: Results, faults: Sequence[Fault], settings: Sequence[Setting]) -> Table:
    """Lay out what else was counted: sockets, retries, writes, events, leases."""
    rows = []
    for fault in faults:
        for setting in settings:
            outcomes = results.of(fault.name, setting.name)
            if not outcomes:
                continue
            audits = [audit(outcome.recording) for outcome in outcomes]
            row = [f"{fault.name}, {setting.name}"]
            for measure in COUNTED:
                values = [measure.of(outcome) for outcome in outcomes]
                row.append(_spread([v for v in values if v is not None], measure.text))
            row += [
                str(sum(each.lost for each in audits)),
                str(sum(each.twice for each in audits)),
                str(sum(each.unacknowledged_applied for each in audits)),
                str(sum(each.stale_reads for each in audits)),
                *_streams(fault, outcomes),
            ]
            rows.append(row)
    return Table(
        "Sockets, retries, writes and streams",
        (
            "fault, policy",
            "sockets before",
            "sockets 2 s later",
            "first success on another member takes",
            "answered by the struck member meanwhile",
            "retries",
            "writes lost",
            "applied twice",
            "failed but applied",
            "stale reads",
            "events lost / twice / out of order",
            "leases lost",
        ),
        rows,
        "First success: a whole call, from the end of the connection; longer on a busy machine. "
        "Writes, reads and events are counted over all repeats.",
    )


def _streams(fault: Fault, outcomes: Sequence[Outcome]) -> tuple[str, str]:
    """Count the events and leases lost, under faults with a watch and a lease."""
    if not fault.streams:
        return "-", "-"
    events = [audit_events(outcome.recording) for outcome in outcomes]
    counts = (
        sum(each.lost for each in events),
        sum(each.twice for each in events),
        sum(each.reordered for each in events),
    )
    lost = sum(outcome.recording.lease.lost_at is not None for outcome in outcomes)
    return " / ".join(map(str, counts)), f"{lost} of {len(outcomes)}"


def missing_table(results: Results) -> Table:
    """List the runs without a result, and those on a machine that was too busy."""
    reasons = [(each.fault, each.reason, each.setting) for each in results.missing]
    late = [each for each in results.outcomes if each.recording.latest_start > LATE_SECONDS]
    latest = {each.fault: 0.0 for each in late}
    for each in late:
        latest[each.fault] = max(latest[each.fault], each.recording.latest_start)
    reasons += [
        (each.fault, f"calls started up to {latest[each.fault]:.1f} s late", each.setting)
        for each in late
    ]
    policies: dict[tuple[str, str], list[str]] = {}
    for fault, reason, setting in reasons:
        policies.setdefault((fault, reason), []).append(setting)
    rows = [
        (f"{fault}: {', '.join(dict.fromkeys(names))}", reason)
        for (fault, reason), names in policies.items()
    ]
    return Table("Runs that failed, or on a machine that was too busy", ("run", "reason"), rows)
