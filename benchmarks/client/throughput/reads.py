"""Measure large reads, watches that catch up, batched gets, and the cost of signal handlers.

A run takes about 15 minutes. The keys are Kubernetes-style paths in namespaces of very different
sizes, written in transactions of about 128 keys. The watches start at the first revision. Of the
other Python clients, aetcd has the highest get throughput with 128 callers, and etcd3 is the only
one for threads.
"""

import argparse
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from hashlib import sha256
from itertools import count, islice
from pathlib import Path
from random import Random
from statistics import median
from typing import Any, Final

from benchmarks.client.throughput.contenders import (
    GO,
    TASKS,
    THREADS,
    WORKER,
    Contender,
    WorkerFailed,
    third_party,
    working,
)
from benchmarks.client.throughput.turn import rotated
from benchmarks.client.throughput.worker import KEYS, VALUE
from benchmarks.support import pages, real_etcd, report, third_party_clients
from benchmarks.support.headlines import Figures
from etcd_pinwheel import Client
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.server_stub.local import LocalMember

SCRIPT: Final = WORKER.with_name("reads_worker.py")
BLOCKING: Final = Contender("pinwheel", "Client", script=SCRIPT)
ASYNCIO: Final = Contender("pinwheel-aio", "AsyncClient", script=SCRIPT)
PEER: Final = replace(third_party("aetcd", third_party_clients.AETCD), script=SCRIPT)
GUNICORN: Final = ("SIGTERM", "SIGINT", "SIGQUIT", "SIGWINCH", "SIGUSR1", "SIGABRT")
"""The signals that a gunicorn worker handles."""
PARTS: Final = ("large", "dict", "gets", "signals", "scaling")
MAX_TURN_SECONDS: Final = 120.0


@dataclass(frozen=True, slots=True)
class Case:
    """One client's operation, either once over ``keys`` or repeatedly from ``callers``."""

    client: Contender
    operation: str
    keys: int = 0
    callers: int = 0
    signals: tuple[str, ...] = ()


class Samples:
    """The tally of each case in each round."""

    def __init__(self) -> None:
        self.tallies: dict[Case, list[dict[str, Any]]] = {}

    def measure(self, endpoint: str, cases: Sequence[Case], rounds: int) -> None:
        """Run the cases in turns. Raises WorkerFailed if one does not read what it should."""
        with ExitStack() as stack:
            clients = dict.fromkeys(case.client for case in cases)
            workers = {each: stack.enter_context(working(each, endpoint)) for each in clients}
            for number in range(rounds):
                for case in rotated(cases, number):
                    tally = workers[case.client].turn(
                        case.operation,
                        case.callers,
                        MAX_TURN_SECONDS if case.keys else 0.5,
                        prefix=prefix_of(case.keys),
                        keys=case.keys,
                        signals=case.signals,
                    )
                    if tally["error"] or case.keys not in (0, tally["calls"]):
                        raise WorkerFailed(f"{case.client.title}, {case.operation}: {tally}")
                    tally["rate"] = tally["calls"] / tally["seconds"]
                    tally["cpu_us"] = tally["cpu_seconds"] / tally["calls"] * 1e6
                    self.tallies.setdefault(case, []).append(tally)

    def ratio(self, case: Case, to: Case, field: str) -> float:
        """Return the median of the ratios within a round."""
        pairs = zip(self.tallies[case], self.tallies[to], strict=True)
        return float(median(mine[field] / other[field] for mine, other in pairs))

    def cells(self, case: Case, to: Case, field: str, form: str = ".2f") -> list[str]:
        """Format a case's median, and its ratio to another case."""
        value = median(each[field] for each in self.tallies[case])
        return [format(value, form), f"{self.ratio(case, to, field):.2f}"]


def prefix_of(keys: int) -> str:
    return f"benchmark/reads/{keys}/"


def skewed_keys(prefix: str) -> Iterator[str]:
    """Yield paths like those of Kubernetes, in namespaces of very different sizes."""
    random = Random(0)
    for number in count():
        kind = random.choice(("configmaps", "events", "pods", "pods", "secrets"))
        for index in range(min(round(50 * random.paretovariate(1)), 20_000)):
            name = sha256(b"%d %d" % (number, index)).hexdigest()[:10]
            yield f"{prefix}{kind}/team-{number}/web-{name}"


