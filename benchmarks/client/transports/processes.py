"""Time to the first request and memory use of clients in new processes."""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import median
from typing import Final

from benchmarks.client.transports.fresh import WATCHES
from benchmarks.support import report, third_party_clients
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.server_stub.local import LocalCluster

HTTP2, GRPCIO = "http2", "grpcio"
PEER: Final = third_party_clients.PYTHON_ETCD3
SCRIPT: Final = Path(__file__).with_name("fresh.py")
TIMEOUT_SECONDS: Final = 120.0
MEASURES: Final = {
    "first_get": (HTTP2, GRPCIO, PEER.name),
    "connections": (HTTP2, GRPCIO),
    "watches": (HTTP2, GRPCIO),
}

Measured = Mapping[str, Mapping[str, Sequence[Mapping[str, float]]]]
"""One result per run, by measurement and client."""


def run_fresh(what: str, client: str, endpoints: Sequence[str], compiled: str) -> dict[str, float]:
    """Measure one client in a new interpreter, with cached bytecode, as after pip install."""
    python = str(third_party_clients.interpreter(PEER)) if client == PEER.name else sys.executable
    done = subprocess.run(
        [python, str(SCRIPT), what, client, *endpoints],
        check=True,
        stdout=subprocess.PIPE,
        text=True,
        env=report.compiling_to(compiled),
        timeout=TIMEOUT_SECONDS,
    )
    found: dict[str, float] = json.loads(done.stdout)
    return found


def measure(binary: Path, runs: int) -> Measured:
    """Alternate the clients on a three-member cluster; the first run only caches bytecode."""
    measured: dict[str, dict[str, list[dict[str, float]]]] = {
        what: {client: [] for client in clients} for what, clients in MEASURES.items()
    }
    with (
        tempfile.TemporaryDirectory() as compiled,
        LocalCluster(processes=True, binary=binary) as cluster,
    ):
        cluster.wait_for_leader()
        for run in range(runs + 1):
            for what, clients in measured.items():
                for client, found in clients.items():
                    result = run_fresh(what, client, cluster.endpoints, compiled)
                    if run:
                        found.append(result)
    return measured


def table(measured: Measured) -> Table:
    """Tabulate the medians, with one column per client."""
    clients = MEASURES["first_get"]

    def row(label: str, what: str, name: str, scale: float = 1.0) -> list[str]:
        values = (
            scale * median(run[name] for run in measured[what][client])
            if client in measured[what]
            else None
            for client in clients
        )
        return [label, *(report.number(value, ",.0f") for value in values)]

    rows = [
        row("Import and first get (ms)", "first_get", "seconds", 1e3),
        row("Import and first get, CPU time (ms)", "first_get", "cpu", 1e3),
        row("Process RSS with three connections (MB)", "connections", "mb"),
        row(f"RSS added by {WATCHES:,} watches (MB)", "watches", "mb"),
        row(f"CPU time to open {WATCHES:,} watches (ms)", "watches", "cpu", 1e3),
    ]
    header = ("Measurement", f"{HTTP2} (default)", GRPCIO, PEER.requirements[0])
    runs = report.counted(len(measured["first_get"][HTTP2]), "run")
    return Table("Startup time and memory", header, rows, f"Medians of {runs}.")
