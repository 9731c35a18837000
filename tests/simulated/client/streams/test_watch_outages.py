"""Watches across outages. A bare issue number refers to python-etcd3."""

import asyncio

import pytest

from etcd_pinwheel import WatchInterrupted
from etcd_pinwheel.protos import errors
from etcd_pinwheel.server_stub.services.authentication import Authenticator
from tests.support.faults.kinds import KILL, STOP
from tests.support.faults.simulated import RECONNECT, inject, outage, raises_after, simulated
from tests.support.secured.simulated import ROOT, enable_auth

pytestmark = simulated(size=1)


async def write(client, numbers):
    for number in numbers:
        await client.put("w", str(number))


async def expect(watch, numbers):
    async with asyncio.timeout(RECONNECT):
        assert [int((await watch.next_event()).value) for _ in numbers] == list(numbers)


async def test_an_outage_before_the_first_event_loses_nothing(cluster, etcd, direct):
    async with etcd.watch("w") as watch:
        with outage(cluster):
            await write(direct, range(5))
        await expect(watch, range(5))


@pytest.mark.parametrize("fault", [KILL, STOP], ids=str)
async def test_a_watch_resumes_after_a_restart(cluster, etcd, connect, fault):
    """microsoft/etcd3#31, #72: no more events arrived after a stream ended normally."""
    async with etcd.watch("w") as watch:
        await write(connect(), range(10))
        await expect(watch, range(4))
        await inject(cluster, cluster[0], fault)
        await cluster.start()
        await write(connect(), range(10, 20))
        await expect(watch, range(4, 20))


async def test_a_watch_follows_whichever_endpoint_is_reachable(cluster, connect, direct):
    proxies = [cluster.load_balancer(name) for name in ("a", "b")]
    async with connect([each.endpoint for each in proxies]).watch("w") as watch:
        for proxy in proxies * 2:
            cluster.heal()
            cluster.isolate(proxy, resets=True)
            await write(direct, range(3))
            await expect(watch, range(3))


async def test_only_a_watch_with_max_outage_ends_during_an_outage(cluster, etcd, direct):
    """etcd#8980: an application could not learn that no member served its watch."""
    async with etcd.watch("w") as unlimited, etcd.watch("w", max_outage=10) as limited:
        with outage(cluster):
            with raises_after(10, WatchInterrupted) as caught:
                await limited.next_event()
            assert not unlimited.established
            await write(direct, range(3))
        await expect(unlimited, range(3))
    async with etcd.watch("w", start_revision=caught.value.next_revision) as resumed:
        await expect(resumed, range(3))


@pytest.mark.parametrize("failure", ["LEADER_CHANGED", "TIMEOUT", "STOPPED"])
async def test_a_watch_outlasts_a_failure_to_verify_its_token(
    cluster, connect, monkeypatch, failure
):
    async def fail_once(*_):
        monkeypatch.setattr(Authenticator, "user_of", user_of)
        raise errors.Refused(getattr(errors, failure))

    await enable_auth(cluster)
    client, user_of = connect(**ROOT), Authenticator.user_of
    revision = (await client.put("w", "v")).revision
    await asyncio.sleep(1)
    monkeypatch.setattr(Authenticator, "user_of", fail_once)
    async with client.watch("w", start_revision=revision) as watch:
        assert (await watch.next_event(1)).value == b"v"
    assert Authenticator.user_of is user_of
