"""The faults, and the target that each one is judged by.

Member faults: Each client starts five reads and five writes per second, and opens a watch and a
lease on the member that will fail. That member is paused or partitioned from its peers for at
least 11 s. Service has resumed once no later request fails, and every response or event that took
over 0.5 s has arrived. A DNS name meets its target if its slowest client is within 1 s of the
slowest client with three endpoints.

Slow links: The first case limits the bandwidth of each client connection. The second delays the
peer links, which slows every commit as a slow disk would.

Recovery: All members, or both followers, are paused while the clients keep writing. The cluster
has recovered when a round_robin client completes its first write.

Maintenance: A failed write counts as in flight if it had one attempt, has an unknown outcome, and
started during a transfer or at most 0.1 s before it. In the rolling restart, a transfer lasts from
the leader's stop signal to its exit.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterable, Sequence
from functools import partial
from itertools import chain, pairwise, product
from math import inf
from time import monotonic
from typing import Any, Final, NamedTuple

from etcd_pinwheel import AsyncClient, OutcomeUnknown
from etcd_pinwheel.server_stub.local import LocalCluster

from .application import (
    INTERVAL_SECONDS,
    LEASE_SECONDS,
    VARIANTS,
    Application,
    Request,
    connected,
    load,
)
from .routes import DNS, ENDPOINTS, Routes

FAILOVER_TARGET_SECONDS: Final = 3.0
RECOVERY_TARGET_SECONDS: Final = 1.0
SAME_SECONDS: Final = 1.0
"""The difference up to which two failover times are the same. Checks have a random phase."""
LATE_SECONDS: Final = 0.5
"""A response or an event that takes longer counts as affected by the fault."""
RECONNECT_SECONDS: Final = 2.5
OUTAGE_SECONDS: Final = 15.0
LARGE_VALUE: Final = b"x" * 1_000_000
SLOW_BYTES_PER_SECOND: Final = 300_000
SLOW_COMMIT_SECONDS: Final = 1.2


class Result(NamedTuple):
    """A table row, with one cell per client variant."""

    situation: str
    cells: Sequence[str]
    is_met: bool


def _variants(endpoints: Sequence[str], **settings: Any) -> list[Application]:
    return [Application(variant, endpoints, **settings) for variant in VARIANTS]


def _control(endpoints: Sequence[str]) -> Application:
    return Application("AsyncClient, http2", endpoints, balancer="round_robin")


async def _leader_first(cluster: LocalCluster) -> list[Any]:
    """Wait until every member serves reads, and return the members."""
    for member in cluster:
        async with AsyncClient(member.endpoint, balancer="round_robin", timeout=30) as etcd:
            await etcd.get("key")
    leader = await asyncio.to_thread(cluster.wait_for_leader)
    return sorted(cluster, key=lambda member: member is not leader)


def resume_seconds(spans: Iterable[tuple[float, float | None]], fault_at: float) -> float:
    """Return the time until the last failure started or the last late success ended.

    Each span is a start and an end, which is None for a failure.
    """
    affected = [end or start for start, end in spans if end is None or end - start > LATE_SECONDS]
    return max([fault_at, *affected]) - fault_at


def event_spans(events: Iterable[tuple[float, float]]) -> list[tuple[float, float]]:
    """Time each event from the previous event's write, since a lost write has no late event."""
    return [(written_at, arrived_at) for (written_at, _), (_, arrived_at) in pairwise(events)]


def _failover(app: Application, fault_at: float, healed_at: float) -> tuple[float, float, int]:
    """Return the seconds until requests and the watch resumed, and the number of lost leases."""
    calls = [(each.start, None if each.error else each.end) for each in app.requests]
    is_current = app.events and app.events[-1][0] > healed_at - FAILOVER_TARGET_SECONDS
    watch_seconds = resume_seconds(event_spans(app.events), fault_at) if is_current else inf
    return resume_seconds(calls, fault_at), watch_seconds, int(app.lease.lost.is_set())


