"""The size of the store under steady updates, with and without auto-compaction."""

import time
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from itertools import product
from pathlib import Path
from typing import Final

from benchmarks.operations.parameters.servers import BUNDLED, ETCD, LABELS, member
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
"""The database size in megabytes at each second, by server and retention."""


def measure(seconds: int = SECONDS) -> Sizes:
    """Update the same keys on four members at once, so that sizes do not depend on their speed."""
    with ExitStack() as stack:
        members = {
            (server, retention): stack.enter_context(member(server, *FLAGS[retention]))
            for server, retention in product((ETCD, BUNDLED), FLAGS)
        }
        clients = {each: stack.enter_context(Client(each.endpoint)) for each in members.values()}
        sizes: dict[tuple[str, str], list[float]] = {key: [] for key in members}
        began = time.monotonic()
        for second in range(seconds):
            for client in clients.values():
                _update_all(client)
            time.sleep(max(0.0, began + second + 1 - time.monotonic()))
            for key, each in members.items():
                sizes[key].append(_megabytes(each))
        return sizes


def _update_all(client: Client) -> None:
    """Apply one second's updates in transactions, each of which may write a key only once."""
    for _ in range(UPDATES_PER_SECOND // KEYS):
        client.txn().then(*(put(f"parameters/{n}", VALUE) for n in range(KEYS))).commit()


def _megabytes(each: LocalMember) -> float:
    return each.status().db_size_bytes / MEGABYTE


def table(found: Sizes) -> Table:
    seconds = len(next(iter(found.values())))
    rows = [
        (
            f"{LABELS[server]}, {retention}",
            *(f"{found[server, retention][at - 1]:.0f} MB" for at in (seconds // 4, seconds)),
        )
        for server, retention in product((ETCD, BUNDLED), FLAGS)
    ]
    header = ("Configuration", f"After {seconds // 4} s", f"After {seconds} s")
    note = (
        f"{KEYS} keys with 1 KiB values receive {UPDATES_PER_SECOND:,} updates per second in total."
    )
    return Table("Database size with and without auto-compaction", header, rows, note)


LINES: Final = {ETCD: (BLUE, 5.0), BUNDLED: (ORANGE, 2.0)}
"""The color and width of each server's lines. The widths differ because the lines may overlap."""


def draw(path: Path, found: Sizes) -> Path:
    """Draw the sizes over time."""
    figure, ((plot,),) = plots.grid(1, 1, 260)
    for (server, retention), sizes in found.items():
        color, width = LINES[server]
        plot.plot([0, *sizes], color=color, linewidth=width)
        if server == BUNDLED:
            end = len(sizes), sizes[-1]
            plot.annotate(retention, end, (6, 0), textcoords="offset points", va="center")
    plots.show_seconds(plot, len(next(iter(found.values()))))
    plot.yaxis.set_major_formatter("{x:g} MB")
    title = f"Database size at {UPDATES_PER_SECOND:,} updates per second"
    plots.head(figure, title, {LABELS[server]: color for server, (color, _) in LINES.items()})
    return plots.save(figure, path)
