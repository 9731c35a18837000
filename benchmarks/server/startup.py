"""Measure the time from a cold start to the first put on a three-member cluster.

Each start uses a new interpreter. The clock starts after the gRPC client is loaded and before the
server is imported. The bundled server (in-process and as subprocesses) and etcd alternate.

    python -m benchmarks startup [--runs 5] [--write-docs]
"""

import argparse
import json
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from typing import Any

import grpc

from benchmarks.support import pages, report
from benchmarks.support.real_etcd import etcd_binary
from etcd_pinwheel.benchmarks.reporting.tables import Table
lazy from etcd_pinwheel.protos.etcdserverpb import PutRequest
lazy from etcd_pinwheel.protos.rpcs import KV_PUT
lazy from etcd_pinwheel.server_stub.local import LocalCluster

SIZE = 3
KINDS: Mapping[str, Mapping[str, Any]] = {
    "one process": {},
    "processes": {"processes": True},
    "etcd": {"binary": etcd_binary()},
}
LABELS = {
    "one process": "Bundled, in-process",
    "processes": "Bundled, subprocesses",
    "etcd": "etcd",
}
PUT_SECONDS = 20.0


def start_once(kind: str) -> dict[str, float]:
    """Start a cluster and put a key; return how long each step took, in seconds."""
    began, cpu = time.perf_counter(), cpu_seconds()
    with LocalCluster(size=SIZE, **KINDS[kind]) as cluster:
        ready = time.perf_counter()
        with grpc.insecure_channel(cluster.endpoints[0]) as channel:
            put = channel.unary_unary(
                KV_PUT.path, PutRequest.SerializeToString, KV_PUT.reply.FromString
            )
            put(PutRequest(key=b"k", value=b"v"), timeout=PUT_SECONDS)
        taken = time.perf_counter()
    ended = time.perf_counter()
    times = {"ready_s": ready - began, "put_s": taken - began, "close_s": ended - taken}
    return {**times, "cpu_s": cpu_seconds() - cpu}


def cpu_seconds() -> float:
    """Return the CPU time of this process and of its exited children."""
    used = (resource.getrusage(who) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    return sum(each.ru_utime + each.ru_stime for each in used)


def start_fresh(kind: str, compiled: str) -> dict[str, float]:
    """Run ``start_once`` in a new interpreter with cached bytecode, as after ``pip install``."""
    command = [sys.executable, "-m", "benchmarks.server.startup", "--one", kind]
    done = subprocess.run(
        command,
        check=True,
        capture_output=True,
        text=True,
        cwd=report.ROOT,
        env=report.compiling_to(compiled),
    )
    found: dict[str, float] = json.loads(done.stdout)
    return found


def measure(runs: int) -> dict[str, list[dict[str, float]]]:
    """Start each kind of cluster ``runs`` times, after a warm-up that caches the bytecode."""
    measured: dict[str, list[dict[str, float]]] = {kind: [] for kind in KINDS}
    with tempfile.TemporaryDirectory() as compiled:
        for kind in KINDS:
            start_fresh(kind, compiled)
        for _ in range(runs):
            for kind, found in measured.items():
                found.append(start_fresh(kind, compiled))
    return measured


def table(measured: Mapping[str, Sequence[Mapping[str, float]]]) -> Table:
    """Tabulate the medians and the slowest start."""
    rows = []
    for kind, runs in measured.items():
        put, cpu, close = ([run[name] for run in runs] for name in ("put_s", "cpu_s", "close_s"))
        cells = (statistics.median(put), max(put), *map(statistics.median, (close, cpu)))
        rows.append((LABELS[kind], *(f"{cell:.2f}" for cell in cells)))
    header = ("Server", "First put (s)", "Slowest run (s)", "Shutdown (s)", "CPU time (s)")
    count = report.counted(min(map(len, measured.values())), "run")
    note = f"Medians of {count}. CPU time covers all processes from start to shutdown."
    return Table("Cold start of a three-member cluster", header, rows, note)


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks startup", description=(__doc__ or "").splitlines()[0]
    )
    parser.add_argument("--runs", type=int, default=5, help="starts per kind of cluster")
    parser.add_argument(
        "--write-docs", action="store_true", help="update docs/benchmarks/server.md"
    )
    parser.add_argument("--one", choices=KINDS, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.one:
        print(json.dumps(start_once(options.one)))
        return
    facts = report.machine_with_etcd()
    measured = measure(options.runs)
    console = report.console()
    sections = [table(measured)]
    report.show(console, sections)
    console.print(f"results: {report.save_json('startup', {'machine': facts, **measured})}")
    if options.write_docs:
        texts = pages.blocks("startup", facts, sections)
        console.print(f"page: {pages.write_blocks('server', texts)}")


if __name__ == "__main__":
    main()