async def member_faults(cluster: LocalCluster, routes: Routes) -> AsyncIterator[Result]:
    """Hang or partition the member that has every client's streams, for longer than a lease."""
    for role, fault in product(("follower", "leader"), ("Hung", "Partitioned")):
        members = await _leader_first(cluster)
        faulted = members.pop(0 if role == "leader" else 1)
        groups = {route: _variants(endpoints) for route, endpoints in routes.endpoints.items()}
        apps, writer = list(chain(*groups.values())), _control([members[0].endpoint])
        routes.only = faulted.endpoint
        async with connected([*apps, writer]):
            await asyncio.gather(*(each.open_streams() for each in apps))
            await asyncio.sleep(LATE_SECONDS)
            routes.only = None
            async with load([[writer.write_watched], *([app.read, app.write] for app in apps)]):
                await asyncio.sleep(RECONNECT_SECONDS)
                inject = faulted.pause if fault == "Hung" else partial(cluster.isolate, faulted)
                fault_at = monotonic()
                await asyncio.to_thread(inject)
                await asyncio.sleep(LEASE_SECONDS + 1)
                ended_at = monotonic()
            found = {
                route: [_failover(app, fault_at, ended_at) for app in group]
                for route, group in groups.items()
            }
            await asyncio.to_thread(faulted.resume if fault == "Hung" else cluster.heal)
        worst = {route: max(max(each[:2]) for each in found[route]) for route in found}
        for route, results in found.items():
            limit = worst[ENDPOINTS] + SAME_SECONDS if route == DNS else FAILOVER_TARGET_SECONDS
            cells = [f"{calls:.1f} / {watch:.1f} / {lost}" for calls, watch, lost in results]
            is_met = worst[route] < limit and not any(lost for *_, lost in results)
            yield Result(f"{fault} {role}, {route}", cells, is_met)


def _successes(app: Application) -> int:
    return sum(each.error is None for each in app.requests)


def _compare(
    situation: str, apps: Sequence[Application], controls: Sequence[Application]
) -> Result:
    pairs = list(zip(map(_successes, apps), map(_successes, controls), strict=True))
    cells = [f"{own} / {control}" for own, control in pairs]
    is_met = all(own >= control for own, control in pairs)
    return Result(f"{len(apps[0].requests)} {situation}", cells, is_met)


async def slow_links(cluster: LocalCluster, routes: Routes) -> AsyncIterator[Result]:
    """Compare the successes with ``round_robin``'s, on slow client links and slow peer links."""
    leader, *followers = await _leader_first(cluster)
    endpoints = routes.endpoints[ENDPOINTS]
    async with AsyncClient(leader.endpoint) as etcd:
        await etcd.put("large", LARGE_VALUE)

    async def transfer(app: Application) -> None:
        for _ in range(2):
            await app.request("get", "large")
            await app.request("put", "upload", LARGE_VALUE, retry="exactly_once")

    apps, controls = _variants(endpoints), _variants(endpoints, balancer="round_robin")
    async with connected(apps + controls):
        routes.bytes_per_second = SLOW_BYTES_PER_SECOND
        await asyncio.gather(*map(transfer, apps + controls))
        routes.bytes_per_second = None
    yield _compare("reads and exactly-once writes of 1 MB at 300 kB/s", apps, controls)

    apps = _variants(endpoints, retry="exactly_once")
    controls = _variants(endpoints, retry="exactly_once", balancer="round_robin")
    async with connected(apps + controls):
        for share in (0.25, 0.5, 0.75, 1):  # a sudden delay would cause an election
            for each in followers:
                cluster.delay(leader, each, share * SLOW_COMMIT_SECONDS / 2)
            await asyncio.sleep(share * SLOW_COMMIT_SECONDS)
        async with load(([app.write] for app in apps + controls), interval_seconds=0.5):
            await asyncio.sleep(8)
        for each in followers:
            cluster.delay(leader, each, 0)
    yield _compare("exactly-once writes at a peer round trip of 1.2 s", apps, controls)


