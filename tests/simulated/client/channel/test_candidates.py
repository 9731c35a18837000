"""Failover of the default policy behind one TCP load balancer."""

import asyncio
from contextlib import suppress
from unittest.mock import Mock

import pytest
from etcd_pinwheel.balancers.budget import MAX_TRIAL_SECONDS, TRIAL_JITTER

from etcd_pinwheel import CallError, NotSent, TimedOut
from etcd_pinwheel.client.channel.checks import health
from tests.support.faults.kinds import PARTITION, PAUSE
from tests.support.faults.simulated import (
    PROMPT,
    RECONNECT,
    WATCH_FAILOVER,
    followers,
    inject,
    simulated,
    until,
    warm,
)

pytestmark = simulated
faults = pytest.mark.parametrize("fault", [PAUSE, PARTITION], ids=str)


@pytest.fixture
def member(cluster):
    return followers(cluster)[0]


@pytest.fixture
def front(cluster, member):
    """A load balancer that sends the first connections to ``member``."""
    front = cluster.load_balancer()
    front.backends = [member]
    return front


def count(cluster, name):
    return sum(event.name == name for event in cluster.timeline)


def sockets(cluster):
    return len(cluster.app._process.sockets())


@pytest.mark.sampled(cases=3)
@faults
@pytest.mark.parametrize("call", ["get", "get_prefix", "put"])
async def test_a_call_completes_on_a_new_connection(cluster, connect, member, front, fault, call):
    client = await warm(connect(front.endpoint, retry="exactly_once", timeout=60))
    await inject(cluster, member, fault)
    front.backends = list(cluster)
    async with asyncio.timeout(3):
        await getattr(client, call)("k")
    assert list(client.endpoints) == [f"http://{front.endpoint}"]
    assert count(cluster, "connection_replaced") == 1


@faults
@pytest.mark.parametrize("is_down", [True, False], ids=["down", "same_member"])
async def test_a_second_load_balancer_does_not_prevent_failover(
    cluster, connect, member, front, fault, is_down
):
    second = cluster.load_balancer("second")
    second.backends = [member]
    if is_down:
        cluster.isolate(second, resets=True)
    client = await warm(connect([front.endpoint, second.endpoint], retry="exactly_once"))
    await inject(cluster, member, fault)
    front.backends = second.backends = followers(cluster)[1:]
    assert (await client.put("k", "v", timeout=3)).header.member_id != member.id


@faults
async def test_streams_move_although_candidates_land_on_the_same_member(
    cluster, connect, member, front, fault
):
    client, writer = connect(front.endpoint), await warm(connect(cluster.leader().endpoint))
    async with client.watch("w") as watch, client.lease(10) as lease:
        await asyncio.sleep(3)
        before = sockets(cluster)
        await inject(cluster, member, fault)
        await writer.put("w", "v")
        await until(lambda: count(cluster, "forwarded") > 2, WATCH_FAILOVER[fault])
        front.backends = [cluster.leader()]
        assert (await watch.next_event(1)).value == b"v"
        await asyncio.sleep(12)
        assert not lease.lost.is_set()
        assert sockets(cluster) == before


@faults
async def test_a_new_client_leaves_the_member_that_it_reaches_first(
    cluster, connect, member, front, fault
):
    await inject(cluster, member, fault)
    await asyncio.sleep(3)
    put = asyncio.create_task(connect(front.endpoint).put("k", "v", timeout=2))
    await asyncio.sleep(PROMPT)
    front.backends = list(cluster)
    assert (await put).header.member_id != member.id


@pytest.mark.parametrize("has_moved", [False, True])
async def test_a_candidate_in_another_cluster_is_rejected(
    cluster, connect, member, front, has_moved
):
    client = await warm(connect((member if has_moved else front).endpoint))
    client.set_endpoints([front.endpoint])
    await warm(client)
    stray = followers(cluster)[1]
    stray.wipe(standalone=True)
    await stray.start()
    front.backends = [stray]
    member.pause()
    with pytest.raises(CallError):
        await client.get("k")
    assert count(cluster, "forwarded") > 1
    assert count(cluster, "connection_replaced") == 0


