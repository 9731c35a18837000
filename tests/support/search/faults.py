"""The search's faults. Each is a coroutine that injects its fault, waits, and repairs it.

Those that server_stub/faults.py also has keep its names, and add variants such as one-way cuts.
"""

import asyncio
from collections.abc import Callable
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import replace
from itertools import pairwise
from typing import NamedTuple

from etcd_pinwheel import CallError
from etcd_pinwheel.server_stub.simulation.capacity import TIME_SLICE_SECONDS
from etcd_pinwheel.testing import Capacity, LocalMemberError

from .oracle import has_alarm
from .record import Span

WAIT_SECONDS = 150
"""The timeout of an operator's change, which may have to outlast the other faults."""
REPEAT_SECONDS = 4
BUMP_REVISIONS = 1_000_000
_ALARM_POLL_SECONDS = 0.25
DIRECTIONS = ("two_way", "resets", "inbound", "outbound")


class Injector(NamedTuple):
    inject: Callable
    weight: int
    variants: tuple
    amounts: tuple | None


KINDS = {}


def kind(weight=1, variants=(None,), amounts=None):
    """Register a kind of fault, with its relative frequency and the values to draw from."""

    def register(function):
        KINDS[function.__name__] = Injector(function, weight, variants, amounts)
        return function

    return register


async def inject(world, fault):
    """Run one fault from its start to its repair."""
    await asyncio.sleep(fault.start_seconds)
    start = world.now
    await KINDS[fault.kind].inject(world, fault, world.by_role(fault.targets))
    world.record.faults.append(Span(start, world.now, fault))


# Processes and disks


@kind()
async def kill(world, fault, members):
    async with _launched_afterward(world, members):
        for member in members:
            member.kill()
        await asyncio.sleep(fault.seconds)


@kind(weight=0)
async def lose_quorum(world, fault, _):
    """Kill all members but the first, which is the seed of clients with discovery."""
    await kill(world, fault, world.members[1:])


@kind()
async def stop(world, fault, members):
    """Stop the members in turn. A twin keeps the original's pace, although its stops are slower."""
    original, starts = world.record.original, world.record.stop_starts.setdefault(fault, [])
    gaps = (b - a for a, b in pairwise(original.stop_starts.get(fault, ()) if original else ()))
    async with _launched_afterward(world, members):
        async with asyncio.TaskGroup() as stops:
            for member in members:
                starts.append(world.now)
                stopping = stops.create_task(_stop(world, member))
                await asyncio.wait([stopping], timeout=next(gaps, None))
        await asyncio.sleep(fault.seconds)


@kind()
async def rolling_restart(world, fault, members):
    """Restart the members one at a time."""
    for member in members:
        async with _launched_afterward(world, [member]):
            await _stop(world, member)
        await asyncio.sleep(REPEAT_SECONDS)


@kind(weight=2)
async def pause(world, fault, hosts):
    for host in hosts:
        host.pause()
    await asyncio.sleep(fault.seconds)
    for host in hosts:
        host.resume()


@kind()
async def pause_clients(world, fault, _):
    """Pause the applications in the zones that ``targets`` names."""
    apps = [app for app in world.plan.apps if app.zone in fault.targets]
    await pause(world, fault, [world.hosts[app.name] for app in apps])


@kind(weight=3, variants=("slow", "slow", "stalled"), amounts=(0.2, 3))
async def slow_disk(world, fault, members):
    """Add ``amount`` seconds to each fsync, or let none finish."""
    for member in members:
        member.slow_disk(fault.seconds if fault.variant == "stalled" else fault.amount)
    await asyncio.sleep(fault.seconds)
    for member in members:
        member.slow_disk(0)


@kind(weight=0, variants=("restart", "freeze", "slow"), amounts=(20, 200))
async def overload(world, fault, _):
    """Make all members ``amount`` times slower, as in a fleet of that many times the clients.

    Meanwhile they restart, which invalidates every token, or freeze, or get ten times the requests.
    """
    capacity = Capacity(cores=1, slowdown=fault.amount)
    if fault.variant == "slow":
        capacity = replace(capacity, request_seconds=10 * capacity.request_seconds)
    world.is_overloaded = True
    for member in world.members:
        member.set_capacity(capacity)
    if fault.variant == "restart":
        await kill(world, replace(fault, seconds=1), world.members)
    elif fault.variant == "freeze":
        await pause(world, replace(fault, seconds=10), world.members)
    await asyncio.sleep(fault.seconds)
    for member in world.members:
        member.set_capacity(None)
    await asyncio.sleep(TIME_SLICE_SECONDS * fault.amount)  # the last slow job ends
    world.is_overloaded = False
    world.unblocked_at = world.now