def _first_success(app: Application, since: float) -> float:
    ends = (each.end for each in app.requests if each.start >= since and each.error is None)
    return min(ends, default=inf)


async def recovery(cluster: LocalCluster, routes: Routes) -> AsyncIterator[Result]:
    """Time the first write after an outage, from the first write of a control client."""
    for situation, spared in (("All members hung", 0), ("Quorum lost", 1)):
        paused = (await _leader_first(cluster))[spared:]
        groups = {route: _variants(endpoints) for route, endpoints in routes.endpoints.items()}
        apps, control = list(chain(*groups.values())), _control(cluster.endpoints)
        async with connected([*apps, control]):
            for member in paused:
                member.pause()
            async with load(([app.write] for app in apps), interval_seconds=1):
                await asyncio.sleep(OUTAGE_SECONDS)
                for member in paused:
                    member.resume()
                resumed_at = monotonic()
                async with load([app.write] for app in (*apps, control)):
                    await _leader_first(cluster)
                    await asyncio.sleep(3 * RECOVERY_TARGET_SECONDS)
        recovered_at = _first_success(control, resumed_at)
        for route, group in groups.items():
            delays = [max(_first_success(app, resumed_at) - recovered_at, 0) for app in group]
            is_met = recovered_at < inf and max(delays) <= RECOVERY_TARGET_SECONDS
            yield Result(f"{situation}, {route}", [f"{each:.1f}" for each in delays], is_met)


def was_in_flight(request: Request, transfers: Iterable[tuple[float, float]]) -> bool:
    """Return whether a failed request is a write whose only attempt began during a transfer."""
    error = request.error
    if request.method != "put" or not isinstance(error, OutcomeUnknown) or error.attempts > 1:
        return False
    return any(start - INTERVAL_SECONDS <= request.start <= end for start, end in transfers)


async def _transfer_leadership(cluster: LocalCluster) -> AsyncIterator[tuple[float, float]]:
    for _ in range(6):
        leader, successor, _ = await _leader_first(cluster)
        successor_id = (await asyncio.to_thread(successor.status)).member_id
        async with AsyncClient(leader.endpoint) as etcd:
            start = monotonic()
            await etcd.maintenance.move_leader(successor_id)
        yield start, monotonic()
        await asyncio.sleep(1)


async def _restart_each(cluster: LocalCluster) -> AsyncIterator[tuple[float, float]]:
    for member in await _leader_first(cluster):
        is_leader = member is (await _leader_first(cluster))[0]
        start = monotonic()
        await asyncio.to_thread(member.stop)
        if is_leader:  # it transfers the leadership before it stops
            yield start, monotonic()
        await asyncio.to_thread(cluster.start)
        await asyncio.sleep(RECONNECT_SECONDS)


async def maintenance(cluster: LocalCluster, routes: Routes) -> AsyncIterator[Result]:
    """Count the failed requests during planned changes."""
    changes = {"Six leader transfers": _transfer_leadership, "Rolling restart": _restart_each}
    for situation, change in changes.items():
        await _leader_first(cluster)
        groups = {route: _variants(endpoints) for route, endpoints in routes.endpoints.items()}
        apps = list(chain(*groups.values()))
        async with connected(apps):
            await asyncio.gather(*(each.open_streams() for each in apps))
            async with load([app.read, app.write] for app in apps):
                transfers = [each async for each in change(cluster)]
        for route, group in groups.items():
            failures = [
                [was_in_flight(each, transfers) for each in app.requests if each.error]
                for app in group
            ]
            cells = [f"{each.count(True)} / {each.count(False)}" for each in failures]
            yield Result(f"{situation}, {route}", cells, all(chain(*failures)))
