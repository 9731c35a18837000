"""The run time of a script that imports a client, connects and gets one key."""

import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from statistics import median
from typing import Final

from benchmarks.client.other_clients import GO_SCRIPT
from benchmarks.client.throughput.turn import rotated
from benchmarks.support import report, third_party_clients
from benchmarks.support.headlines import Figures
from benchmarks.support.third_party_clients import (
    AETCD,
    CLIENTV3,
    PYTHON_ETCD3,
    Peer,
    PeerUnavailable,
)
from etcd_pinwheel.benchmarks.reporting.tables import Table

TIMEOUT_SECONDS: Final = 60.0

# tenacity imports tornado if it is installed, as it is in the development environment
_OWN_ENVIRONMENT: Final = "import sys; sys.modules['tornado'] = None\n"
_BLOCKING: Final = f"""{_OWN_ENVIRONMENT}
from etcd_pinwheel import Client
with Client("{{host}}:{{port}}", transport="%s") as etcd:
    etcd.get(b"k")
"""
_ASYNCIO: Final = """
import asyncio
%s
async def main():
    async with %s as etcd:
        await etcd.get(b"k")
asyncio.run(main())
"""
BASELINE: Final = AETCD.requirements[0]
SCRIPTS: Final[Mapping[str, tuple[Peer | None, str]]] = {
    "Client": (None, _BLOCKING % "http2"),
    "AsyncClient": (
        None,
        _OWN_ENVIRONMENT
        + _ASYNCIO % ("from etcd_pinwheel import AsyncClient", 'AsyncClient("{host}:{port}")'),
    ),
    "Client, grpcio transport": (None, _BLOCKING % "grpcio"),
    BASELINE: (AETCD, _ASYNCIO % ("import aetcd", 'aetcd.Client("{host}", {port})')),
    PYTHON_ETCD3.requirements[0]: (
        PYTHON_ETCD3,
        'import etcd3; etcd3.client("{host}", {port}).get("k")',
    ),
}


def measure(endpoint: str, runs: int) -> dict[str, list[float]]:
    """Return the seconds of each script's runs. An extra first run only caches the bytecode."""
    host, _, port = endpoint.rpartition(":")
    host = host.rpartition("/")[2]
    commands = {
        name: [
            str(third_party_clients.interpreter(peer)) if peer else sys.executable,
            *("-c", script.format(host=host, port=port)),
        ]
        for name, (peer, script) in SCRIPTS.items()
    }
    with suppress(PeerUnavailable):  # Go is optional
        commands[CLIENTV3] = [str(third_party_clients.go_program(GO_SCRIPT)), f"{host}:{port}"]
    seconds: dict[str, list[float]] = {name: [] for name in commands}
    with tempfile.TemporaryDirectory() as compiled:
        for run in range(runs + 1):
            for name in rotated(list(commands), run):
                began = time.perf_counter()
                # With a timeout, only a pipe makes subprocess notice the exit without polling
                subprocess.run(
                    commands[name],
                    check=True,
                    stdout=subprocess.PIPE,
                    env=report.compiling_to(compiled),
                    timeout=TIMEOUT_SECONDS,
                )
                seconds[name].append(time.perf_counter() - began)
    return {name: found[1:] for name, found in seconds.items()}


def table(seconds: Mapping[str, Sequence[float]]) -> Table:
    """Tabulate the medians of the times, and of their ratios within a round."""
    rows = [
        [
            name,
            f"{median(found) * 1e3:.0f}",
            f"{median(a / b for a, b in zip(found, seconds[BASELINE], strict=True)):.2f}",
        ]
        for name, found in seconds.items()
    ]
    note = f"Medians of {report.counted(len(seconds[BASELINE]), 'run')}."
    return Table("A script that gets one key", ("Client", "Time (ms)", "vs. aetcd"), rows, note)


def comparison(seconds: Mapping[str, Sequence[float]]) -> Figures:
    """Return the median times in milliseconds."""
    times = {name: median(found) * 1e3 for name, found in seconds.items()}
    peers = {name: times[name] for name, (peer, _) in SCRIPTS.items() if peer}
    return Figures(times["Client"], times[CLIENTV3], peers)
