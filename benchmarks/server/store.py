"""Measure the bytes that a compaction writes and the latency of limited reads, compared with etcd.

The benchmark puts keys in scattered order, reads the first and the last key, overwrites the keys
and compacts. It counts the bytes that the server passes to write calls, so it needs Linux.

    python -m benchmarks store [--keys 2000 200000] [--value-bytes 100] [--write-docs]
"""

import argparse
import statistics
import time
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from itertools import batched
from pathlib import Path
from typing import Final

import psutil

from benchmarks.server.pauses import RANGE_END, RANGE_START, Server
from benchmarks.support import pages, report
from benchmarks.support.real_etcd import etcd_binary
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import (
    CompactionRequest,
    PutRequest,
    RangeRequest,
    RequestOp,
    StatusRequest,
    TxnRequest,
)
from etcd_pinwheel.server_stub.local import LocalCluster, LocalMember

READS: Final = 21
MAX_PUTS_PER_TXN: Final = 100
MAX_TXN_BYTES: Final = 2**20
SETTLE_SECONDS: Final = 1.0
"""Longer than the commit interval of both servers, so earlier writes are not counted."""


@dataclass(frozen=True, slots=True)
class Result:
    """The measurements of one server with one number of keys."""

    keys: int
    first_key_ms: float
    last_key_ms: float
    store_bytes: int
    written_bytes: int
    cpu_seconds: float


def measure(binary: Path | None, keys: int, value_bytes: int, overwrite_every: int) -> Result:
    """Fill a new single-member cluster, read from it and compact it."""
    names = [b"%s%08d" % (RANGE_START, number * 7919 % 10_000_019) for number in range(keys)]
    with LocalCluster(size=1, processes=True, binary=binary) as cluster:
        member = cluster.wait_for_leader()
        assert isinstance(member, LocalMember)
        server, process = Server(member.endpoint), psutil.Process(member.pid)
        _put(server, names, value_bytes)
        first_ms = _median_read_ms(server, RangeRequest.NONE)
        last_ms = _median_read_ms(server, RangeRequest.DESCEND)
        _put(server, names[::overwrite_every], value_bytes)
        time.sleep(SETTLE_SECONDS)
        status = server.call(rpcs.MAINTENANCE_STATUS, StatusRequest())
        store_bytes = rpcs.MAINTENANCE_STATUS.reply.FromString(status).dbSize
        written, cpu = _written_bytes(process), sum(process.cpu_times()[:2])
        server.call(rpcs.KV_COMPACT, CompactionRequest(revision=server.revision(), physical=True))
        written = _written_bytes(process) - written
        cpu = sum(process.cpu_times()[:2]) - cpu
        server.channel.close()
    return Result(keys, first_ms, last_ms, store_bytes, written, cpu)


def _written_bytes(process: psutil.Process) -> int:
    """Return the bytes that a process has passed to write calls, whatever its file system."""
    return int(process.io_counters()._asdict()["write_chars"])


def _put(server: Server, names: Sequence[bytes], value_bytes: int) -> None:
    per_txn = max(min(MAX_TXN_BYTES // (value_bytes + 1), MAX_PUTS_PER_TXN), 1)
    for batch in batched(names, per_txn, strict=False):
        puts = [
            RequestOp(request_put=PutRequest(key=name, value=bytes(value_bytes))) for name in batch
        ]
        server.call(rpcs.KV_TXN, TxnRequest(success=puts))


def _median_read_ms(server: Server, order: RangeRequest.SortOrder) -> float:
    request = RangeRequest(key=RANGE_START, range_end=RANGE_END, limit=1, sort_order=order)
    seconds = []
    for _ in range(READS):
        began = time.perf_counter()
        server.call(rpcs.KV_RANGE, request)
        seconds.append(time.perf_counter() - began)
    return 1e3 * statistics.median(seconds)


def table(measured: Mapping[str, Sequence[Result]]) -> Table:
    """Return one row for each server and number of keys."""
    header = ["Server", "Keys", "First key (ms)", "Last key (ms)", "Store (MiB)"]
    header += ["Compaction writes (MiB)", "Compaction CPU (s)"]
    rows = [
        [
            name,
            f"{result.keys:,}",
            f"{result.first_key_ms:.1f}",
            f"{result.last_key_ms:.1f}",
            f"{result.store_bytes / 2**20:.1f}",
            f"{result.written_bytes / 2**20:.2f}",
            f"{result.cpu_seconds:.2f}",
        ]
        for name, results in measured.items()
        for result in results
    ]
    note = f"Single run. Latencies are medians of {READS} reads with a limit of 1."
    return Table("Limited reads and compaction", header, rows, note)


def excerpt(full: Table) -> Table:
    """Select the columns that the manual shows."""
    return pages.excerpt(
        full, "Keys", "First key (ms)", "Compaction writes (MiB)", "Compaction CPU (s)"
    )


def main() -> None:
    """Measure both servers, print the table and save the results as JSON."""
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks store", description=(__doc__ or "").splitlines()[0]
    )
    parser.add_argument("--keys", type=int, nargs="+", default=[2_000, 200_000], help="store sizes")
    parser.add_argument("--value-bytes", type=int, default=100, help="size of each value")
    parser.add_argument("--overwrite-every", type=int, default=1, help="overwrite every n-th key")
    parser.add_argument("--write-docs", action="store_true", help="update docs/benchmarks/store.md")
    options = parser.parse_args()
    if min(*options.keys, options.value_bytes, options.overwrite_every) < 1:
        parser.error("--keys, --value-bytes and --overwrite-every must be at least 1")
    facts = report.machine_with_etcd()
    measured = {
        name: [
            measure(binary, keys, options.value_bytes, options.overwrite_every)
            for keys in options.keys
        ]
        for name, binary in (("etcd", etcd_binary()), ("Bundled", None))
    }
    console = report.console()
    report.show(console, [table(measured)])
    results = {name: [asdict(result) for result in each] for name, each in measured.items()}
    path = report.save_json("store", {"machine": facts, **results})
    console.print(f"results: {path}")
    if options.write_docs:
        texts = pages.blocks("compaction", facts, [excerpt(table(measured))])
        console.print(f"page: {pages.write_blocks('store', texts)}")


if __name__ == "__main__":
    main()
