"""A follower hangs, and each balancing policy handles it differently."""

import asyncio
import time
from contextlib import AsyncExitStack

from screen import note, title

from etcd_pinwheel import AsyncClient
from etcd_pinwheel.client.errors import CallError
from etcd_pinwheel.testing import AnyMember, LocalCluster

MODELS = {
    "pinned_multi": "models clientv3 in etcd 3.1",
    "pinned_single": "models clientv3 in etcd 3.3",
    "round_robin": "models clientv3 in etcd 3.4+",
    "health_aware": "the default",
}
CALLS = 200
EVERY_SECONDS = 0.02
TIMEOUT_SECONDS = 1.0
SETTLE_SECONDS = 0.5
BUSY_SECONDS = 0.25
BAR_COLUMNS = 18


def walk(cluster: LocalCluster) -> str:
    title("A follower hangs for 4 s while each policy sends 50 requests per second")
    leader = cluster.wait_for_leader()
    victim = next(member for member in cluster if member is not leader)
    failed, late_seconds = asyncio.run(compare(cluster.endpoints, victim))
    for policy, share in failed.items():
        bar = "#" * round(share * BAR_COLUMNS)
        print(f"  {policy:<13}  {MODELS[policy]:<29} {percent(share):>4} fail  {bar}".rstrip())
    if failed["health_aware"]:
        note("By default, a write already sent to the hung member is not retried.")
    if late_seconds > BUSY_SECONDS:
        note(f"This machine is busy: requests started up to {late_seconds:.1f} s late.")
    return (
        f"A follower hung: {percent(failed['round_robin'])} failed with round_robin,"
        f" {percent(failed['health_aware'])} with health_aware."
    )


def percent(share: float) -> str:
    return f"{share:.1%}" if 0 < share < 0.1 else f"{share:.0%}"


async def compare(endpoints: list[str], victim: AnyMember) -> tuple[dict[str, float], float]:
    """Return each policy's failure rate, and the longest delay in starting a request."""
    async with AsyncExitStack() as stack:
        loads = []
        for policy in MODELS:
            client = AsyncClient(victim.endpoint, balancer=policy, timeout=TIMEOUT_SECONDS)
            await stack.enter_async_context(client)
            await client.get("policies", timeout=10.0)  # pins the member that will hang
            client.set_endpoints(endpoints)
            loads.append(Load(client))
        await asyncio.sleep(SETTLE_SECONDS)
        victim.pause()
        try:
            await asyncio.gather(*(load.run() for load in loads))
        finally:
            victim.resume()
    shares = {policy: load.failed / CALLS for policy, load in zip(MODELS, loads, strict=True)}
    return shares, max(load.late_seconds for load in loads)


class Load:
    """An open-loop load that starts a put or a get every 20 ms."""

    def __init__(self, client: AsyncClient) -> None:
        self.failed = 0
        self.late_seconds = 0.0
        self._client = client

    async def run(self) -> None:
        began = time.monotonic()
        async with asyncio.TaskGroup() as calls:
            for number in range(CALLS):
                due = began + number * EVERY_SECONDS
                await asyncio.sleep(due - time.monotonic())
                self.late_seconds = max(self.late_seconds, time.monotonic() - due)
                calls.create_task(self._call(number))

    async def _call(self, number: int) -> None:
        try:
            if number % 2:
                await self._client.put(f"policies/{number}", "x")
            else:
                await self._client.get(f"policies/{number}")
        except CallError:
            self.failed += 1
