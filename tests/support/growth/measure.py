"""Run a workload against a simulated member, and read its cost from the member's metrics."""

import asyncio
import re
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import cache
from typing import Any

from etcd_pinwheel import AsyncClient
from etcd_pinwheel.testing import SimulatedCluster, simulate

METRICS = {
    "writes": "etcd_server_proposals_committed_total",
    "events": "etcd_debugging_mvcc_events_total",
    "messages": "grpc_server_msg_received_total",
}
GATE_SIZES = (4, 40)
FULL_SIZES = (20, 200)
SETTLE_SECONDS = 0.5
"""The time for background work to finish, so that it counts for the operation that caused it."""
START_SECONDS = 1.5
"""The time in which a new client finds out that it needs no standby connection."""
ARRIVAL_SECONDS = 0.02


@dataclass(frozen=True)
class Cost:
    """The cost of one operation, and the throughput in virtual time."""

    writes: float
    events: float
    messages: float
    per_second: float


@dataclass(frozen=True)
class Workload:
    """An operation of a recipe, and a function that has ``n`` participants perform it."""

    function: Callable[[Run], Awaitable[None]]
    recipe: str
    operation: str
    linear: tuple[str, ...]
    """The metrics that are proportional to ``n`` by nature, and so are compared per participant."""

    @property
    def name(self) -> str:
        return self.function.__name__

    def comparable(self, metric: str, n: int) -> float:
        """Return the part of a metric that must not depend on ``n``."""
        return getattr(measure(self, n), metric) / (n if metric in self.linear else 1)


class Run:
    """The participants of one workload, and the measurement of their cost."""

    def __init__(self, cluster: SimulatedCluster, n: int) -> None:
        self.cluster, self.n = cluster, n
        self.cost: Cost | None = None
        self._clients: list[AsyncClient] = []
        self._tasks: list[asyncio.Task[object]] = []

    async def client(self) -> AsyncClient:
        """Return a new client that has paid its one-time costs, such as its marker lease."""
        options = {"stream_check_interval": 0}  # these depend on time, not on operations
        self._clients.append(etcd := AsyncClient(self.cluster.endpoints, balancer_options=options))
        await etcd.put("warm", "", retry="exactly_once")
        return etcd

    async def clients(self) -> list[AsyncClient]:
        """Return a new client for each participant."""
        return await asyncio.gather(*(self.client() for _ in range(self.n)))

    def start(self, work: Coroutine[Any, Any, object]) -> None:
        """Run a coroutine until the workload ends. If it raises, the workload fails."""
        self._tasks.append(asyncio.create_task(work))

    def delays(self) -> list[float]:
        """Return a delay for each participant: half act one by one, and the rest all at once.

        Some designs are cheap for only one of these patterns.
        """
        delays = [min(position, self.n // 2) * ARRIVAL_SECONDS for position in range(self.n)]
        self.cluster.random.shuffle(delays)
        return delays

    @asynccontextmanager
    async def counting(self, operations: int, *, settle: bool = True) -> AsyncIterator[None]:
        """Record the cost of a block that performs this many operations."""
        await asyncio.sleep(START_SECONDS)
        before, began = await self._totals(), self.cluster.timeline.seconds
        yield
        seconds = self.cluster.timeline.seconds - began
        await asyncio.sleep(SETTLE_SECONDS if settle else 0)
        after = await self._totals()
        counts = {metric: (after[metric] - before[metric]) / operations for metric in METRICS}
        self.cost = Cost(**counts, per_second=operations / seconds)

    async def close(self) -> None:
        for task in self._tasks:
            task.cancel()
        results = await asyncio.gather(*self._tasks, return_exceptions=True)
        await asyncio.gather(*(etcd.close() for etcd in self._clients))
        for result in results:
            if isinstance(result, Exception):
                raise result

    async def _totals(self) -> dict[str, float]:
        host, _, port = self.cluster[0].endpoint.rpartition(":")
        reader, writer = await asyncio.open_connection(host, int(port))
        writer.write(b"GET /metrics HTTP/1.1\r\nHost: etcd\r\nConnection: close\r\n\r\n")
        text = (await reader.read()).decode()
        writer.close()
        totals = {}
        for metric, name in METRICS.items():
            samples = re.findall(rf"^{name}(?:{{.*}})? (\S+)$", text, re.M)
            assert samples, f"the member does not export {name}"
            totals[metric] = sum(map(float, samples))
        return totals


@cache
def measure(workload: Workload, n: int) -> Cost:
    """Return the cost of a workload's operation with ``n`` participants."""

    async def scenario(cluster: SimulatedCluster) -> Cost:
        run = Run(cluster, n)
        try:
            await workload.function(run)
        finally:
            await run.close()
        assert run.cost, f"{workload.name} never called counting()"
        return run.cost

    return simulate(scenario, size=1, seed=1, deadline_seconds=120)