@kind(weight=0, variants=("quota", "in_flight"))
async def full_store(world, fault, _):
    """Lower the quota below the stores' size, so that the next write raises the NOSPACE alarm.

    With ``in_flight``, the first writes have already passed the check that precedes a proposal, so
    they are applied although they fail. ``disarm_alarms`` ends the alarm once there is room again.
    """
    limits, world.is_full = {}, True
    async for _ in _repeatedly(world, fault):  # a restart resets a member's quota
        for server in filter(
            None, (each._serving for each in world.cluster if not each._is_standalone)
        ):
            quota = server.applier.quota
            limits.setdefault(quota, quota.limit_bytes)
            quota.limit_bytes, quota._unchecked_bytes = 1, 0
            if fault.variant == "in_flight":
                server.proposals.check_room = lambda _: asyncio.sleep(0)
    for quota, limit_bytes in limits.items():
        quota.limit_bytes = limit_bytes
    world.is_full = False
    while any(map(has_alarm, world.cluster)):  # noqa: ASYNC110
        await asyncio.sleep(_ALARM_POLL_SECONDS)


async def disarm_alarms(world):
    """Act as the operator until canceled. A restore or a late proposal can bring an alarm back."""
    while True:
        if not world.is_full and any(map(has_alarm, world.cluster)):
            with suppress(CallError):
                async with world.administrator() as etcd:
                    await etcd.maintenance.disarm()
        await asyncio.sleep(_ALARM_POLL_SECONDS)


async def _stop(world, member):
    start = world.now
    with suppress(LocalMemberError):  # it was killed after the timeout
        await member.stop()
    world.record.stops.append(Span(start, world.now, member.name))


@asynccontextmanager
async def _launched_afterward(world, members):
    """Keep other faults from starting or stopping these members, and start them at the end."""
    async with AsyncExitStack() as locks:
        for name in sorted(member.name for member in members):
            await locks.enter_async_context(world.locks[name])
        yield
        for member in members:
            if not member.is_alive:
                member.launch()


# The network


@kind(weight=3, variants=(*DIRECTIONS, "one_link"))
async def partition(world, fault, members):
    links = _links(world, members, "peers")
    await _cut(world, fault, links[:1] if fault.variant == "one_link" else links)


@kind(weight=2, variants=DIRECTIONS)
async def black_hole(world, fault, members):
    await _cut(world, fault, _links(world, members, "clients"))


@kind(weight=2, variants=("peers", "clients"), amounts=(0.02, 2))
async def delay(world, fault, members):
    """Delay the links by ``amount`` seconds in each direction."""
    usual = world.plan.peer_latency_seconds if fault.variant == "peers" else 0
    await _degrade(world, fault, members, world.cluster.delay, usual)


@kind(weight=2, variants=("peers", "clients", "clients"), amounts=(2e4, 3e5))
async def bandwidth(world, fault, members):
    """Limit the links to ``amount`` bytes per second."""
    await _degrade(world, fault, members, world.cluster.limit_bandwidth, None)


@kind(variants=("peers", "clients"))
async def reset(world, fault, members):
    async for _ in _repeatedly(world, fault):
        world.record.oracle.interrupt(world.now)
        for link in _links(world, members, fault.variant):
            world.cluster.reset_connections(*link)


def _links(world, members, side):
    others = world.cluster.members if side == "peers" else world.fronts
    return [(member, other) for member in members for other in others if other is not member]


async def _cut(world, fault, links):
    if fault.variant != "outbound":
        inbound = [(other, member) for member, other in links]
        links = inbound if fault.variant == "inbound" else links + inbound
    names = " ".join(dict.fromkeys(f"{a.name}>{b.name}" for a, b in links))
    heal = world.cluster._cut(f"cut {names}", links, resets=fault.variant == "resets")
    await asyncio.sleep(fault.seconds)
    heal()


async def _degrade(world, fault, members, change, usual):
    links = _links(world, members, fault.variant)
    for link in links:
        change(*link, fault.amount)
    await asyncio.sleep(fault.seconds)
    for link in links:
        change(*link, usual)


async def _repeatedly(world, fault):
    end = world.now + fault.seconds
    while world.now < end:
        yield
        await asyncio.sleep(min(REPEAT_SECONDS, fault.seconds))


# Operations


@kind(weight=2, variants=("queues", "drops", "drops"))
async def move_leader(world, fault, _):
    """Transfer leadership. Meanwhile, the bundled server queues proposals, and etcd drops them."""
    async for _ in _repeatedly(world, fault):
        world.record.oracle.interrupt(world.now)
        with suppress(LocalMemberError):  # another fault may prevent it
            await world.cluster.move_leader(*world.by_role([fault.targets[-1] or 1]), 3)


@kind()
async def compact(world, fault, _):
    async for _ in _repeatedly(world, fault):
        with suppress(LocalMemberError):
            await world.cluster.compact(timeout_seconds=3)


