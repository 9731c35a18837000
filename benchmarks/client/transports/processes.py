"""Memory use of each transport in new processes."""

import json
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import median
from typing import Final

from benchmarks.client.transports.fresh import MEASURES, WATCHES
from benchmarks.support import report
from etcd_pinwheel import Client
from etcd_pinwheel.benchmarks.reporting.tables import Table

TRANSPORTS: Final = ("http2", "grpcio")
SCRIPT: Final = Path(__file__).with_name("fresh.py")
TIMEOUT_SECONDS: Final = 120.0

Measured = Mapping[str, Mapping[str, Sequence[Mapping[str, float]]]]
"""One result per run, by measurement and transport."""


def run_fresh(what: str, transport: str, endpoints: Sequence[str]) -> dict[str, float]:
    """Measure one client in a new interpreter."""
    command = [sys.executable, str(SCRIPT), what, transport, *endpoints]
    found: dict[str, float] = json.loads(subprocess.check_output(command, timeout=TIMEOUT_SECONDS))
    return found


def measure(endpoints: Sequence[str], runs: int) -> Measured:
    """Store large values after many small ones, and alternate the transports."""
    with Client(endpoints, timeout=TIMEOUT_SECONDS) as etcd:
        etcd.put_many((f"a/{number:05}", b"v") for number in range(60_000))
        etcd.put_many((f"b/{number:05}", bytes(20_000)) for number in range(6_000))
    measured: dict[str, dict[str, list[dict[str, float]]]] = {
        what: {transport: [] for transport in TRANSPORTS} for what in MEASURES
    }
    for _ in range(runs):
        for what, transports in measured.items():
            for transport, found in transports.items():
                found.append(run_fresh(what, transport, endpoints))
    return measured


def table(measured: Measured) -> Table:
    """Tabulate the medians, with one column per transport."""

    def row(label: str, what: str, name: str, scale: float = 1.0) -> list[str]:
        values = (scale * median(run[name] for run in measured[what][e]) for e in TRANSPORTS)
        return [label, *(f"{value:,.0f}" for value in values)]

    rows = [
        row("Process RSS with three connections (MB)", "connections", "mb"),
        row(f"RSS added by {WATCHES:,} watches (MB)", "watches", "mb"),
        row(f"CPU time to open {WATCHES:,} watches (ms)", "watches", "cpu", 1e3),
        row("Peak RSS of a scan (MB)", "scan", "mb"),
        row("Peak RSS of that scan without a stream (MB)", "scan_without_stream", "mb"),
    ]
    runs = report.counted(len(measured["scan"]["http2"]), "run")
    return Table(
        "Memory", ("Measurement", "http2 (default)", "grpcio"), rows, f"Medians of {runs}."
    )
