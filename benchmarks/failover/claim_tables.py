"""The tables of ``--claims``: a summary for the terminal, and the details for a Markdown file."""

from collections.abc import Sequence
from itertools import groupby
from typing import Final

from ..reporting.tables import Table
from . import measures
from .comparison import MEASURES, measured
from .plan import Plan
from .results import Results
from .verdicts import Finding, Verdict

_MARKS: Final = {Verdict.MET: " ✓", Verdict.NOT_MET: " ✗"}
_COUNTERS: Final = (
    measures.CONNECTIONS_BEFORE,
    measures.CONNECTIONS_AFTER,
    measures.FIRST_ELSEWHERE,
    measures.SERVED_BY_FAULTED,
    measures.RETRIES,
    measures.WATCH_SILENCE,
    measures.LEASES_LOST,
)


def summary_table(found: Sequence[Finding]) -> Table:
    """Count the checks that passed, for each claim that applies to one of the clients."""
    rows = []
    for claim, group in groupby(found, key=lambda finding: finding.claim):
        verdicts = [each.verdict for each in group if each.verdict is not Verdict.NO_CLAIM]
        judged = [verdict for verdict in verdicts if verdict is not Verdict.NOT_MEASURED]
        passed = f"{judged.count(Verdict.MET)} of {len(judged)}" if judged else "not measured"
        if verdicts:
            rows.append((f"{claim.number}. {claim.text}", passed))
    return Table("Claims", ("Claim", "Checks passed"), rows)


def details(plan: Plan, results: Results, found: Sequence[Finding]) -> str:
    """Return every measurement as a Markdown page."""
    tables = (_checks_table(plan, found), _runs_table(plan, results))
    return "\n\n".join(["# Failover claims", *(table.markdown() for table in tables)]) + "\n"


def _checks_table(plan: Plan, found: Sequence[Finding]) -> Table:
    rows = []
    for (claim, check), group in groupby(found, key=lambda each: (each.claim, each.check)):
        expected: dict[str, list[str]] = {}
        for client, expectation in check.expected.items():
            expected.setdefault(expectation.text, []).append(client.name)
        rows.append(
            (
                f"{claim.number}. {check.scenario}: {check.measure.name}",
                "; ".join(f"{', '.join(names)}: {text}" for text, names in expected.items()),
                *(each.observed + _MARKS.get(each.verdict, "") for each in group),
            )
        )
    return Table(
        "Checks",
        ("Check", "Expected", *(client.name for client in plan.clients)),
        rows,
        "Medians, with the range in parentheses. Unmarked values are shown for comparison only.",
    )


def _runs_table(plan: Plan, results: Results) -> Table:
    rows = [
        (
            f"{fault.title}, {client.name}",
            *(
                measure.median_and_range(measure.values(outcomes) if fault.has_requests else [])
                for measure in MEASURES
            ),
            *(measure.median_and_range(measure.values(outcomes)) for measure in _COUNTERS),
        )
        for fault, by_client in measured(plan, results)
        for client, outcomes in by_client.items()
    ]
    names = (measure.name.capitalize() for measure in _COUNTERS)
    return Table("Runs", ("Run", *(measure.name for measure in MEASURES), *names), rows)
