"""A client with a password after a restore, when members wait for the index in its token."""

import asyncio
from unittest import mock

import pytest

from etcd_pinwheel import LossReason, TimedOut
from etcd_pinwheel.client.auth.token_check import SETTLED_SECONDS, TokenChecks
from etcd_pinwheel.client.liveness.limits import PROMPT_SECONDS
from tests.support.faults.simulated import PROMPT, RECONNECT, simulated, until
from tests.support.search.etcd_behavior import awaiting_token_indexes

pytestmark = simulated

LOGIN = {"username": "root", "password": "secret"}


@pytest.fixture(autouse=True)
def like_etcd():
    with awaiting_token_indexes():
        yield


@pytest.fixture
def log_in(connect):
    """Enable authentication after so many writes that a restored log does not catch up."""

    async def secured_client(*endpoints, **settings):
        async with connect() as admin:
            await admin.put_many({f"history/{number}": "" for number in range(100)}, batch_size=1)
            await admin.put("flags/mode", "old")
            await admin.auth.add_user(*LOGIN.values())
            await admin.auth.grant_role("root", "root")
            await admin.auth.enable()
        return connect(*endpoints, **settings, **LOGIN)

    return secured_client


async def restore(cluster, etcd):
    await etcd.get("k")
    await cluster.restore(await cluster.snapshot(), bump_revision=1000)


async def test_without_the_check_a_call_hangs(cluster, log_in):
    etcd = await log_in(balancer="round_robin")
    with mock.patch.object(TokenChecks, "_start"):
        await restore(cluster, etcd)
        with pytest.raises(TimedOut):
            await etcd.put("k", "v", timeout=10)


@pytest.mark.sampled(cases=1)
async def test_the_first_write_succeeds(cluster, log_in, policy):
    etcd = await log_in(balancer=policy)
    await restore(cluster, etcd)
    await etcd.put("k", "v")


async def test_the_cluster_id_check_passes_a_gateway_despite_the_old_token(cluster, log_in):
    etcd = await log_in(metadata={"authorization": "Bearer for-a-gateway"})
    await restore(cluster, etcd)
    await etcd.put("k", "v", timeout=3)


@pytest.mark.sampled(cases=1)
async def test_streams_recover(cluster, connect, log_in, policy):
    etcd = await log_in(balancer=policy)
    async with etcd.mirror("flags/", str) as flags:
        snapshot = await cluster.snapshot()
        lock = await etcd.lock("door", ttl=600).open()
        await cluster.restore(snapshot, bump_revision=1000)
        await connect(**LOGIN).put("flags/mode", "new")
        assert await lock.lost.wait(2 * RECONNECT)
        assert lock.lost.reason in (LossReason.EXPIRED, LossReason.DELETED)
        await until(lambda: flags["flags/mode"] == "new", RECONNECT)


@pytest.mark.sampled(cases=0)
@pytest.mark.parametrize("proxies", [1, 3])
async def test_a_proxy_that_keeps_its_connection_costs_one_call(cluster, log_in, policy, proxies):
    etcd = await log_in(cluster.endpoints[:proxies], balancer=policy)
    await etcd.get("k")
    await asyncio.sleep(SETTLED_SECONDS)
    with mock.patch.object(TokenChecks, "connected"):
        await restore(cluster, etcd)
        await asyncio.sleep(RECONNECT)
    await asyncio.gather(etcd.put("k", "v"), return_exceptions=True)
    await asyncio.sleep(PROMPT_SECONDS + PROMPT)
    await etcd.put("k", "v")


@pytest.mark.parametrize("delay_seconds", [0, 0.4])
async def test_a_valid_token_survives_a_reconnection(cluster, log_in, delay_seconds):
    etcd = await log_in()
    await etcd.get("k")
    token = etcd._caller.channel.login.session.token
    await asyncio.sleep(RECONNECT)
    for member in cluster:
        cluster.delay(cluster.app, member, delay_seconds)
        cluster.reset_connections(cluster.app, member)
    await asyncio.sleep(2 * RECONNECT)
    await etcd.get("k")
    assert etcd._caller.channel.login.session.token is token


async def test_a_valid_token_survives_a_stall_that_ends_during_its_check(cluster, log_in):
    member = cluster.leader()
    etcd = await log_in(member.endpoint, balancer="round_robin")
    await etcd.get("k")
    token = etcd._caller.channel.login.session.token
    member.pause()
    with pytest.raises(TimedOut):
        await etcd.get("k", timeout=PROMPT)
    await asyncio.sleep(PROMPT_SECONDS + 0.01)
    member.resume()
    await asyncio.sleep(RECONNECT)
    assert etcd._caller.channel.login.session.token is token
