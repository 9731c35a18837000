"""The failover benchmark's load, on machines that are overloaded or have a coarse clock."""

import asyncio
import math
from contextlib import asynccontextmanager
from random import Random

import pytest

from etcd_pinwheel import AsyncClient, CallError
from tests.support.faults.kinds import PARTITION, PAUSE
from tests.support.faults.simulated import followers, inject, now, simulated

pytestmark = simulated
faults = pytest.mark.parametrize("fault", [PAUSE, PARTITION], ids=str)

INTERVAL_SECONDS = 0.04
WARM_UP_ROUNDS, FAULT_ROUNDS = 50, 75


@asynccontextmanager
async def starving(hosts, stall_seconds):
    """Let each host run for 30 ms and then stall, both on average."""

    async def starve(host):
        random = Random(host.name)
        while True:
            await asyncio.sleep(random.uniform(0, 0.06))
            host.pause()
            try:
                await asyncio.sleep(random.uniform(0, 2 * stall_seconds))
            finally:
                host.resume()

    tasks = [asyncio.create_task(starve(host)) for host in hosts]
    yield
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)


async def failed_share(cluster, host, fault, member):
    """Return the share of the requests that fail during the fault."""
    is_warm = asyncio.Event()

    async def application():
        async with AsyncClient(cluster.endpoints, timeout=3) as etcd, etcd.watch("w"):
            start, calls = now(), []
            for number in range(WARM_UP_ROUNDS + FAULT_ROUNDS):
                await asyncio.sleep(start + number * INTERVAL_SECONDS - now())
                if number == WARM_UP_ROUNDS:
                    is_warm.set()
                calls += map(asyncio.create_task, (etcd.put("k", "v"), etcd.get("k")))
            return await asyncio.gather(*calls, return_exceptions=True)

    task = host.create_task(application())
    await is_warm.wait()
    await inject(cluster, member, fault)
    results = (await task)[2 * WARM_UP_ROUNDS :]
    return sum(isinstance(each, CallError) for each in results) / len(results)


@pytest.mark.sampled(cases=1)
@faults
async def test_a_clock_with_15_ms_ticks_costs_no_request(cluster, fault):
    host = cluster.add_host("coarse")
    exact = host._process.monotonic
    host._process.monotonic = lambda: math.floor(exact() * 64) / 64
    assert await failed_share(cluster, host, fault, followers(cluster)[0]) == 0


@faults
async def test_a_starved_client_loses_no_request(cluster, fault):
    host = cluster.add_host("starved")
    async with starving([host], 0.3):
        assert await failed_share(cluster, host, fault, followers(cluster)[0]) == 0


@faults
async def test_slow_members_do_not_make_a_silent_one_look_fastest(cluster, fault):
    """Writes spill from the slow leader, and ``round_robin`` would lose a third."""
    host, member = cluster.add_host("starved"), followers(cluster)[0]
    async with starving([host, *(each for each in cluster if each is not member)], 0.15):
        assert await failed_share(cluster, host, fault, member) < 0.1
