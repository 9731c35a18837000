"""Follow calls through a cluster, and replace a member: ``python -m benchmarks.inside [...]``."""

from __future__ import annotations

import argparse
import shutil
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from benchmarks import pages, report
from benchmarks.inside.diagram import draw, name_of
from benchmarks.inside.replacement import Replacement, replace_member
from benchmarks.inside.run import Typical, measure
from benchmarks.inside.steps import LEADER, VOTER
from benchmarks.real_etcd import etcd_binary
from etcd_pinwheel.benchmarks.reporting import hardware
from etcd_pinwheel.benchmarks.reporting.tables import Table

OPERATIONS: Final = report.ROOT / "docs" / "operations"
MEGABYTES: Final = (0, 100)


def arguments(argv: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.inside", description=__doc__)
    parser.add_argument("--calls", type=int, default=200, help="of each kind (%(default)s)")
    parser.add_argument(
        "--write-docs", action="store_true", help="bring docs/operations/inside.md up to date"
    )
    return parser.parse_args(argv)


def main(argv: Sequence[str] | None = None) -> int:
    options = arguments(argv)
    console = report.console()
    if shutil.which("tcpdump") is None:
        console.print("tcpdump is needed to see the messages between the members")
        return 1
    facts = hardware.machine()
    servers = {"etcd": etcd_binary(), "bundled": None}
    typical = {name: list(measure(binary, options.calls)) for name, binary in servers.items()}
    replaced = {
        name: [replace_member(binary, megabytes) for megabytes in MEGABYTES]
        for name, binary in servers.items()
    }
    tables = [calls_table(typical), replacement_table(replaced)]
    report.show(console, tables)
    folder = OPERATIONS if options.write_docs else report.RESULTS
    for name, found in typical.items():
        server = "etcd" if name == "etcd" else "the bundled server"
        drawn = draw(folder / f"inside-{name}.svg", f"A call through {server}", found)
        console.print(f"picture: {drawn}")
    if options.write_docs:
        page = OPERATIONS / "inside.md"
        measured = pages.section(facts, tables)
        page.write_text(pages.replace_measured(page.read_text(), measured))
    return 0


def calls_table(typical: Mapping[str, Sequence[Typical]]) -> Table:
    """Lay out how long each part of a call takes, on both servers."""
    rows = []
    for name, found in typical.items():
        for each in found:
            parts = (f"{part:.1f}" if part is not None else "" for part in _parts(each))
            rows.append((name_of(each.path), name, *parts, f"{each.total:.1f}"))
    return Table(
        "Milliseconds of a call",
        ("", "server", "client", "before the followers", "a quorum", "until the answer", "in all"),
        rows,
        "Client: in the program's own process. Before the followers: until the leader asks them. "
        "A quorum: until one follower has saved the write, or confirmed the leader. Until the "
        "answer: the leader counts the votes, and the member applies or reads. Medians of the "
        "fastest quarter of the calls, one at a time.",
    )


def _parts(typical: Typical) -> Iterator[float | None]:
    at, steps = typical.at, typical.path.steps
    yield at[0] + typical.total - at[-1]
    asked = next((n for n, each in enumerate(steps) if each.receiver == VOTER), None)
    if asked is None:
        yield from (None, None, at[-1] - at[0])
        return
    assert steps[asked + 1].receiver == LEADER
    yield at[asked] - at[0]
    yield at[asked + 1] - at[asked]
    yield at[-1] - at[asked + 1]


def replacement_table(replaced: Mapping[str, Sequence[Replacement]]) -> Table:
    """Lay out how long each step of a replacement takes."""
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
        "Seconds to replace a dead member",
        ("data", "server", "remove", "add a learner", "start it", "promote it"),
        rows,
        "Add: the cluster waits until its members have been connected for 5 seconds. Start: until "
        "it serves clients; by then it has the data. Three members, a follower was killed.",
    )


if __name__ == "__main__":
    raise SystemExit(main())
