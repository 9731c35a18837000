"""The spare connection, and failover of the default policy behind one TCP load balancer."""

import asyncio
from contextlib import suppress
from unittest.mock import Mock

import pytest

from etcd_pinwheel import CallError, Client, LearnerCannotServe, NotSent, TimedOut
from etcd_pinwheel.client.channel.checks import health
from etcd_pinwheel.client.channel.spare import Spare
from etcd_pinwheel.client.liveness.budget import Budget
from etcd_pinwheel.client.liveness.limits import PROXY_TRIES, TRIAL_SECONDS
from tests.support.faults.kinds import KILL, PARTITION, PAUSE
from tests.support.faults.simulated import (
    PROMPT,
    RECONNECT,
    WATCH_FAILOVER,
    Load,
    followers,
    inject,
    simulated,
    until,
    warm,
)

pytestmark = simulated
faults = pytest.mark.parametrize("fault", [PAUSE, PARTITION], ids=str)
STANDBY = 2.5
"""Seconds in which a client that is connected to a prompt cluster opens its standby."""
WITHOUT_SPARE = 5
"""The published seconds in which a quiet client that has no spare leaves a hung member."""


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


async def use(client, seconds, interval_seconds=0.5):
    for _ in range(round(seconds / interval_seconds)):
        await client.get("k")
        await asyncio.sleep(interval_seconds)


async def with_standby(cluster, connect, front, **settings):
    """Return a client whose standby reaches the other follower."""
    client = await warm(connect(front.endpoint, **settings))
    front.backends = followers(cluster)[1:]
    await asyncio.sleep(STANDBY)
    assert front.accepted_connections == 2
    front.backends = [cluster.leader()]
    return client


# The standby


async def test_a_client_keeps_one_standby_and_sends_it_no_calls(cluster, connect, member, front):
    client = await with_standby(cluster, connect, front)
    async with client.watch("w"):
        await asyncio.sleep(60)
        assert {(await client.put("k", "v")).header.member_id for _ in range(5)} == {member.id}
    assert front.accepted_connections == 2


async def test_a_short_script_opens_no_standby(cluster, connect):
    front = cluster.load_balancer()
    async with connect(front.endpoint) as client:
        await use(client, 0.9, 0.1)
    assert front.accepted_connections == 1


@pytest.mark.parametrize("members", [1, 3])
async def test_direct_endpoints_need_no_standby(cluster, connect, members):
    await use(connect(cluster.endpoints[:members]), 10)
    assert cluster.received(cluster.app).connections == members


@simulated(size=1)
async def test_a_cluster_of_one_member_needs_no_standby(cluster, connect):
    front = cluster.load_balancer()
    await use(connect(front.endpoint), 10)
    assert front.accepted_connections == 1


async def test_a_few_tries_show_that_an_address_has_one_member(cluster, connect, front):
    client = await warm(connect(front.endpoint))
    before = sockets(cluster)
    await use(client, 60, 5)
    assert front.accepted_connections == 1 + PROXY_TRIES
    assert sockets(cluster) == before


async def test_the_standby_waits_until_the_cluster_is_prompt(cluster, connect):
    front = cluster.load_balancer()
    client = await warm(connect(front.endpoint))
    cluster.delay(cluster.app, front, 0.2)
    await use(client, 5)
    assert front.accepted_connections == 1
    cluster.delay(cluster.app, front, 0)
    await use(client, 30)  # it looks again at doubling intervals, until 31 to 37 s from its start
    assert front.accepted_connections == 2


@pytest.mark.parametrize("fault", [KILL, PAUSE, PARTITION], ids=str)
async def test_the_standby_takes_over_without_a_new_connection(
    cluster, connect, member, front, fault
):
    client = await with_standby(cluster, connect, front, retry="exactly_once")
    standby, front.backends = followers(cluster)[1], [member]
    await inject(cluster, member, fault)
    async with asyncio.timeout(1.5):  # a quiet client waits out a silence of 1 s
        assert (await client.put("k", "v")).header.member_id == standby.id


async def test_a_standby_that_took_over_is_replaced(cluster, connect, member, front):
    client = await with_standby(cluster, connect, front)
    member.pause()
    await use(client, STANDBY)
    assert (front.accepted_connections, count(cluster, "connection_replaced")) == (3, 1)


@pytest.mark.parametrize(("fault", "seconds"), [(KILL, STANDBY), (PAUSE, 90)], ids=str)
async def test_a_lost_standby_is_replaced(cluster, connect, front, fault, seconds):
    await with_standby(cluster, connect, front)
    await inject(cluster, followers(cluster)[1], fault)
    await until(lambda: front.accepted_connections == 3, seconds)
    assert count(cluster, "connection_replaced") == 0


