"""Add members in the ways that can go wrong: ``python -m benchmarks.membership [--etcd] [...]``."""

from __future__ import annotations

import argparse
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path

from rich.progress import Progress

from benchmarks import pages, report
from benchmarks.membership.cases import CASES, Case
from benchmarks.membership.testbed import Record, testbed
from benchmarks.membership.timelines import draw
from benchmarks.real_etcd import etcd_binary
from etcd_pinwheel.benchmarks.reporting import hardware
from etcd_pinwheel.benchmarks.reporting.tables import Table

UNCHECKED = ("--strict-reconfig-check=false",)
"""The check prevents the cases that are to be seen."""
VOTER, LEARNER, CHECKED = "voter", "learner", "voter, checked"
Runs = dict[tuple[str, str], Record]


def arguments(argv: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.membership", description=__doc__)
    names = [each.name for each in CASES]
    parser.add_argument("--only", nargs="+", choices=names, help="some of the cases")
    parser.add_argument("--etcd", action="store_true", help="on the real etcd instead of ours")
    parser.add_argument("--mixed", action="store_true", help="the new member is of the other kind")
    parser.add_argument(
        "--write-docs", action="store_true", help="bring docs/benchmarks/membership.md up to date"
    )
    return parser.parse_args(argv)


def main(argv: Sequence[str] | None = None) -> int:
    options = arguments(argv)
    console = report.console()
    binary = etcd_binary() if options.etcd else None
    newcomer = etcd_binary() if options.etcd != options.mixed else None
    chosen = [each for each in CASES if not options.only or each.name in options.only]
    facts = hardware.machine()
    runs: Runs = {}
    with Progress(console=console, transient=True) as progress:
        task = progress.add_task("cases", total=3 * len(chosen))
        for case in chosen:
            for kind in (VOTER, LEARNER, CHECKED):
                progress.update(task, description=f"{case.name}, {kind}")
                runs[case.name, kind] = run(case, kind, binary, newcomer)
                progress.advance(task)
    section = table(chosen, runs)
    report.show(console, [section])
    numbers = {f"{name}, {kind}": asdict(record) for (name, kind), record in runs.items()}
    console.print(f"numbers: {report.save_json('membership', {'machine': facts, **numbers})}")
    folder = report.RESULTS
    if options.write_docs:
        folder = pages.PAGES
        console.print(f"page: {pages.write('membership', pages.section(facts, [section]))}")
    drawn = {each.name: (runs[each.name, VOTER], runs[each.name, LEARNER]) for each in chosen}
    console.print(f"picture: {draw(folder / 'membership.svg', 'A new member', drawn)}")
    return 0


def run(case: Case, kind: str, binary: Path | None, newcomer: Path | None) -> Record:
    """Run one case once, with these programs for the cluster and the new member."""
    flags = (*case.flags, *(() if kind == CHECKED else UNCHECKED))
    with testbed(
        case.size, flags, as_learner=kind == LEARNER, binary=binary, newcomer=newcomer
    ) as bed:
        case.steps(bed)
    return bed.record


def table(chosen: Sequence[Case], runs: Runs) -> Table:
    """Lay the runs out: a row for each case and kind of new member."""
    rows = []
    for case in chosen:
        for kind in (VOTER, LEARNER):
            record = runs[case.name, kind]
            rows.append(
                (
                    f"{case.name}: {kind}",
                    f"{record.seconds_without_leader:.1f}",
                    f"{record.seconds_without_write:.1f}",
                    f"{record.failed_writes} of {len(record.writes)}",
                    f"{record.slowest_ms:,.0f}",
                    str(record.elections),
                    f"{record.newcomer_bytes / 1e6:,.1f}",
                    record.undone or f"was refused: {record.refused}",
                    checked(runs[case.name, CHECKED]) if kind == VOTER else "",
                )
            )
    return Table(
        "A new member",
        (
            "",
            "s without a leader",
            "s without a write",
            "failed writes",
            "slowest ms",
            "elections",
            "MB to the new member",
            "can it be undone?",
            "with the strict check",
        ),
        rows,
        "Without a leader: no majority has one; a leader that died or is cut off counts until its "
        "followers notice. Without a write: the longest time in which none succeeded. A write "
        "every 20 ms, with a timeout of one second. MB: on the connections between members. "
        "Undone: the new member can be removed while the fault lasts.",
    )


def checked(record: Record) -> str:
    """Return the answer of --strict-reconfig-check, which is the default."""
    return f"refused: {record.refused}" if record.refused else "accepted"


if __name__ == "__main__":
    raise SystemExit(main())
