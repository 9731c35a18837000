"""Measure the effects of etcd's key flags, on etcd and on the bundled server.

Takes about five minutes.
"""

import argparse
from collections.abc import Sequence

from benchmarks.operations.parameters import elections, history, quota, snapshots
from benchmarks.support import pages, report

PAGE = "../operations/setup"


def main(argv: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="python -m benchmarks parameters", description=__doc__)
    parser.add_argument("--kills", type=int, default=3, help="leader kills per election timeout")
    parser.add_argument("--seconds", type=int, default=40, help="duration of the compaction test")
    parser.add_argument("--entries", type=int, default=15_000, help="puts before each restart")
    parser.add_argument("--write-docs", action="store_true", help="update docs/operations/setup.md")
    options = parser.parse_args(argv)
    console = report.console()
    facts = report.machine_with_etcd()
    with console.status("measuring auto-compaction"):
        sizes = history.measure(options.seconds)
    with console.status("measuring elections"):
        outages = elections.measure(options.kills)
    with console.status("measuring --snapshot-count"):
        footprints = snapshots.measure(options.entries)
    with console.status("measuring quota recovery"):
        steps = quota.measure()
    sections = [
        history.table(sizes),
        elections.table(outages),
        snapshots.table(footprints, options.entries),
        quota.table(steps),
    ]
    report.show(console, sections)
    console.print(f"results: {report.save_tables('parameters', facts, sections)}")
    chart = report.RESULTS / "setup.svg"
    if options.write_docs:
        shown = pages.excerpt(elections.table(outages), "etcd median", "etcd max")
        path = pages.write(PAGE, pages.section(facts, [shown]))
        chart = path.with_suffix(".svg")
        console.print(f"page: {path.resolve()}")
    history.draw(chart, sizes)
    console.print(f"chart: {chart.resolve()}")
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