# A pause of the whole cluster

sizes = pytest.mark.parametrize(
    (), [pytest.param(marks=simulated(size=size), id=f"{size} members") for size in (1, 3)]
)


async def pause_all(cluster, seconds):
    for member in cluster:
        member.pause()
    await asyncio.sleep(seconds)
    for member in cluster:
        member.resume()


@sizes
@pytest.mark.parametrize("interval_seconds", [0.05, 1], ids=["busy", "quiet"])
async def test_a_short_pause_opens_no_connection(cluster, connect, interval_seconds):
    front = cluster.load_balancer()
    client = connect(front.endpoint)
    async with client.lease(10), Load(client, interval_seconds) as load:
        await asyncio.sleep(STANDBY)
        before = front.accepted_connections
        await pause_all(cluster, 2)
        await asyncio.sleep(4)
    assert (front.accepted_connections, load.errors) == (before, {})


@sizes
def test_a_short_pause_opens_no_connection_of_a_blocking_client(cluster):
    front = cluster.load_balancer()
    with Client(front.endpoint) as client, client.lease(10), client.watch("w"):
        cluster.sleep(STANDBY)
        before = front.accepted_connections
        for member in cluster:
            member.pause()
        calls = [cluster.submit(client.get, "k"), cluster.submit(client.put, "k", "v")]
        cluster.sleep(2)
        for member in cluster:
            member.resume()
        for call in calls:
            call.result()
        cluster.sleep(4)
    assert front.accepted_connections == before


@simulated(size=1)
@pytest.mark.parametrize("age_seconds", [0, STANDBY], ids=["new", "settled"])
async def test_the_trials_of_a_long_pause_end_with_it(cluster, connect, age_seconds):
    client = await warm(connect())
    await asyncio.sleep(age_seconds)
    await asyncio.gather(client.get("k", timeout=20), pause_all(cluster, 13))
    before = cluster.received(cluster.app).connections
    await use(client, 5)
    assert cluster.received(cluster.app).connections == before


# Failover


@faults
@pytest.mark.parametrize("has_standby", [False, True], ids=["trial", "standby"])
async def test_the_failover_of_a_lease_needs_no_budget(
    cluster, connect, member, front, monkeypatch, fault, has_standby
):
    monkeypatch.setattr(Budget, "allows", lambda *_: False)
    monkeypatch.setattr(Budget, "spend", lambda *_: False)
    client = await with_standby(cluster, connect, front) if has_standby else connect(front.endpoint)
    async with client.lease(5) as lease:
        await asyncio.sleep(STANDBY)
        await inject(cluster, member, fault)
        front.backends = [cluster.leader()]
        assert not await lease.lost.wait(10)


@pytest.mark.sampled(cases=3)
@faults
@pytest.mark.parametrize("call", ["get", "get_prefix", "put"])
async def test_a_call_completes_on_a_new_connection(cluster, connect, member, front, fault, call):
    client = await warm(connect(front.endpoint, retry="exactly_once", timeout=60))
    await inject(cluster, member, fault)
    front.backends = list(cluster)
    async with asyncio.timeout(WITHOUT_SPARE):  # the first dial may reach the same member
        await getattr(client, call)("k")
    assert list(client.endpoints) == [f"http://{front.endpoint}"]
    assert count(cluster, "connection_replaced") == 1


@faults
@pytest.mark.parametrize(("is_down", "seconds"), [(True, 13.5), (False, 3)], ids=["down", "same"])
async def test_a_second_load_balancer_does_not_prevent_failover(
    cluster, connect, member, front, fault, is_down, seconds
):
    second = cluster.load_balancer("second")
    second.backends = [member]
    if is_down:
        cluster.isolate(second, resets=True)
    client = await warm(connect([front.endpoint, second.endpoint], retry="exactly_once"))
    await inject(cluster, member, fault)
    front.backends = second.backends = followers(cluster)[1:]
    assert (await client.put("k", "v", timeout=seconds)).header.member_id != member.id


@faults
async def test_streams_move_to_the_standby(cluster, connect, member, front, fault):
    client = await with_standby(cluster, connect, front)
    writer = await warm(connect(cluster.leader().endpoint))
    async with client.watch("w") as watch, client.lease(10) as lease:
        before = sockets(cluster)
        await inject(cluster, member, fault)
        await writer.put("w", "v")
        assert (await watch.next_event(WATCH_FAILOVER[fault])).value == b"v"
        await asyncio.sleep(12)
        assert not lease.lost.is_set()
        assert sockets(cluster) == before