async def test_a_healthy_member_needs_one_connection(cluster, connect, front):
    client = await warm(connect(front.endpoint))
    async with client.watch("w"):
        await asyncio.sleep(10)
    assert count(cluster, "forwarded") == 1


async def test_candidates_back_off_in_an_outage_and_close_after_it(cluster, connect, member, front):
    client = await warm(connect(front.endpoint))
    async with client.watch("w"):
        before = sockets(cluster)
        cluster.isolate(member)
        await asyncio.sleep(40)
        assert 6 < count(cluster, "forwarded") < 20
        cluster.heal()
        await asyncio.sleep(3)
        assert sockets(cluster) == before


async def test_an_overdue_write_causes_few_checks_while_reads_succeed(
    cluster, connect, member, front, monkeypatch
):
    client = await warm(connect(front.endpoint, retry="at_least_once"))
    checks = Mock(wraps=health.check_quorum)
    monkeypatch.setattr(health, "check_quorum", checks)
    for each in cluster:
        each.slow_disk(4)
    with suppress(TimedOut):
        await client.put("k", "v")
    assert 0 < checks.call_count < 15


async def test_candidates_continue_as_trials_while_no_member_accepts_them(
    cluster, connect, member, front
):
    client = await warm(connect(front.endpoint))
    async with client.watch("w"):
        others = [each for each in cluster if each is not member]
        cluster.cut(front, member, two_way=True)
        front.backends = [member]
        await asyncio.sleep(30)
        assert sockets(cluster) < 10
        front.backends = others
        await client.get("k", timeout=MAX_TRIAL_SECONDS * (1 + TRIAL_JITTER) + PROMPT)


async def test_closing_the_client_closes_its_candidates(cluster, connect, member, front):
    before = cluster.app.resources()
    client = await warm(connect(front.endpoint))
    await client.watch("w").open()
    member.pause()
    await until(lambda: count(cluster, "forwarded") > 1, WATCH_FAILOVER[PAUSE])
    async with asyncio.timeout(PROMPT):
        await client.close()
    await asyncio.sleep(0.01)
    assert cluster.app.resources() == before


@pytest.mark.parametrize("retry", ["exactly_once", "safe"])
async def test_large_writes_leave_a_member_with_narrow_peer_links(
    cluster, connect, member, front, retry
):
    client = await warm(connect(front.endpoint, retry=retry, timeout=3))
    for peer in cluster:
        if peer is not member:
            cluster.limit_bandwidth(member, peer, 60_000)
    front.backends = list(cluster)
    if retry == "safe":
        with pytest.raises(TimedOut):
            await client.put("k", bytes(200_000))
        await asyncio.sleep(10)  # the link is idle again, so the member passes every check
    assert (await client.put("k", bytes(200_000))).header.member_id != member.id


async def test_writes_leave_a_member_with_a_slow_disk(cluster, connect, member, front):
    client = await warm(connect(front.endpoint, timeout=3))
    member.slow_disk(4)
    front.backends = list(cluster)
    for _ in range(2):
        with suppress(TimedOut):
            await client.put("k", "v")
        await asyncio.sleep(2)
    assert (await client.put("k", "v")).header.member_id != member.id


async def test_a_call_bypasses_a_replacement_connection_that_hangs(cluster, connect, member, front):
    client = await warm(connect(front.endpoint))
    unreachable = followers(cluster)[1]
    cluster.cut(unreachable, front)
    front.backends = [unreachable]
    await member.stop()
    await asyncio.sleep(0.1)
    front.backends = [cluster.leader()]
    async with asyncio.timeout(1):
        await client.get("k")


async def test_a_candidate_at_a_stray_is_rejected_while_the_reconnection_hangs(
    cluster, connect, member, front
):
    client, stray = await warm(connect(front.endpoint)), followers(cluster)[1]
    stray.wipe(standalone=True)
    await stray.start()
    await hang_on_reconnecting(cluster, member, front)
    front.backends = [stray]
    with pytest.raises(NotSent):
        await client.get("k", timeout=1)


async def hang_on_reconnecting(cluster, member, front):
    await asyncio.sleep(RECONNECT)
    cluster.cut(member, front)
    cluster.reset_connections(cluster.app, front)
    await asyncio.sleep(PROMPT)
