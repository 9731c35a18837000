"""Measure write availability while a member is added as a voter or as a learner.

The scenarios come from etcd's learner design document. An outage is the longest time without a
successful write. Writes start every 20 ms, with a 1 s timeout.

- Snapshot: the leader must send its whole store to the new member.
- Partitions: four voters need a quorum of three, but three voters and a learner need only two. The
  2 + 2 partition separates the leader and the new member from the other two.
- Second member: a one-member cluster that adds a voter is unavailable until that voter starts.
- Wrong URL: the new member never joins. This can go unnoticed until another member crashes.

They run without --strict-reconfig-check, which both servers enable by default. It rejects a new
voter if too few members are connected to form the larger quorum.
"""

import argparse
import time
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path

from rich.progress import Progress

from benchmarks.server.membership.cases import CASES, Case
from benchmarks.server.membership.testbed import Record, testbed
from benchmarks.server.membership.timelines import draw
from benchmarks.support import pages, report
from benchmarks.support.real_etcd import etcd_binary
from etcd_pinwheel.benchmarks.reporting import hardware
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.server_stub.services.admission import HEALTHY_SECONDS

UNCHECKED = ("--strict-reconfig-check=false",)
"""The check would prevent some of the scenarios."""
VOTER, LEARNER, CHECKED = "voter", "learner", "voter, checked"
Runs = dict[tuple[str, str], Record]


def arguments(argv: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks membership", description=(__doc__ or "").splitlines()[0]
    )
    names = [each.name for each in CASES]
    parser.add_argument(
        "--only",
        nargs="+",
        choices=names,
        metavar="SCENARIO",
        help=f"run only these scenarios: {', '.join(map(repr, names))}",
    )
    parser.add_argument(
        "--etcd", action="store_true", help="use etcd instead of the bundled server"
    )
    parser.add_argument(
        "--mixed",
        action="store_true",
        help="add an etcd member to a bundled cluster, or the reverse with --etcd",
    )
    parser.add_argument(
        "--write-docs", action="store_true", help="update docs/benchmarks/server.md"
    )
    return parser.parse_args(argv)


def main(argv: Sequence[str] | None = None) -> int:
    options = arguments(argv)
    console = report.console()
    binary = etcd_binary() if options.etcd else None
    newcomer = etcd_binary() if options.etcd != options.mixed else None
    chosen = [each for each in CASES if not options.only or each.name in options.only]
    facts = report.machine_with_etcd() if binary or newcomer else hardware.machine()
    facts["server"] = "mixed" if options.mixed else "etcd" if options.etcd else "bundled"
    runs: Runs = {}
    with Progress(console=console, transient=True) as progress:
        task = progress.add_task("scenarios", total=3 * len(chosen))
        for case in chosen:
            for kind in (VOTER, LEARNER, CHECKED):
                progress.update(task, description=f"{case.title}, {kind}")
                runs[case.name, kind] = run(case, kind, binary, newcomer)
                progress.advance(task)
    section = table(chosen, runs)
    report.show(console, [section, details_table(chosen, runs)])
    results = {f"{name}, {kind}": asdict(record) for (name, kind), record in runs.items()}
    console.print(f"results: {report.save_json('membership', {'machine': facts, **results})}")
    if options.write_docs:
        texts = pages.blocks("membership", facts, [excerpt(section)])
        console.print(f"page: {pages.write_blocks('server', texts)}")
    drawn = {each.title: (runs[each.name, VOTER], runs[each.name, LEARNER]) for each in chosen}
    console.print(f"chart: {draw(report.RESULTS / 'membership.svg', 'Adding a member', drawn)}")
    return 0


def run(case: Case, kind: str, binary: Path | None, newcomer: Path | None) -> Record:
    """Run one scenario, with these server binaries for the cluster and the new member."""
    flags = (*case.flags, *(() if kind == CHECKED else UNCHECKED))
    with testbed(
        case.size, flags, as_learner=kind == LEARNER, binary=binary, newcomer=newcomer
    ) as bed:
        if kind == CHECKED:
            # The check rejects every new member until the others have been connected this long
            time.sleep(HEALTHY_SECONDS)
        case.steps(bed)
    return bed.record


def table(chosen: Sequence[Case], runs: Runs) -> Table:
    """Tabulate the outage in each scenario, with voter and learner side by side."""
    rows = []
    for case in chosen:
        records = runs[case.name, VOTER], runs[case.name, LEARNER]
        rows.append(
            (
                case.title,
                *(f"{record.seconds_without_write:.1f}" for record in records),
                *(f"{record.failed_writes} of {len(record.writes)}" for record in records),
                " / ".join(map(removable, records)),
            )
        )
    header = (
        "Scenario",
        "Voter: outage (s)",
        "Learner: outage (s)",
        "Voter: failed writes",
        "Learner: failed writes",
        "Removable, voter / learner",
    )
    note = (
        "Single runs. If the new member is not removable during the fault, the outage lasts until "
        "the run ends."
    )
    return Table("Adding a member as a voter or as a learner", header, rows, note)


def excerpt(full: Table) -> Table:
    """Select the columns that the manual shows."""
    return pages.excerpt(full, *(name for name in full.header[1:] if "failed" not in name))


def removable(record: Record) -> str:
    """Return whether the new member could be removed again."""
    return record.reverted.partition(":")[0] or "not added"


def strict_check(record: Record) -> str:
    """Return the verdict of --strict-reconfig-check on the new voter."""
    return f"rejects: {record.refused}" if record.refused else "accepts"


def details_table(chosen: Sequence[Case], runs: Runs) -> Table:
    """Tabulate the secondary results, for the terminal."""
    rows = []
    for case in chosen:
        for kind in (VOTER, LEARNER):
            record = runs[case.name, kind]
            rows.append(
                (
                    f"{case.title}: {kind}",
                    f"{record.seconds_without_leader:.1f}",
                    str(record.elections),
                    f"{record.slowest_ms:,.0f}",
                    f"{record.newcomer_bytes / 1e6:,.1f}",
                    record.reverted or f"add rejected: {record.refused}",
                    strict_check(runs[case.name, CHECKED]) if kind == VOTER else "",
                )
            )
    header = (
        "Scenario",
        "No leader (s)",
        "Elections",
        "Slowest write (ms)",
        "Sent to new member (MB)",
        "Removable",
        "Strict check",
    )
    note = "A dead or partitioned leader counts as the leader until its followers notice."
    return Table("Details", header, rows, note)


if __name__ == "__main__":
    raise SystemExit(main())
