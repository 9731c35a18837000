"""Measure the CPU time that idle clients cost a three-member etcd cluster, and their own process.

Takes about 16 minutes, and needs Go. Each client holds a watch without events and a 30 s lease.
A measurement lasts as long as the default policy's cycle of checks, which ends with a probe.
"""

import argparse
import asyncio
import subprocess
import sys
import time
from collections.abc import Sequence
from contextlib import AsyncExitStack, ExitStack
from pathlib import Path
from typing import Final, NamedTuple

import psutil

from benchmarks.client.other_clients import AETCD_IDLE, GO_SCRIPT
from benchmarks.support import pages, report, third_party_clients
from benchmarks.support.headlines import Figures
from benchmarks.support.real_etcd import etcd_binary
from benchmarks.support.third_party_clients import AETCD, CLIENTV3
from etcd_pinwheel import AsyncClient, Client
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.server_stub.local import LocalCluster

TIMEOUT_SECONDS: Final = 30.0
TTL_SECONDS: Final = 30
SETTLE_FACTOR: Final = 0.2
"""The wait before a measurement, relative to its duration."""
POLICIES: Final = ("round_robin", "health_aware")


class Cost(NamedTuple):
    """CPU time, in shares of a core."""

    etcd: float
    clients: float


def observe(seconds: float, client_pid: int | None = None) -> Cost:
    """Wait for the clients to settle, and measure their process and the members."""
    clients = psutil.Process(client_pid)
    members = [each for each in psutil.Process().children(recursive=True) if each != clients]

    def read() -> Cost:
        return Cost(*(sum(sum(p.cpu_times()[:2]) for p in each) for each in (members, [clients])))

    time.sleep(SETTLE_FACTOR * seconds)
    before = read()
    time.sleep(seconds)
    return Cost(*((new - old) / seconds for new, old in zip(read(), before, strict=True)))


def measure_other(
    endpoints: Sequence[str], command: Sequence[Path], clients: int, seconds: float
) -> Cost:
    arguments = [*command, ",".join(endpoints), str(clients), str(TTL_SECONDS)]
    with subprocess.Popen(arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout is not None
            cost = observe(seconds, process.pid) if process.stdout.readline() else None
            if cost is None or process.poll() is not None:
                raise RuntimeError(f"{command[-1].name} exited early")
            return cost
        finally:
            process.kill()


def measure_blocking(endpoints: Sequence[str], policy: str, clients: int, seconds: float) -> Cost:
    with ExitStack() as stack:
        for number in range(clients):
            etcd = stack.enter_context(Client(endpoints, balancer=policy, timeout=TIMEOUT_SECONDS))
            stack.enter_context(etcd.watch(f"idle/{number}"))
            stack.enter_context(etcd.lease(TTL_SECONDS))
        return observe(seconds)


def measure_async(endpoints: Sequence[str], policy: str, clients: int, seconds: float) -> Cost:
    async def hold_streams() -> Cost:
        async with AsyncExitStack() as stack:
            for number in range(clients):
                client = AsyncClient(endpoints, balancer=policy, timeout=TIMEOUT_SECONDS)
                etcd = await stack.enter_async_context(client)
                await stack.enter_async_context(etcd.watch(f"idle/{number}"))
                await stack.enter_async_context(etcd.lease(TTL_SECONDS))
            return await asyncio.to_thread(observe, seconds)

    return asyncio.run(hold_streams())


def main(arguments: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="python -m benchmarks idle", description=__doc__)
    parser.add_argument("--clients", type=int, default=300, help="number of clients")
    parser.add_argument("--seconds", type=float, default=132.0, help="duration of a measurement")
    parser.add_argument("--write-docs", action="store_true", help="update docs/benchmarks/fleet.md")
    options = parser.parse_args(arguments)
    if options.clients < 1 or not options.seconds > 0:
        parser.error("--clients and --seconds must be positive")
    console, facts, costs = report.console(), report.machine_with_etcd(), {}
    peer, size = AETCD.requirements[0], (options.clients, options.seconds)
    others = {
        CLIENTV3: [third_party_clients.go_program(GO_SCRIPT)],
        peer: [third_party_clients.interpreter(AETCD), AETCD_IDLE],
    }
    with LocalCluster(binary=etcd_binary()) as cluster:
        for name, measure in (("AsyncClient", measure_async), ("Client", measure_blocking)):
            for policy in POLICIES:
                costs[f"{name}, {policy}"] = measure(cluster.endpoints, policy, *size)
        for name, command in others.items():
            costs[name] = measure_other(cluster.endpoints, command, *size)
    table = Table(
        f"CPU time of {options.clients:,} idle clients",
        ("Client", "etcd", "Clients"),
        [(name, f"{cost.etcd:.1%}", f"{cost.clients:.1%}") for name, cost in costs.items()],
        f"Shares of a core, in one run of {options.seconds:g} s.",
    )
    report.show(console, [table])
    console.print(f"results: {report.save_tables('idle', facts, [table])}")
    if options.write_docs:
        own = costs["AsyncClient, health_aware"]
        figures = Figures(own.etcd, costs[CLIENTV3].etcd, {peer: costs[peer].etcd})
        pages.write_comparison("idle", figures, "{:.1%}".format)
        console.print(f"page: {pages.write('fleet', pages.section(facts, [table]), topic='idle')}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
