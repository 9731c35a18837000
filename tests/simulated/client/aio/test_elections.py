"""Elections across connection resets, compactions and member failures."""

import asyncio
from functools import partial

import pytest

from etcd_pinwheel import CallError, WaitTimedOut
from tests.support.faults.simulated import (
    ELECTION,
    PROMPT,
    RECONNECT,
    outage,
    recover,
    simulated,
    streaming,
    until,
)

pytestmark = simulated(size=1)

TTL = 20


def campaign(client, value):
    return client.election("job").campaign(value, ttl=TTL)


async def second_candidate(client, value):
    """Return the task of a campaign that waits behind the leader."""
    task = asyncio.create_task(campaign(client, value).open())
    await asyncio.sleep(PROMPT)
    assert await client.count("job/", prefix=True) == 2
    return task


async def expect(observer, *values):
    """Check the next leaders' values. None stands for no leader."""
    leaders = [await observer.next_leader(RECONNECT) for _ in values]
    assert tuple(leader and leader.text for leader in leaders) == values


async def test_an_observer_sees_each_leader_once_across_connection_resets(cluster, etcd, direct):
    expected = [None]
    async with etcd.election("job").observe() as observer:
        for number in range(6):
            async with campaign(direct, f"{number} a") as leadership:
                cluster.reset_connections(cluster.app)
                await leadership.proclaim(f"{number} b")
            expected += [f"{number} a", f"{number} b", None]
        await expect(observer, *expected)
        with pytest.raises(WaitTimedOut):
            await observer.next_leader(RECONNECT)


async def test_an_observer_continues_after_a_compaction(cluster, etcd, direct):
    """python-etcd3#134: a watch looped forever or went silent."""
    async with etcd.election("job").observe() as observer:
        await expect(observer, None)
        with outage(cluster):
            await (await campaign(direct, "unseen").open()).resign()
            leadership = await campaign(direct, "seen").open()
            await direct.put("k", "v")
            await cluster.compact()
        await expect(observer, "seen")
        await leadership.resign()
        await expect(observer, None)


async def test_candidates_keep_their_order_across_compactions(cluster, etcd, direct):
    async with campaign(etcd, "a") as leadership:
        waiting = await second_candidate(etcd, "b")
        for _ in range(3):
            with outage(cluster):
                await direct.put("k", "v")
                await direct.put("k", "w")
                await cluster.compact()
            assert not await leadership.lost.wait(RECONNECT)
        assert not waiting.done()
    await (await asyncio.wait_for(waiting, PROMPT)).resign()


async def test_a_failed_resignation_completes_after_the_outage(cluster, etcd, direct):
    async with etcd.lease(TTL) as lease:
        leadership = await etcd.election("job").campaign("a", lease=lease).open()
        with outage(cluster), pytest.raises(CallError):
            await leadership.resign(timeout=0.3)
        assert not await lease.lost.wait(RECONNECT)
        assert await direct.count("job/", prefix=True) == 0


async def test_closing_the_client_abandons_a_failed_resignation(cluster, connect, direct):
    client = connect(timeout=0.3)
    lease = await client.lease(TTL).open()
    leadership = await client.election("job").campaign("a", lease=lease).open()
    with outage(cluster):
        with pytest.raises(CallError):
            await leadership.__aexit__(None, None, None)
        await client.close()
    await asyncio.sleep(RECONNECT)
    assert await direct.count("job/", prefix=True) == 1
    await asyncio.sleep(TTL)
    assert await direct.count("job/", prefix=True) == 0


async def test_candidates_keep_their_order_when_the_server_restarts(cluster, etcd):
    """microsoft/etcd3#176: there were two leaders, or none, after a restart."""
    async with etcd.election("job").observe() as observer:
        async with campaign(etcd, "a") as leadership:
            await expect(observer, None, "a")
            waiting = await second_candidate(etcd, "b")
            cluster[0].kill()
            await cluster.start()
            await leadership.proclaim("still a")
            await expect(observer, "still a")
            assert not await leadership.lost.wait(TTL)
            assert not waiting.done()
        await (await asyncio.wait_for(waiting, PROMPT)).resign()
        await expect(observer, "b", None)


@pytest.mark.sampled(cases=1)
@simulated(size=3)
async def test_candidates_keep_their_order_when_members_are_killed(cluster, connect, policy):
    one, other, third = (connect(balancer=policy, timeout=40) for _ in range(3))
    async with third.election("job").observe() as observer:
        async with campaign(one, "a") as first:
            await expect(observer, None, "a")
            waiting = await second_candidate(other, "b")
            for client, value in ((third, "a2"), (other, "a3")):
                await recover(cluster)
                (await until(partial(streaming, cluster, client), RECONNECT))[0].kill()
                await cluster.wait_for_leader(ELECTION)
                await first.proclaim(value)
                await expect(observer, value)
            assert not first.lost.is_set()
            assert not waiting.done()
        second = await asyncio.wait_for(waiting, RECONNECT)
        assert second.fence > first.fence
        await second.resign()
        await expect(observer, "b", None)
    assert await one.count("job/", prefix=True) == 0


@pytest.mark.sampled(cases=1)
@simulated(size=3)
async def test_a_campaign_succeeds_if_a_member_is_killed_during_it(cluster, connect, policy):
    candidate, watcher = (connect(balancer=policy, timeout=40) for _ in range(2))
    fences = []
    async with watcher.election("job").observe() as observer:
        await expect(observer, None)
        for value in "ab":
            opening = asyncio.create_task(campaign(candidate, value).open())
            await asyncio.sleep(cluster.random.uniform(0, 0.005))
            streaming(cluster, watcher)[0].kill()
            leadership = await opening
            fences.append(leadership.fence)
            await leadership.resign()
            await expect(observer, value, None)
            await recover(cluster)
    assert fences[0] < fences[1]
