"""Compare the client's CPU time and startup time with those of an earlier release.

Both versions run in their own interpreters, with the same libraries, against one three-member
etcd cluster. They take turns, and each ratio compares two measurements from the same round.

One request is in flight unless the row says otherwise. tornado is hidden from both versions,
because tenacity would import it and asyncio, which slows the start of a blocking client.
"""

import argparse
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from statistics import median
from typing import Final

from benchmarks.client.throughput.turn import rotated
from benchmarks.support import previous_release, real_etcd, report
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.server_stub.local import LocalCluster

RELEASE: Final = "75b75932"
ROUNDS: Final = 60
CALLS: Final = 300
TASKS: Final = 64
STEADY_MALLOC: Final = {"MALLOC_MMAP_THRESHOLD_": "1048576", "MALLOC_TRIM_THRESHOLD_": "16777216"}
"""Otherwise chance decides whether glibc calls mmap for each of asyncio's receive buffers."""
WORKER: Final = Path(__file__).with_name("release_worker.py")
CLIENTS: Final = ("Client", "AsyncClient")
OLD, CONTROL, NEW = "old", "control", "new"

Round = dict[str, float]
"""One measurement for each version."""


class Versions:
    """Starts workers for the earlier release, for a second copy of it, and for this checkout."""

    def __init__(self, old_source: Path, cache: str, endpoint: str, calls: int) -> None:
        self._sources = {OLD: old_source, CONTROL: old_source, NEW: report.ROOT / "src"}
        self._environment = {**report.compiling_to(cache), **STEADY_MALLOC}
        self._arguments = [endpoint, str(calls)]

    @contextmanager
    def worker(self, version: str, client: str) -> Iterator[subprocess.Popen[str]]:
        with subprocess.Popen(
            [sys.executable, "-P", WORKER, client, *self._arguments],
            env={**self._environment, "PYTHONPATH": str(self._sources[version])},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        ) as process:
            yield process

    def startup(self, client: str, rounds: int) -> list[Round]:
        """Measure the import and the first get. A first round, which compiles, is dropped."""
        measured: list[Round] = []
        for number in range(rounds + 1):
            measured.append({})
            for version in rotated(list(self._sources), number):
                with self.worker(version, client) as worker:
                    measured[-1][version] = result_of(worker)
        return measured[1:]

    def requests(self, client: str, operation: str, rounds: int) -> list[Round]:
        """Measure the CPU time per request. A first round, which warms up, is dropped."""
        with ExitStack() as stack:
            workers = {v: stack.enter_context(self.worker(v, client)) for v in self._sources}
            for worker in workers.values():
                result_of(worker)
            return [
                {v: result_of(workers[v], operation) for v in rotated(list(workers), number)}
                for number in range(rounds + 1)
            ][1:]


def result_of(worker: subprocess.Popen[str], command: str = "") -> float:
    """Send a command to a worker, if any, and read its next result in seconds."""
    assert worker.stdin is not None
    assert worker.stdout is not None
    if command:
        print(command, file=worker.stdin, flush=True)
    if not (line := worker.stdout.readline()):
        raise RuntimeError(f"a worker exited with status {worker.wait()}")
    return float(line)


def table(release: str, measured: Mapping[str, Sequence[Round]]) -> Table:
    """Tabulate the median ratios to the earlier release."""
    rows = [
        [name, *(f"{median(each[v] / each[OLD] for each in rounds):.2f}" for v in (NEW, CONTROL))]
        for name, rounds in measured.items()
    ]
    count = report.counted(min(map(len, measured.values())), "round")
    note = f"Medians of {count}. The control compares the release with itself and shows the noise."
    return Table(f"Cost relative to release {release}", ("Measure", "Ratio", "Control"), rows, note)


def main(argv: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(prog="python -m benchmarks release", description=__doc__)
    parser.add_argument("--release", default=RELEASE, help="the commit to compare with")
    parser.add_argument("--rounds", type=int, default=ROUNDS, help="measurements per version")
    parser.add_argument("--calls", type=int, default=CALLS, help="requests per measurement")
    parser.add_argument("--write-docs", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args(argv)
    facts = report.machine_with_etcd()
    measured: dict[str, list[Round]] = {}
    with (
        tempfile.TemporaryDirectory() as old,
        tempfile.TemporaryDirectory() as cache,
        LocalCluster("--unsafe-no-fsync", binary=real_etcd.etcd_binary()) as cluster,
    ):
        source = previous_release.source_of(options.release, Path(old))
        versions = Versions(source, cache, ",".join(cluster.endpoints), options.calls)
        for client in CLIENTS:
            measured[f"{client}: import and first get"] = versions.startup(client, options.rounds)
            for operation in ("get", "put"):
                rounds = versions.requests(client, operation, options.rounds)
                measured[f"{client}: CPU time per {operation}"] = rounds
        for operation in ("get", "put"):
            rounds = versions.requests("AsyncClient", f"{operation} {TASKS}", options.rounds)
            measured[f"AsyncClient, {TASKS} tasks: CPU time per {operation}"] = rounds
    found = table(options.release, measured)
    console = report.console()
    report.show(console, [found])
    console.print(f"results: {report.save_json('release', {'machine': facts, **measured})}")
    if options.write_docs:
        console.print("no page was updated: the manual has no comparisons with earlier commits")


if __name__ == "__main__":
    main()
