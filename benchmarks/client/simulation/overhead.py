"""The cost of a real request, compared with another commit.

CPU time is too noisy to show 2%, so this counts instructions with Valgrind. The count still varies
with the memory layout, so each run has another hash seed.

The result is the difference in user-space instructions between 2,500 and 500 sequential requests
to one bundled member.
"""

import os
import statistics
import subprocess
import sys
import tempfile
from itertools import product
from pathlib import Path

from benchmarks.support import report
from benchmarks.support.previous_release import source_of
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.testing import LocalMember

WARM_UP, REQUESTS = 500, 2000
PROGRAMS = {
    "AsyncClient": """
import asyncio
from etcd_pinwheel import AsyncClient
async def main():
    async with AsyncClient({endpoint!r}, timeout=60) as etcd:
        for _ in range({count}):
            await etcd.{method}("key")
asyncio.run(main())
""",
    "Client": """
from etcd_pinwheel import Client
with Client({endpoint!r}, timeout=60) as etcd:
    for _ in range({count}):
        etcd.{method}("key")
""",
}


def measure(commit: str, runs: int) -> Table:
    """Count the instructions per request of both clients, here and at a commit."""
    rows = []
    with (
        tempfile.TemporaryDirectory() as name,
        LocalMember("--unsafe-no-fsync") as member,
    ):
        sources = source_of(commit, Path(name)), report.ROOT / "src"
        for (client, program), method in product(PROGRAMS.items(), ("put", "get")):
            short, long = (
                program.format(endpoint=member.endpoint, method=method, count=count)
                for count in (WARM_UP, WARM_UP + REQUESTS)
            )
            counts = [
                [_difference(short, long, each, Path(name), run) / REQUESTS for run in range(runs)]
                for each in sources
            ]
            old, new = map(statistics.median, counts)
            spans = (report.span(each, ",.0f") for each in counts)
            rows.append((f"`{client}.{method}`", *spans, f"{new / old - 1:+.1%}"))
    header = ("Request", f"At {commit}", "Now", "Change")
    note = f"Ranges of {report.counted(runs, 'run')}, and the change of the median."
    return Table("Instructions per request outside a simulation", header, rows, note)


def _difference(short: str, long: str, source: Path, directory: Path, run: int) -> int:
    """Return the additional instructions of the longer program, which cancels out the startup."""
    variables = {
        **os.environ,
        **report.COMPILED,
        "PYTHONPATH": str(source),
        "PYTHONHASHSEED": str(run),
    }
    output = directory / "cachegrind.out"
    valgrind = [
        "valgrind",
        "--tool=cachegrind",
        "--cache-sim=no",
        f"--cachegrind-out-file={output}",
    ]

    def count(program: str) -> int:
        command = [*valgrind, sys.executable, "-c", program]
        subprocess.run(command, env=variables, check=True, capture_output=True)
        return int(output.read_text().rpartition("summary:")[2])

    subprocess.run([sys.executable, "-c", short], env=variables, check=True)  # caches the bytecode
    return count(long) - count(short)
