"""Measure the CPU time that idle clients cost a three-member etcd cluster, and their own process.

Takes about eight minutes. Each client holds a watch without events and a 30 s lease. The clients
first wait until their probes have reached a steady rate.
"""

from __future__ import annotations

import argparse
import asyncio
import sys
import time
from collections.abc import Sequence
from contextlib import AsyncExitStack, ExitStack
from typing import Final, NamedTuple

import psutil

from benchmarks.support import pages, report
from benchmarks.support.real_etcd import etcd_binary
from etcd_pinwheel import AsyncClient, Client
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.server_stub.local import LocalCluster

TIMEOUT_SECONDS: Final = 30.0
TTL_SECONDS: Final = 30
SETTLE_FACTOR: Final = 1.5
"""The wait before a measurement, relative to its duration."""
POLICIES: Final = ("round_robin", "health_aware")


class Cost(NamedTuple):
    """CPU time, in shares of a core."""

    etcd: float
    clients: float


def observe(seconds: float) -> Cost:
    """Wait for the clients to settle, and measure this process and its children."""

    def read() -> Cost:
        members = psutil.Process().children(recursive=True)
        return Cost(sum(sum(each.cpu_times()[:2]) for each in members), time.process_time())

    time.sleep(SETTLE_FACTOR * seconds)
    before = read()
    time.sleep(seconds)
    return Cost(*((new - old) / seconds for new, old in zip(read(), before, strict=True)))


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


def compare(baseline: float, share: float) -> str:
    ratio = f" ({share / baseline:.1f} times)" if baseline else ""
    return f"{baseline:.1%} / {share:.1%}{ratio}"


def main(arguments: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="python -m benchmarks idle", description=__doc__)
    parser.add_argument("--clients", type=int, default=300, help="number of clients")
    parser.add_argument("--seconds", type=float, default=44.0, help="duration of a measurement")
    parser.add_argument("--write-docs", action="store_true", help="update docs/benchmarks/fleet.md")
    options = parser.parse_args(arguments)
    if options.clients < 1 or not options.seconds > 0:
        parser.error("--clients and --seconds must be positive")
    console, facts, rows = report.console(), report.machine_with_etcd(), []
    with LocalCluster(binary=etcd_binary()) as cluster:
        for name, measure in (("AsyncClient", measure_async), ("Client", measure_blocking)):
            costs = [
                measure(cluster.endpoints, each, options.clients, options.seconds)
                for each in POLICIES
            ]
            rows.append((f"`{name}`", *map(compare, *costs)))
    table = Table(
        f"CPU time of {options.clients:,} idle clients",
        ("Client", "etcd", "Clients"),
        rows,
        f"Shares of a core with round_robin / health_aware, in one run of {options.seconds:g} s.",
    )
    report.show(console, [table])
    console.print(f"results: {report.save_tables('idle', facts, [table])}")
    if options.write_docs:
        console.print(f"page: {pages.write('fleet', pages.section(facts, [table]), topic='idle')}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
