"""Measure how fast service discovery converges after a full etcd restart.

A thousand instances of twenty services register, and a thousand watchers follow one service each.
All etcd members are killed and restarted, once with their data and once with an empty store. One
more instance of each service starts during the outage::

    python -m benchmarks registry [--instances 1000] [--write-docs]

The same run measures an equivalent implementation on top of python-etcd3.
That implementation uses one thread per lease and per watch, and starts over 1 s after any error.
On a slow machine, its threads can time out and never converge. Both run in four processes. Each
client serves 25 instances and 25 watchers, and leases have a 10 s TTL. An empty store is the worst
case of restoring an old backup. An empty watcher lists no instances at all.
"""

import argparse
import shutil
import subprocess
import sys
import threading
import time
import urllib.request
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Final

from benchmarks.support import pages, report
from benchmarks.support.real_etcd import etcd_binary
from benchmarks.support.third_party_clients import PYTHON_ETCD3, interpreter
from etcd_pinwheel import Client
from etcd_pinwheel.benchmarks.reporting import plots
from etcd_pinwheel.benchmarks.reporting.plots import BLUE, FAULT, ORANGE
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.server_stub.local import LocalCluster

HERE: Final = Path(__file__).parent
SERVICES: Final = 20
PROCESSES: Final = 4
DOWN_SECONDS: Final = 3.0
TIMEOUT_SECONDS: Final = 90.0
RESTARTS: Final = {"with its data": False, "with an empty store": True}
"""The kinds of restart, and whether each deletes the data."""


@dataclass
class Samples:
    """Up-to-date and empty watchers reported by each process, in steps of 0.1 s."""

    current: dict[tuple[int, int], int] = field(default_factory=dict)
    empty: dict[tuple[int, int], int] = field(default_factory=dict)

    def add(self, process: int, line: str) -> None:
        at, current, empty = line.split()
        key = process, round(float(at) * 10)
        self.current[key], self.empty[key] = int(current), int(empty)

    def total(self, counts: Mapping[tuple[int, int], int], at: float) -> int:
        """Sum the last report of each process before the time ``at``."""
        step, total = round(at * 10), 0
        for process in range(PROCESSES):
            seen = (counts[process, step - n] for n in range(50) if (process, step - n) in counts)
            total += next(seen, 0)
        return total


@dataclass(frozen=True)
class Outcome:
    """The result of one restart."""

    curve: Sequence[tuple[float, int]]
    """Seconds since the first member restarted, and the number of up-to-date watchers."""
    max_empty: int
    seconds: float | None
    """Time until every watcher was up to date; None if that never happened."""
    requests: int


class Fleet:
    """The worker processes of one implementation."""

    def __init__(self, command: Sequence[str], instances: int, endpoints: Sequence[str]) -> None:
        self.samples = Samples()
        self.instances = instances
        self._each = instances // PROCESSES
        self._per_service = instances // SERVICES
        self._processes = [
            subprocess.Popen(
                [*command, str(n * self._each), str(self._each), str(SERVICES), *endpoints],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.DEVNULL,
                text=True,
                cwd=report.ROOT,
            )
            for n in range(PROCESSES)
        ]
        self._readers = [
            threading.Thread(target=self._read, args=(n, process), daemon=True)
            for n, process in enumerate(self._processes)
        ]
        for reader in self._readers:
            reader.start()
        self.expect([])

    def _read(self, number: int, process: subprocess.Popen[str]) -> None:
        assert process.stdout is not None
        for line in process.stdout:
            if line.endswith("\n"):  # a killed process may leave a partial last line
                self.samples.add(number, line)

    def expect(self, more: Sequence[int]) -> None:
        """Send the workers the expected instance count. The first worker also starts ``more``."""
        for process in self._processes:
            assert process.stdin is not None
            numbers = more if process is self._processes[0] else []
            process.stdin.write(" ".join(map(str, [self._per_service, *numbers])) + "\n")
            process.stdin.flush()

    def add_instances(self) -> None:
        """Start one more instance of each service."""
        new = range(self.instances, self.instances + SERVICES)
        self.instances += SERVICES
        self._per_service += 1
        self.expect(new)

    def wait_until_converged(self, since: float, watchers: int) -> float | None:
        """Return the seconds from ``since`` until all watchers are current, or None."""
        while time.time() < since + TIMEOUT_SECONDS:
            time.sleep(0.1)
            if self.samples.total(self.samples.current, now := time.time()) == watchers:
                return now - since
        return None

    def close(self) -> None:
        for process in self._processes:
            process.kill()
            process.wait()
        for reader in self._readers:
            reader.join()
        for process in self._processes:
            assert process.stdin is not None
            assert process.stdout is not None
            process.stdin.close()
            process.stdout.close()


