"""Each policy's calls during a quorum loss, maintenance and membership changes."""

import asyncio

import pytest

from etcd_pinwheel import LearnerCannotServe, NoLeader, NotSent, OutcomeUnknown, version
from etcd_pinwheel.protos.etcdserverpb import DefragmentRequest
from etcd_pinwheel.protos.rpcs import MAINTENANCE_DEFRAGMENT
from tests.support.faults.simulated import (
    PROMPT,
    RECONNECT,
    Load,
    others,
    pinned,
    recover,
    simulated,
    warm,
)

pytestmark = simulated


async def test_only_serializable_reads_succeed_without_a_quorum(cluster, connect, policy):
    client = await warm(connect(balancer=policy))
    for member in others(cluster, pinned(cluster, client) or cluster[0]):
        member.kill()
    await asyncio.sleep(2 + PROMPT)  # the survivor has no leader after two election timeouts
    held = (NotSent,) if policy == "health_aware" else ()
    with pytest.raises((OutcomeUnknown, NoLeader, *held)) as write:
        await client.put("k", "unknown", timeout=1)
    # pinned_single has now marked its only reachable endpoint as unhealthy
    unhealthy = (NotSent,) if policy == "pinned_single" else ()
    with pytest.raises((OutcomeUnknown, NoLeader, *unhealthy)):
        await client.get("k", timeout=1)
    with pytest.raises((OutcomeUnknown, NoLeader, *unhealthy)):
        await client.txn().when(version("k") != 0).commit(timeout=1)
    assert (await client.get("k", serializable=True, timeout=10)).text == "v"

    await recover(cluster)
    possible = ("v", "unknown") if isinstance(write.value, OutcomeUnknown) else ("v",)
    assert (await client.get("k")).text in possible
    await client.put("k", "recovered")
    assert (await client.get("k")).text == "recovered"


async def test_leader_transfers_lose_no_read_or_event(cluster, connect, policy):
    async with Load(connect(balancer=policy)) as load:
        for member in (*cluster, cluster[0]):
            await cluster.move_leader(member)
            await load.progress()
    assert len(load.errors) <= 4, "at most the write in flight during each transfer"


@pytest.mark.sampled(cases=1)
async def test_a_rolling_restart_loses_no_read_or_event(cluster, connect, policy):
    async with Load(connect(balancer=policy, timeout=25)) as load:
        for member in cluster:
            await member.restart()
            await load.progress()
    assert len(load.errors) <= len(cluster)


async def test_a_rolling_defragmentation_fails_no_call(cluster, connect, policy):
    client = connect(balancer=policy)
    async with Load(client, interval_seconds=0.002) as load:
        for member in cluster:
            await client.call(MAINTENANCE_DEFRAGMENT, DefragmentRequest(), endpoint=member.endpoint)
            await load.progress()
    assert load.errors == {}


@simulated(size=1)
async def test_only_pinned_policies_fail_writes_if_a_learner_connects_first(
    cluster, connect, policy
):
    learner = await cluster.add_learner()
    heal = cluster.partition([cluster.app, learner], [cluster[0]], resets=True)
    client = connect(balancer=policy)
    assert await client.get("k", serializable=True) is None
    heal()
    await asyncio.sleep(RECONNECT)
    failures = {"pinned_multi": 6, "pinned_single": 1}.get(policy, 0)
    for _ in range(failures):
        with pytest.raises(LearnerCannotServe) as caught:
            await client.put("k", "v")
        assert caught.value.endpoint == learner.client_url
    for _ in range(6 - failures):
        await client.put("k", "v")