async def test_a_trial_finds_a_member_that_the_standby_has_missed(cluster, connect, member, front):
    client = await warm(connect(front.endpoint))
    await asyncio.sleep(STANDBY)
    member.pause()
    front.backends = [cluster.leader()]
    await client.get("k", timeout=13)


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


async def test_a_learner_gets_few_attempts_until_a_trial_finds_a_voter(cluster, connect, front):
    front.backends = [await cluster.add_learner()]
    with pytest.raises(LearnerCannotServe) as raised:
        await connect(front.endpoint).get("k")
    assert raised.value.attempts == 5
    get = asyncio.create_task(connect(front.endpoint).get("k", timeout=1))
    await asyncio.sleep(PROMPT)
    front.backends = [cluster.leader()]
    await get


@pytest.mark.parametrize("has_moved", [False, True])
async def test_a_spare_in_another_cluster_is_rejected(cluster, connect, member, front, has_moved):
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


async def test_trials_back_off_in_an_outage_and_close_after_it(cluster, connect, member, front):
    client = await warm(connect(front.endpoint))
    async with client.watch("w"):
        before = sockets(cluster)
        cluster.isolate(member)
        await asyncio.sleep(40)
        assert 6 < count(cluster, "forwarded") < 20
        cluster.heal()
        await asyncio.sleep(TRIAL_SECONDS)  # the client has no calls, so only a trial can tell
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


async def test_trials_continue_while_no_member_accepts_them(cluster, connect, member, front):
    client = await warm(connect(front.endpoint))
    async with client.watch("w"):
        others = [each for each in cluster if each is not member]
        cluster.cut(front, member, two_way=True)
        front.backends = [member]
        await asyncio.sleep(30)
        assert sockets(cluster) < 10
        front.backends = others
        await client.get("k", timeout=20)


@pytest.mark.parametrize("ttl", [2, 4])
async def test_a_short_lease_does_not_close_the_standby(cluster, connect, member, front, ttl):
    client = await with_standby(cluster, connect, front)
    front.backends = [member]
    async with client.lease(ttl) as lease:
        member.pause()
        await asyncio.sleep(3 * ttl)
        assert not lease.lost.is_set()


async def test_a_standby_is_closed_when_the_client_follows_another_cluster(
    cluster, connect, member, front
):
    client, stray = await with_standby(cluster, connect, front), cluster.leader()
    stray.wipe(standalone=True)
    await stray.start()
    await asyncio.sleep(5)
    await client.put("k", "old")
    front.backends = [stray]
    cluster.reset_connections(front, member)
    await asyncio.sleep(PROMPT)
    assert (await client.put("k", "new")).header.member_id == stray.id
    stray.pause()
    with pytest.raises(TimedOut):
        await client.get("k", timeout=15)


def test_an_endpoint_may_be_removed_while_its_spare_is_dialed(etcd_cluster, monkeypatch):
    def open_late(spare, subchannel):
        monkeypatch.undo()
        is_dialing.set()
        is_removed.wait()
        spare._open(subchannel)

    first, second = etcd_cluster.load_balancer("first"), etcd_cluster.load_balancer("second")
    is_dialing, is_removed = etcd_cluster.new_event(), etcd_cluster.new_event()
    monkeypatch.setattr(Spare, "_open", open_late)
    with Client(first.endpoint) as client:
        client.put("k", "v")
        is_dialing.wait()
        client.set_endpoints([second.endpoint])
        is_removed.set()
        etcd_cluster.sleep(10)
        assert client.get("k").text == "v"
    assert first.accepted_connections == 1


async def test_closing_the_client_closes_its_spare(cluster, connect, member, front):
    before = cluster.app.resources()
    client = await warm(connect(front.endpoint))
    await client.watch("w").open()
    member.pause()
    await until(lambda: count(cluster, "forwarded") > 1, WITHOUT_SPARE)
    async with asyncio.timeout(PROMPT):
        await client.close()
    await asyncio.sleep(0.01)
    assert cluster.app.resources() == before


async def test_a_large_write_leaves_a_member_with_narrow_peer_links(
    cluster, connect, member, front
):
    client = await with_standby(cluster, connect, front, retry="exactly_once", timeout=3)
    for peer in cluster:
        if peer is not member:
            cluster.limit_bandwidth(member, peer, 60_000)
    assert (await client.put("k", bytes(200_000))).header.member_id != member.id


async def test_writes_leave_a_member_with_a_slow_disk(cluster, connect, member, front):
    client = await with_standby(cluster, connect, front, timeout=3)
    member.slow_disk(4)
    with pytest.raises(TimedOut):
        await client.put("k", "v")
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


async def test_a_spare_at_a_stray_is_rejected_while_the_reconnection_hangs(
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