@contextmanager
def loaded(binary: Path | None, *sizes: int) -> Iterator[str]:
    """Run a member with a prefix of each size, and yield its endpoint."""
    with LocalMember(binary=binary) as member:
        with Client(member.endpoint, timeout=60) as etcd:
            for size in sizes:
                etcd.put_many((key, VALUE) for key in islice(skewed_keys(prefix_of(size)), size))
            etcd.put_many(dict.fromkeys(KEYS, VALUE))
        yield member.endpoint


def large_reads(samples: Samples, endpoint: str, keys: int, rounds: int) -> Table:
    """Compare each way to read many keys with clientv3's."""
    cases = [
        Case(client, operation, keys)
        for operation in ("get_prefix", "pages", "watch")
        for client in (BLOCKING, ASYNCIO, PEER, GO)
        if client != PEER or operation == "watch"
    ]
    cases.insert(-3, Case(BLOCKING, "watch", keys, signals=("SIGTERM",)))
    samples.measure(endpoint, cases, rounds)
    rows = [
        [
            f"{case.operation}: {case.client.title}{', SIGTERM handler' if case.signals else ''}",
            *samples.cells(case, Case(GO, case.operation, keys), "seconds"),
            *samples.cells(case, Case(GO, case.operation, keys), "cpu_seconds"),
        ]
        for case in cases
    ]
    note = f"Medians of {report.counted(rounds, 'round')}. For pages, clientv3 uses GetStream."
    columns = ("Read", "Time (s)", "vs. Go", "CPU time (s)", "CPU vs. Go")
    return Table(f"Reading {keys:,} keys or events", columns, rows, note)


def dictionaries(samples: Samples, endpoint: str, keys: int, rounds: int) -> Table:
    """Compare the ways to read a prefix into a dict with aetcd's."""
    baseline = Case(PEER, "get_prefix", keys)
    cases = {
        "Client, iterating": Case(BLOCKING, "get_prefix", keys),
        "AsyncClient, iterating": Case(ASYNCIO, "get_prefix", keys),
        "AsyncClient, to_dict()": Case(ASYNCIO, "to_dict", keys),
        f"{PEER.title}, iterating": baseline,
        f"{PEER.title}, raw protobuf messages": Case(PEER, "messages", keys),
    }
    samples.measure(endpoint, list(cases.values()), rounds)
    rows = [[name, *samples.cells(case, baseline, "cpu_seconds")] for name, case in cases.items()]
    note = f"Medians of {report.counted(rounds, 'round')}."
    columns = ("Method", "CPU time (s)", "vs. aetcd")
    return Table(f"Reading {keys:,} keys into a dict", columns, rows, note)


def batching(client: Contender) -> Contender:
    return Contender(f"{client.name}:batch_reads", f"{client.title}, batch_reads")


def concurrent_gets(samples: Samples, endpoint: str, rounds: int) -> Table:
    """Compare gets with and without ``batch_reads`` with the other clients' single calls."""
    rows = []
    for runtime, callers in (TASKS, 128), (THREADS, 32):
        clients = batching(runtime.default), runtime.default, runtime.others[0], GO
        cases = [Case(client, "get", callers=callers) for client in clients]
        samples.measure(endpoint, cases, rounds)
        rows += [
            [
                f"{callers} callers: {case.client.title}",
                *samples.cells(case, cases[-1], "rate", ",.0f"),
                *samples.cells(case, cases[-1], "cpu_us", ".0f"),
            ]
            for case in cases
        ]
    note = f"Medians of {report.counted(rounds, 'round')}. clientv3 makes single calls."
    columns = ("Client", "Gets per second", "vs. Go", "CPU per get (µs)", "CPU vs. Go")
    return Table("Concurrent gets", columns, rows, note)


def signal_handlers(samples: Samples, endpoint: str, rounds: int) -> Table:
    """Compare gets on the main thread with and without the application's signal handlers."""
    handlers = {"None": (), "SIGTERM": ("SIGTERM",), "The six of a gunicorn worker": GUNICORN}
    cases = {name: Case(BLOCKING, "get", 300, signals=each) for name, each in handlers.items()}
    samples.measure(endpoint, list(cases.values()), rounds)
    rows = [[name, *samples.cells(cases[name], cases["None"], "cpu_us", ".0f")] for name in cases]
    note = f"Medians of {report.counted(rounds, 'round')}."
    columns = ("Signal handlers", "CPU per get (µs)", "CPU vs. none")
    return Table("Gets on the main thread", columns, rows, note)


