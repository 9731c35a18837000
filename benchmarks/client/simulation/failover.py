"""The failover benchmark in a simulation, with the live benchmark's clients, load and measure."""

from __future__ import annotations

import asyncio
import statistics
from collections.abc import Callable, Mapping
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path
from typing import Final

from benchmarks.support import report
from etcd_pinwheel.benchmarks.failover import faults, worker
from etcd_pinwheel.benchmarks.failover.clients import POLICIES, ClientSpec
from etcd_pinwheel.benchmarks.failover.faults import Fault
from etcd_pinwheel.benchmarks.failover.job import Job
from etcd_pinwheel.benchmarks.failover.measures import FAILURE_RATE
from etcd_pinwheel.benchmarks.failover.plan import EVERY_MS
from etcd_pinwheel.benchmarks.failover.recording import Recording
from etcd_pinwheel.benchmarks.failover.results import Outcome, Results
from etcd_pinwheel.benchmarks.failover.run import LEASE_TTL_SECONDS, run_fault
from etcd_pinwheel.benchmarks.failover.testbed import LEADER
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.testing import SimulatedCluster, SimulatedMember, simulate

FAULTS: Final = [fault.sustained() for fault in faults.DEFAULT]
_INJECT: Final[Mapping[str, Callable[[SimulatedCluster, SimulatedMember], object]]] = {
    faults.HANG.name: lambda _, member: member.pause(),
    faults.PARTITION.name: lambda cluster, member: cluster.isolate(member),
    faults.KILL_LEADER.name: lambda _, member: member.kill(),
}


def simulated(seeds: int) -> Results:
    """Simulate each fault once per seed."""
    results = Results()
    for fault in FAULTS:
        for seed in range(seeds):
            results.outcomes += simulate(partial(_scenario, fault), seed=seed)
    return results


def live(etcd: Path, repeats: int) -> Results:
    """Run each fault on a real etcd."""
    results = Results()
    for fault in FAULTS:
        for repeat in range(repeats):
            results.add(run_fault(fault, POLICIES, binary=etcd, repeat=repeat, every_ms=EVERY_MS))
    if results.missing:
        raise RuntimeError(f"a live run failed: {results.missing[0]}")
    return results


def table(in_simulation: Results, on_etcd: Results, repeats: int) -> Table:
    """Compare the median failure rates."""
    rows = []
    for fault in FAULTS:
        for policy in POLICIES:
            virtual, real = (
                statistics.median(FAILURE_RATE.values(each.of(fault.name, policy.name)))
                for each in (in_simulation, on_etcd)
            )
            cells = (f"{virtual:.1f}%", f"{real:.1f}%", f"{abs(virtual - real):.1f}")
            rows.append((fault.title if policy is POLICIES[0] else "", f"`{policy.name}`", *cells))
    header = ("Fault", "Policy", "Simulated", "Live etcd", "Difference")
    note = f"Medians of {report.counted(repeats, 'run')}. Differences are in percentage points."
    return Table("Failed requests", header, rows, note)


async def _scenario(fault: Fault, cluster: SimulatedCluster) -> list[Outcome]:
    leader = await cluster.wait_for_leader()
    members = sorted(cluster, key=lambda member: (member is leader) != (fault.role == LEADER))
    faulted, endpoints = members[0], [member.endpoint for member in members]
    async with AsyncExitStack() as clients:
        loads = await asyncio.gather(*(_load(each, fault, endpoints, clients) for each in POLICIES))
        loop = asyncio.get_running_loop()
        loop.call_later(fault.inject_at, _INJECT[fault.name], cluster, faulted)
        requests = [each for load in loads for each in load.loops]
        await asyncio.gather(
            *(each.run(loop.time(), fault.seconds, asyncio.Event()) for each in requests)
        )
    return [
        Outcome(
            fault.name,
            policy.name,
            cluster.seed,
            injected_at=fault.inject_at,
            recovered_at=fault.seconds,
            seconds=fault.seconds,
            faulted=faulted.name,
            members=[member.name for member in members],
            recording=Recording([call for each in load.loops for call in each.calls]),
        )
        for policy, load in zip(POLICIES, loads, strict=True)
    ]


async def _load(
    policy: ClientSpec, fault: Fault, endpoints: list[str], clients: AsyncExitStack
) -> worker.Load:
    prefix = f"{policy.name}/"
    job = Job(
        endpoints,
        prefix,
        fault.seconds,
        EVERY_MS,
        settings=policy.settings,
        pin=endpoints[0] if policy.pins else "",
        watch_prefix=prefix,
        require_leader=policy.require_leader,
        lease_ttl=LEASE_TTL_SECONDS,
    )
    load = worker.Load(await clients.enter_async_context(await worker.connect(job)), job)
    for task in await load.warm_up():
        clients.callback(task.cancel)
    return load
