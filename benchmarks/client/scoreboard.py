"""Run the scoreboard with the default settings, and summarize each group of cells.

For other settings or single cells, use `pinwheel bench scoreboard`. Exits with 1 if a cell is lost.
"""

import argparse
import os
import sys
from collections.abc import Sequence
from itertools import groupby
from operator import attrgetter
from pathlib import Path
from statistics import fmean

from benchmarks.support import pages, report
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.benchmarks.scoreboard.command import run_command, tested_client
from etcd_pinwheel.benchmarks.scoreboard.export import Results, read_results
from etcd_pinwheel.benchmarks.scoreboard.scores import Side


def summary(results: Results) -> Table:
    rows = []
    for group, members in groupby(results.scores, attrgetter("group")):
        scores = list(members)
        tested = _columns([score.tested for score in scores if score.tested])
        baseline = _columns([score.baseline for score in scores if score.baseline])
        pairs = (
            "-" if one == "-" else f"{one} / {other}"
            for one, other in zip(tested, baseline, strict=True)
        )
        lost = sum(bool(score.losses) for score in scores)
        rows.append((f"`{group}`", str(len(scores)), str(lost), *pairs))
    header = ("Group", "Cells", "Lost cells", "Failed calls", "Lost leases", "RPCs per call")
    note = (
        f"Each pair is `{results.policy}` / baseline, with "
        f"{report.counted(len(results.seeds), 'seed')}. "
        "Failed calls and RPCs are means of the cells, and lost leases are totals."
    )
    if lost_titles := [score.title for score in results.scores if score.losses]:
        note += f" Lost: {'; '.join(lost_titles)}."
    return Table("", header, rows, note)


def _columns(sides: Sequence[Side]) -> tuple[str, str, str]:
    measures = [side.measures for side in sides]
    lost_leases = f"{sum(each['lost_leases'] for each in measures):.0f}"
    with_calls = [each for each in measures if each["calls"]]
    if not with_calls:
        return "-", lost_leases, "-"
    failed = fmean(each["failed_percent"] for each in with_calls)
    rpcs = fmean(each["rpcs_per_call"] for each in with_calls)
    return f"{failed:.1f}%", lost_leases, f"{rpcs:.2f}"


def main(arguments: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="python -m benchmarks scoreboard", description=__doc__)
    add = parser.add_argument
    add("--seeds", type=int, default=5, help="seeds to add up for each cell (default: 5)")
    add("--results", type=Path, metavar="FILE", help="summarize this --json file instead of a run")
    add("--write-docs", action="store_true", help="update docs/benchmarks/scoreboard.md")
    options = parser.parse_args(arguments)
    path = options.results
    if path is None:
        path = report.save_json("scoreboard", None)
        jobs = os.process_cpu_count() or 1
        run_command(tested_client(None, None), seeds=options.seeds, jobs=jobs, json_file=path)
        print(f"results: {path}")
    results = read_results(path)
    if not all(score.baseline for score in results.scores):
        print("error: a cell crashed, or ran without the baseline", file=sys.stderr)
        return 1
    table = summary(results)
    report.show(report.console(), [table])
    if options.write_docs:
        print(f"page: {pages.write('scoreboard', table.markdown())}")
    return int(any(score.losses for score in results.scores))


if __name__ == "__main__":
    sys.exit(main())
