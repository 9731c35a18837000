"""Trace puts and gets through a cluster, and time the replacement of a member."""

import argparse
import shutil
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from benchmarks.operations.request_paths.diagram import draw, name_of
from benchmarks.operations.request_paths.replacement import Replacement, replace_member
from benchmarks.operations.request_paths.run import Typical, measure
from benchmarks.operations.request_paths.steps import LEADER, VOTER
from benchmarks.support import pages, report
from benchmarks.support.real_etcd import etcd_binary
from etcd_pinwheel.benchmarks.reporting.tables import Table

OPERATIONS: Final = report.ROOT / "docs" / "operations"
MEGABYTES: Final = (0, 100)


def arguments(argv: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m benchmarks request-paths", description=__doc__)
    parser.add_argument(
        "--calls", type=int, default=200, help="requests per path (default: %(default)s)"
    )
    parser.add_argument(
        "--write-docs", action="store_true", help="update docs/operations/request-paths.md"
    )
    return parser.parse_args(argv)


def main(argv: Sequence[str] | None = None) -> int:
    options = arguments(argv)
    console = report.console()
    if shutil.which("tcpdump") is None:
        console.print("tcpdump is required to capture the messages between members")
        return 1
    facts = report.machine_with_etcd()
    servers = {"etcd": etcd_binary(), "bundled": None}
    typical = {name: list(measure(binary, options.calls)) for name, binary in servers.items()}
    replaced = {
        name: [replace_member(binary, megabytes) for megabytes in MEGABYTES]
        for name, binary in servers.items()
    }
    tables = [calls_table(typical), replacement_table(replaced)]
    report.show(console, tables)
    console.print(f"results: {report.save_tables('request-paths', facts, tables)}")
    folder = OPERATIONS if options.write_docs else report.RESULTS
    for name, found in typical.items():
        server = "etcd" if name == "etcd" else "the bundled server"
        drawn = draw(folder / f"request-paths-{name}.svg", f"Request paths in {server}", found)
        console.print(f"chart: {drawn}")
    if options.write_docs:
        page = OPERATIONS / "request-paths.md"
        measured = pages.section(facts, [replacement_table({"etcd": replaced["etcd"]})])
        page.write_text(pages.replace_measured(page.read_text(), measured))
    return 0


def calls_table(typical: Mapping[str, Sequence[Typical]]) -> Table:
    """Tabulate the duration of each phase of a request, on both servers."""
    rows = []
    for name, found in typical.items():
        for each in found:
            parts = (f"{part:.1f}" if part is not None else "" for part in _parts(each))
            rows.append((name_of(each.path), name, *parts, f"{each.total:.1f}"))
    return Table(
        "Request latency by phase (ms)",
        ("Request", "Server", "Client", "Dispatch", "Quorum", "Response", "Total"),
        rows,
        "Client is the time spent in the application's process. Dispatch ends when the leader "
        "contacts the followers. Quorum ends when a follower has persisted the write or confirmed "
        "the leader. Response covers committing and applying the write, or reading the key. "
        "Requests are sequential, and the values are medians of the fastest 25%.",
    )


def _parts(typical: Typical) -> Iterator[float | None]:
    at, steps = typical.at, typical.path.steps
    yield at[0] + typical.total - at[-1]
    to_voter = next((n for n, each in enumerate(steps) if each.receiver == VOTER), None)
    if to_voter is None:
        yield from (None, None, at[-1] - at[0])
        return
    assert steps[to_voter + 1].receiver == LEADER
    yield at[to_voter] - at[0]
    yield at[to_voter + 1] - at[to_voter]
    yield at[-1] - at[to_voter + 1]


def replacement_table(replaced: Mapping[str, Sequence[Replacement]]) -> Table:
    """Tabulate the duration of each step of a member replacement."""
    rows = [
        (
            f"{each.megabytes} MB",
            name,
            *(f"{s:.1f}" for s in (each.removed, each.added, each.started, each.promoted)),
        )
        for name, found in replaced.items()
        for each in found
    ]
    return Table(
        "Time to replace a dead member (s)",
        ("Data", "Server", "Remove", "Add learner", "Start", "Promote"),
        rows,
        "The dead member is a follower in a three-member cluster. Adding the learner waits until "
        "the members have been connected for 5 seconds. Start ends when the learner has the data "
        "and serves clients.",
    )


if __name__ == "__main__":
    raise SystemExit(main())