@kind(variants=("learner", "voter"))
async def add_member(world, fault, _):
    """Add a learner, optionally promote it, and remove it again."""
    cluster = world.cluster
    async with world.locks["membership"]:
        member = await cluster.add_learner(start=False, timeout_seconds=WAIT_SECONDS)
        await world.ensure_serving(member)
        if fault.variant == "voter":
            await cluster.promote(member, WAIT_SECONDS)
        await asyncio.sleep(fault.seconds)
        await cluster.remove(member, WAIT_SECONDS)


@kind()
async def remove_member(world, fault, members):
    """Remove one member, and replace it later."""
    if world.plan.size > 1:
        async with world.locks["membership"], _launched_afterward(world, members[:1]):
            await world.cluster.remove(members[0], WAIT_SECONDS)
            await asyncio.sleep(fault.seconds)
            await _replace(world, members[0])


@kind(weight=2, variants=("down", "stray", "stray"))
async def wipe(world, fault, members):
    """Wipe one member, and replace it later. A stray runs as its own cluster in between."""
    if world.plan.size > 1:
        async with world.locks["membership"], _launched_afterward(world, members[:1]):
            members[0].wipe(standalone=fault.variant == "stray")
            if fault.variant == "stray":
                members[0].launch()
            await asyncio.sleep(fault.seconds)
            await _replace(world, members[0])


@kind(weight=2, variants=("plain", "bump", "new_id"), amounts=(0.5, 5))
async def restore(world, fault, members):
    """Restore a snapshot that is ``amount`` seconds old to the targets, and add the rest later."""
    cluster, bump = world.cluster, BUMP_REVISIONS if fault.variant == "bump" else 0
    async with world.locks["membership"], _launched_afterward(world, world.members):
        snapshot = await cluster.snapshot(WAIT_SECONDS)
        await asyncio.sleep(fault.amount)
        world.record.ledger.begin_epoch(world.now, bump)
        world.record.oracle.interrupt(world.now)  # a lone member is back within milliseconds
        with suppress(LocalMemberError):  # another fault may delay the start
            await cluster.restore(
                snapshot, members, bump_revision=bump, new_cluster_id=fault.variant == "new_id"
            )
        await asyncio.gather(*map(world.ensure_serving, members))
        await asyncio.sleep(fault.seconds)
        for member in world.members:
            if member not in members:
                await _replace(world, member)


# The applications' surroundings. Only the later ingredients of plan.py draw these.


@kind(weight=0)
async def open_breakers(world, fault, _):
    """Make an interceptor of every application raise."""
    world.is_breaker_open = True
    await asyncio.sleep(fault.seconds)
    world.is_breaker_open = False
    world.unblocked_at = world.now


@kind(weight=0, variants=("404", "404", "503"))
async def restart_proxy(world, fault, _):
    """Restart a gRPC balancer, which sends an error page until it has its routes again."""
    if world.plan.has_grpc_balancer:
        world.load_balancer.error_status = int(fault.variant)
        world.proxy_faults += 1
        world.load_balancer.kill()
        await asyncio.sleep(fault.seconds)
        world.load_balancer.error_status = None
        world.proxy_faults -= 1
        world.unblocked_at = world.now


@kind(weight=0, variants=("404", "404", "405", "200", "302", "400", "500", "502", "refused"))
async def lose_responses(world, fault, _):
    """Make a gRPC balancer replace the members' responses with an HTTP status or REFUSED_STREAM."""
    if world.plan.has_grpc_balancer:
        proxy = world.load_balancer
        world.proxy_faults += 1
        if fault.variant == "refused":
            proxy.refuses_after_forwarding = True
        else:
            proxy.error_status_after_forwarding = int(fault.variant)
        await asyncio.sleep(fault.seconds)
        proxy.error_status_after_forwarding, proxy.refuses_after_forwarding = None, False
        world.proxy_faults -= 1
        world.unblocked_at = world.now


@kind(weight=0, amounts=(0.01, 15))
async def rotate_password(world, fault, _):
    """Change the user's password, and tell the applications ``amount`` seconds later."""
    if world.plan.user:
        async with world.locks["membership"]:  # a restore would bring back the old password
            world.is_password_stale, password = True, "another long password"
            while not await _set_password(world, password):  # noqa: ASYNC110
                await asyncio.sleep(1)
            await asyncio.sleep(fault.amount)
            world.is_password_stale, world.password = False, password
            world.unblocked_at = world.now


async def _set_password(world, password):
    with suppress(CallError):
        async with world.administrator() as etcd:
            await etcd.auth.set_password(world.plan.user, password)
            return True
    return False


async def _replace(world, member):
    with suppress(LocalMemberError):  # another fault may delay the start
        await world.cluster.replace(member, WAIT_SECONDS)
    await world.ensure_serving(member)