def restart(cluster: LocalCluster, fleet: Fleet, watchers: int, *, empty: bool) -> Outcome:
    """Restart all members, and record how the watchers recover."""
    down_since = time.time()
    for member in cluster:
        member.kill()
    fleet.add_instances()
    time.sleep(DOWN_SECONDS)
    if empty:
        for member in cluster:
            shutil.rmtree(member.data_dir / "data")
    since = time.time()
    cluster.start()
    taken = fleet.wait_until_converged(since, watchers)
    until = time.time()
    samples = fleet.samples
    steps = [down_since + step / 10 for step in range(round((until - down_since) * 10) + 10)]
    return Outcome(
        [(at - since, samples.total(samples.current, at)) for at in steps],
        max(samples.total(samples.empty, at) for at in steps),
        taken,
        sum(map(messages_received, cluster.endpoints)),
    )


def messages_received(endpoint: str) -> int:
    """Return how many messages a member has received from clients since its start."""
    url = f"http://{endpoint.removeprefix('http://')}/metrics"
    with urllib.request.urlopen(url, timeout=10) as response:
        lines = response.read().decode().splitlines()
    counters = (line for line in lines if line.startswith("grpc_server_msg_received_total"))
    return round(sum(float(line.rpartition(" ")[2]) for line in counters))


def measure(command: Sequence[str], instances: int) -> dict[str, Outcome]:
    """Run each kind of restart on a new cluster with all instances registered."""
    outcomes = {}
    for scenario, empty in RESTARTS.items():
        with LocalCluster(size=3, binary=etcd_binary()) as cluster:
            cluster.wait_for_leader()
            with Client(cluster.endpoints) as etcd:
                etcd.put("ready", "")
            fleet = Fleet(command, instances, cluster.endpoints)
            try:
                if fleet.wait_until_converged(time.time(), instances) is None:
                    raise SystemExit(
                        f"the watchers of {command[-1]} did not converge before the restart; "
                        "if the machine is overloaded, lower --instances"
                    )
                outcomes[scenario] = restart(cluster, fleet, instances, empty=empty)
            finally:
                fleet.close()
    return outcomes


def table(measured: Mapping[str, Mapping[str, Outcome]]) -> Table:
    """Tabulate each implementation's recovery from each kind of restart."""
    rows = [
        (
            f"Restart {scenario}",
            client,
            _converged(outcomes[scenario]),
            f"{outcomes[scenario].max_empty:,}",
            f"{outcomes[scenario].requests:,}",
        )
        for scenario in RESTARTS
        for client, outcomes in measured.items()
    ]
    header = ("Scenario", "Client", "Converged after", "Peak empty watchers", "Messages to etcd")
    note = "Single run, from the first member's restart until every watcher is up to date."
    return Table("Recovery from a full cluster restart", header, rows, note)


def _converged(outcome: Outcome) -> str:
    return f"{outcome.seconds:.1f} s" if outcome.seconds else f"over {TIMEOUT_SECONDS:g} s"


def draw(path: Path, measured: Mapping[str, Mapping[str, Outcome]]) -> Path:
    """Chart the number of up-to-date watchers over time, for each kind of restart."""
    figure, rows = plots.grid(len(RESTARTS), 1, 320)
    legend = dict(zip(measured, (BLUE, ORANGE), strict=True))
    for scenario, (plot,) in zip(RESTARTS, rows, strict=True):
        plot.set_title(f"Restart {scenario}")
        for kind, outcomes in measured.items():
            plot.plot(*zip(*outcomes[scenario].curve, strict=True), color=legend[kind], linewidth=2)
        plot.axvspan(plot.dataLim.xmin, 0, color=FAULT, linewidth=0)
        plot.margins(x=0)
        plot.xaxis.set_major_formatter("{x:g} s")
    figure.supxlabel("Time since the first member restarted", size=10)
    figure.supylabel("Up-to-date watchers", size=10)
    plots.head(figure, "Service discovery", {**legend, "cluster down": FAULT})
    return plots.save(figure, path)


def main(argv: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks registry", description=(__doc__ or "").splitlines()[0]
    )
    parser.add_argument(
        "--instances", type=int, default=1000, help="number of instances and of watchers"
    )
    parser.add_argument(
        "--write-docs", action="store_true", help="update docs/benchmarks/fleet.md and its chart"
    )
    options = parser.parse_args(argv)
    if options.instances < SERVICES or options.instances % SERVICES:
        parser.error(
            f"--instances must be a positive multiple of {SERVICES}; got {options.instances}"
        )
    commands = {
        "etcd-pinwheel": [sys.executable, "-m", "benchmarks.client.registry.pinwheel_worker"],
        PYTHON_ETCD3.requirements[0]: [
            str(interpreter(PYTHON_ETCD3)),
            str(HERE / "etcd3_worker.py"),
        ],
    }
    facts = report.machine_with_etcd() | {"instances": f"{options.instances:,}"}
    measured = {kind: measure(command, options.instances) for kind, command in commands.items()}
    console = report.console()
    report.show(console, [table(measured)])
    results = {
        client: {scenario: asdict(outcome) for scenario, outcome in outcomes.items()}
        for client, outcomes in measured.items()
    }
    console.print(f"results: {report.save_json('registry', {'machine': facts, **results})}")
    if options.write_docs:
        console.print(f"chart: {draw(pages.PAGES / 'fleet-discovery.svg', measured)}")
        texts = pages.blocks("discovery", facts, [table(measured)])
        console.print(f"page: {pages.write_blocks('fleet', texts)}")


if __name__ == "__main__":
    main()
