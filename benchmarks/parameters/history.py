"""The size of the store under steady updates, with and without auto-compaction."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from itertools import product
from pathlib import Path
from typing import Final

from benchmarks.parameters.servers import ETCD, LABELS, OURS, member
from etcd_pinwheel import Client, put
from etcd_pinwheel.benchmarks.reporting import plots
from etcd_pinwheel.benchmarks.reporting.plots import BLUE, ORANGE
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.server_stub.local import LocalMember

KEYS: Final = 100
VALUE: Final = b"v" * 1024
UPDATES_PER_SECOND: Final = 1000
SECONDS: Final = 40
COMPACTED, ALL = "5 s retention", "full history"
FLAGS: Final = {ALL: (), COMPACTED: ("--auto-compaction-retention=5s",)}
MEGABYTE: Final = 1e6
Sizes = Mapping[tuple[str, str], Sequence[float]]
"""Of each server and setting: the size in megabytes at every second."""


def measure(seconds: int = SECONDS) -> Sizes:
    """Update the same keys on four members at once; their sizes do not depend on their speed."""
    with ExitStack() as stack:
        members = {
            (server, kept): stack.enter_context(member(server, *FLAGS[kept]))
            for server, kept in product((ETCD, OURS), FLAGS)
        }
        clients = {each: stack.enter_context(Client(each.endpoint)) for each in members.values()}
        sizes: dict[tuple[str, str], list[float]] = {which: [] for which in members}
        began = time.monotonic()
        for second in range(seconds):
            for client in clients.values():
                _update_all(client)
            time.sleep(max(0.0, began + second + 1 - time.monotonic()))
            for which, each in members.items():
                sizes[which].append(_megabytes(each))
        return sizes


def _update_all(client: Client) -> None:
    """Update every key, one after another in transactions, since each may have a key only once."""
    for _ in range(UPDATES_PER_SECOND // KEYS):
        client.txn().then(*(put(f"parameters/{n}", VALUE) for n in range(KEYS))).commit()


def _megabytes(each: LocalMember) -> float:
    return each.status().db_size_bytes / MEGABYTE


def table(found: Sizes) -> Table:
    seconds = len(next(iter(found.values())))
    rows = [
        (
            f"{LABELS[server]}, {kept}",
            *(f"{found[server, kept][at - 1]:.0f} MB" for at in (seconds // 4, seconds)),
        )
        for server, kept in product((ETCD, OURS), FLAGS)
    ]
    header = ("Configuration", f"After {seconds // 4} s", f"After {seconds} s")
    note = (
        f"{KEYS} keys with 1 KiB values receive {UPDATES_PER_SECOND:,} updates per second in total."
    )
    return Table("Database size with and without auto-compaction", header, rows, note)


LINES: Final = {ETCD: (BLUE, 5.0), OURS: (ORANGE, 2.0)}
"""Color and width of each server's lines, which may cover each other."""


def draw(path: Path, found: Sizes) -> Path:
    """Draw the sizes over time."""
    figure, ((plot,),) = plots.grid(1, 1, 260)
    for (server, kept), sizes in found.items():
        color, width = LINES[server]
        plot.plot([0, *sizes], color=color, linewidth=width)
        if server == OURS:
            end = len(sizes), sizes[-1]
            plot.annotate(kept, end, (6, 0), textcoords="offset points", va="center")
    plots.show_seconds(plot, len(next(iter(found.values()))))
    plot.yaxis.set_major_formatter("{x:g} MB")
    title = f"Database size at {UPDATES_PER_SECOND:,} updates per second"
    plots.head(figure, title, {LABELS[server]: color for server, (color, _) in LINES.items()})
    return plots.save(figure, path)
