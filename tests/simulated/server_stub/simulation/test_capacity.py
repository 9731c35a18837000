"""The CPU of simulated members, and the counts of the work that they receive."""

import asyncio
from collections import Counter
from contextlib import suppress
from dataclasses import replace

import pytest

from etcd_pinwheel import AsyncClient, CallError
from etcd_pinwheel.http2 import frames
from etcd_pinwheel.testing import Capacity, Received, simulate

FREE = Capacity(
    cores=1,
    request_seconds=0,
    local_request_seconds=0,
    stream_seconds=0,
    message_seconds=0,
    handshake_seconds=0,
    login_seconds=0,
)
pytestmark = pytest.mark.etcd_simulation(size=1)


def about(seconds):
    return pytest.approx(seconds, abs=0.03)


def client(cluster, **settings):
    """Create a client that sends nothing of its own accord."""
    return AsyncClient(cluster.endpoints, balancer="round_robin", timeout=60, **settings)


async def seconds_of(*work):
    loop = asyncio.get_running_loop()
    began = loop.time()
    await asyncio.gather(*work)
    return loop.time() - began


async def enable_auth(etcd):
    await etcd.auth.add_user("root", "secret")
    await etcd.auth.add_role("root")
    await etcd.auth.grant_role("root", "root")
    await etcd.auth.enable()


async def log_in(cluster, seconds=60):
    async with client(cluster, username="root", password="secret") as etcd:
        with suppress(CallError):
            await etcd.get("key", timeout=seconds)


async def ping(reader, writer):
    writer.write(frames.ping(b"12345678"))
    await reader.readuntil(b"12345678")


@pytest.fixture
def member(etcd_cluster):
    return etcd_cluster[0]


@pytest.mark.parametrize(("cores", "slowdown", "seconds"), [(1, 1, 1), (2, 1, 0.5), (2, 4, 2)])
async def test_requests_share_the_cores(etcd_cluster, member, cores, slowdown, seconds):
    async with client(etcd_cluster) as etcd:
        member.set_capacity(replace(FREE, request_seconds=0.05, cores=cores, slowdown=slowdown))
        assert await seconds_of(*(etcd.get("key") for _ in range(20))) == about(seconds)
        member.set_capacity(None)
        assert await seconds_of(etcd.get("key")) == about(0)


async def test_a_request_without_a_quorum_has_its_own_cost(etcd_cluster, member):
    async with client(etcd_cluster) as etcd:
        await etcd.get("key")
        member.set_capacity(replace(FREE, request_seconds=0.5, local_request_seconds=0.2))
        assert await seconds_of(etcd.put("key")) == about(0.5)
        assert await seconds_of(etcd.get("key", serializable=True)) == about(0.2)


async def test_a_stream_pays_for_its_opening_and_its_messages(etcd_cluster, member):
    async with client(etcd_cluster) as etcd:
        await etcd.get("key")
        costs = {"stream_seconds": 0.5, "message_seconds": 0.1, "request_seconds": 1}
        member.set_capacity(replace(FREE, **costs))
        watch = etcd.watch("key")
        assert await seconds_of(watch.open(), etcd.get("key")) == about(0.5 + 2 * 0.1 + 1)


async def test_canceled_requests_are_paid_for(etcd_cluster, member):
    async with client(etcd_cluster) as etcd:
        await etcd.get("key")
        member.set_capacity(replace(FREE, request_seconds=0.1))
        puts = [etcd.put("key", timeout=0.2) for _ in range(9)]
        await asyncio.gather(*puts, return_exceptions=True)
        assert await seconds_of(etcd.get("key")) == about(0.8)


async def test_the_handshakes_of_closed_connections_are_paid_for(etcd_cluster, member):
    async with client(etcd_cluster) as etcd:
        await etcd.get("key")
        member.set_capacity(replace(FREE, handshake_seconds=0.005, slowdown=20))
        member.pause()
        for _ in range(10):
            (await asyncio.open_connection(member.address, 2379))[1].close()
        member.resume()
        await asyncio.sleep(0.01)
        assert await seconds_of(etcd.get("key")) == about(1)


async def test_a_ping_waits_for_one_time_slice_of_each_abandoned_login(etcd_cluster, member):
    async with client(etcd_cluster) as etcd:
        await enable_auth(etcd)
    reader, writer = await asyncio.open_connection(member.address, 2379)
    writer.write(frames.PREFACE + frames.settings({}))
    member.set_capacity(replace(FREE, login_seconds=1))
    await asyncio.gather(*(log_in(etcd_cluster, seconds=0.5) for _ in range(20)))
    await asyncio.sleep(15)
    assert await seconds_of(ping(reader, writer)) == about(20 * 0.01)
    await asyncio.sleep(5)
    assert await seconds_of(ping(reader, writer)) == about(0)
    writer.close()