def scaling_row(binary: Path | None, keys: int, rounds: int) -> list[str]:
    """Compare scans with one request, and with scans of a tenth of the keys."""
    whole, samples = Case(BLOCKING, "get_prefix", keys), Samples()
    paged, mirrored = (replace(whole, operation=each) for each in ("pages", "mirror"))
    pairs = [
        (paged, whole),
        *((each, replace(each, keys=keys // 10)) for each in (paged, mirrored)),
    ]
    with loaded(binary, keys, keys // 10) as endpoint:
        samples.measure(endpoint, list(dict.fromkeys(c for pair in pairs for c in pair)), rounds)
    return [f"{samples.ratio(*pair, 'seconds'):.1f}" for pair in pairs]


def scaling(keys: int, rounds: int) -> Table:
    rows = [[each.version, *scaling_row(each.etcd, keys, rounds)] for each in real_etcd.installed()]
    columns = ("etcd", "pages vs. get_prefix", "Growth of pages", "Growth of mirror")
    note = (
        f"Medians of {report.counted(rounds, 'round')}. Growth compares with a scan of "
        f"{keys // 10:,} keys, so 10 is linear."
    )
    return Table(f"Relative time to scan {keys:,} keys", columns, rows, note)


def excerpts(full: Sequence[Table]) -> list[Table]:
    """Select the rows and columns of a complete run that the manual shows."""
    large, dicts, scans, gets, signals = full
    return [
        pages.excerpt(
            large,
            "Time (s)",
            "vs. Go",
            "CPU vs. Go",
            where=lambda name: not name.endswith((GO.title, "handler")),
        ),
        dicts,
        scans,
        pages.excerpt(
            gets, "Gets per second", "vs. Go", "CPU vs. Go", where=lambda name: "batch" in name
        ),
        pages.excerpt(signals, "CPU vs. none", where=lambda name: name != "None"),
    ]


def comparison(samples: Samples) -> Figures:
    """Return the get throughput of 128 tasks, relative to clientv3's."""

    def versus_go(client: Contender) -> float:
        return samples.ratio(Case(client, "get", callers=128), Case(GO, "get", callers=128), "rate")

    peer = TASKS.others[0]
    own = versus_go(batching(TASKS.default))
    return Figures(own, 1.0, {peer.title: versus_go(peer)}, is_higher_better=True)


def main(argv: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks reads", description=(__doc__ or "").splitlines()[0]
    )
    parser.add_argument("--keys", type=int, default=500_000, help="the size of the large prefix")
    parser.add_argument("--rounds", type=int, default=5, help="measurements of each large read")
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--only", nargs="+", choices=PARTS, default=PARTS, help="the parts to run")
    choice.add_argument("--write-docs", action="store_true", help="update the manual")
    options = parser.parse_args(argv)
    keys, rounds, parts = options.keys, options.rounds, options.only
    facts, samples, tables = report.machine_with_etcd(), Samples(), []
    if "large" in parts:
        with loaded(real_etcd.etcd_binary(), keys) as endpoint:
            tables.append(large_reads(samples, endpoint, keys, rounds))
    if "dict" in parts:
        with loaded(real_etcd.etcd_binary(), keys // 5) as endpoint:
            tables.append(dictionaries(samples, endpoint, keys // 5, 4 * rounds))
    if "scaling" in parts:
        tables.append(scaling(keys, rounds))
    with loaded(real_etcd.etcd_binary()) as endpoint:
        if "gets" in parts:
            tables.append(concurrent_gets(samples, endpoint, 6 * rounds))
        if "signals" in parts:
            tables.append(signal_handlers(samples, endpoint, 12 * rounds))
    console = report.console()
    report.show(console, tables)
    console.print(f"results: {report.save_tables('reads', facts, tables)}")
    if options.write_docs:
        pages.write_comparison("batching", comparison(samples), "{:.2f}".format)
        blocks = pages.blocks("reads", facts, excerpts(tables))
        console.print(f"page: {pages.write_blocks('reads', blocks)}")


if __name__ == "__main__":
    main()
