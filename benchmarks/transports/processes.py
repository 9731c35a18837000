"""Clients in new processes: how fast the first call is, and what connections and watches hold."""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import median
from typing import Final

from benchmarks import peers, report
from benchmarks.report import Goal
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.server_stub.local import LocalCluster

HTTP2, GRPCIO = "http2", "grpcio"
PEER: Final = peers.PYTHON_ETCD3
SHARE_LIMIT: Final = 0.5
"""Most time until the first get, as a share of python-etcd3's."""
SCRIPT: Final = Path(__file__).with_name("fresh.py")
PATIENCE_SECONDS: Final = 120.0
MEASURES: Final = {
    "first_get": (HTTP2, GRPCIO, PEER.name),
    "connections": (HTTP2, GRPCIO),
    "watches": (HTTP2, GRPCIO),
}

Measured = Mapping[str, Mapping[str, Sequence[Mapping[str, float]]]]
"""By measure and client, one result for each run."""


def run_fresh(what: str, client: str, endpoints: Sequence[str], compiled: str) -> dict[str, float]:
    """Measure one client in a new interpreter, with all modules compiled, as pip installs them."""
    python = str(peers.interpreter(PEER)) if client == PEER.name else sys.executable
    done = subprocess.run(
        [python, str(SCRIPT), what, client, *endpoints],
        check=True,
        stdout=subprocess.PIPE,
        text=True,
        env=report.compiling_to(compiled),
        timeout=PATIENCE_SECONDS,
    )
    found: dict[str, float] = json.loads(done.stdout)
    return found


def measure(binary: Path, runs: int) -> Measured:
    """Let the clients take turns on a cluster of three; the first turn compiles the modules."""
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


def of(measured: Measured, what: str, client: str, name: str) -> float:
    return median(run[name] for run in measured[what][client])


def tables(measured: Measured) -> list[Table]:
    """Lay the medians out."""
    first = [
        (
            client,
            f"{1e3 * of(measured, 'first_get', client, 'seconds'):.0f} ms",
            f"{1e3 * of(measured, 'first_get', client, 'cpu'):.0f} ms",
        )
        for client in measured["first_get"]
    ]
    memory = [
        (
            client,
            f"{of(measured, 'connections', client, 'mb'):.0f} MB",
            f"{of(measured, 'watches', client, 'mb'):.0f} MB",
            f"{of(measured, 'watches', client, 'cpu'):.1f} s",
        )
        for client in measured["connections"]
    ]
    return [
        Table("Import and first get", ("a new process", "time", "CPU"), first),
        Table(
            "Memory",
            ("client", "three connections", "added by 10,000 watches", "CPU to open them"),
            memory,
            "Resident memory: of the whole process with three connections, and what the watches "
            "add to a process.",
        ),
    ]


def goals(measured: Measured) -> list[Goal]:
    ours, theirs = (of(measured, "first_get", each, "seconds") for each in (HTTP2, PEER.name))
    text = f"import and first get, {HTTP2} : {PEER.name}"
    return [Goal(text, ours / theirs, at_most=SHARE_LIMIT)]