async def test_a_login_that_is_canceled_before_its_hash_is_cheap(etcd_cluster, member):
    async with client(etcd_cluster) as etcd:
        await enable_auth(etcd)
    member.set_capacity(replace(FREE, request_seconds=0.5, login_seconds=1))
    await log_in(etcd_cluster, seconds=0.2)
    await asyncio.sleep(0.3)
    assert member.received().logins == 1
    member.set_capacity(replace(FREE, login_seconds=1))
    assert await seconds_of(log_in(etcd_cluster)) == about(1)


async def test_queued_work_waits_during_a_pause(etcd_cluster, member):
    async with client(etcd_cluster) as etcd:
        await etcd.get("key")
        member.set_capacity(replace(FREE, request_seconds=0.1))
        gets = asyncio.gather(*(etcd.get("key") for _ in range(10)))
        await asyncio.sleep(0.25)
        member.pause()
        await asyncio.sleep(2)
        member.resume()
        assert await seconds_of(gets) == about(0.75)


async def test_a_restart_drops_queued_work_and_keeps_the_capacity(etcd_cluster, member):
    async with client(etcd_cluster) as etcd:
        await etcd.get("key")
        member.set_capacity(replace(FREE, request_seconds=1))
        puts = [etcd.put("key", timeout=0.2) for _ in range(50)]
        await asyncio.gather(*puts, return_exceptions=True)
    member.kill()
    await member.start()
    async with client(etcd_cluster) as etcd:
        assert await seconds_of(etcd.get("key")) == about(1)


@pytest.mark.etcd_simulation(capacity=replace(FREE, local_request_seconds=0.5))
async def test_an_added_member_gets_the_capacity_of_the_cluster(etcd_cluster):
    added = await etcd_cluster.add_member()
    async with AsyncClient(added.endpoint, balancer="round_robin") as etcd:
        await etcd.get("key")
        assert await seconds_of(etcd.get("key", serializable=True)) == about(0.5)


async def test_a_sender_must_be_a_host(etcd_cluster):
    with pytest.raises(TypeError, match="sender must be a simulated host or None; got 'app'"):
        etcd_cluster.received("app")


async def test_counts_are_kept_by_sender_and_across_restarts(etcd_cluster, member):
    async with client(etcd_cluster) as etcd:
        await enable_auth(etcd)
    before, other = etcd_cluster.received(), etcd_cluster.add_host("other")
    await member.restart()
    await other.create_task(log_in(etcd_cluster))
    counts = member.received(other)
    assert (counts.connections, counts.logins, counts.rpcs["Range"]) == (1, 1, 1)
    assert etcd_cluster.received() - before == counts
    assert member.received(etcd_cluster.app) == before
    assert counts - counts == Received(0, Counter(), 0)


@pytest.mark.parametrize(
    "arguments",
    [
        {"cores": 0},
        {"cores": 1.5},
        {"slowdown": 0},
        {"login_seconds": -1},
        {"request_seconds": float("nan")},
        {"message_seconds": "1"},
    ],
)
async def test_an_invalid_value_is_rejected(arguments):
    with pytest.raises(ValueError, match=f"^{next(iter(arguments))} must be"):
        Capacity(**arguments)


async def test_a_capacity_of_another_type_is_rejected(member):
    with pytest.raises(TypeError, match="capacity must be a Capacity or None; got 2"):
        member.set_capacity(2)
    with pytest.raises(TypeError, match="capacity must be a Capacity or None; got 2"):
        simulate(lambda cluster: None, capacity=2)


async def test_a_quorum_request_waits_for_more_turns_than_a_local_one(etcd_cluster, member):
    async with client(etcd_cluster) as etcd:
        await enable_auth(etcd)
    async with client(etcd_cluster, username="root", password="secret") as etcd:
        await etcd.get("key")
        member.set_capacity(replace(FREE, login_seconds=1))
        await asyncio.gather(*(log_in(etcd_cluster, seconds=1) for _ in range(20)))
        assert await seconds_of(etcd.get("key", serializable=True)) == about(2 * 0.2)
        assert await seconds_of(etcd.get("key")) == about(3 * 0.2)
