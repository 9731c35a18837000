"""The resources and waiters that remain after ``close()``."""

import asyncio

import pytest
from tenacity import wait_fixed

from etcd_pinwheel import ClientClosed, RetryPolicy
from tests.support.faults.simulated import PROMPT, followers, simulated, warm
from tests.support.waiting import eventually_async

pytestmark = simulated


async def test_closing_with_an_open_watch_and_a_dead_member_leaves_no_timer(cluster, etcd):
    before = cluster.app.resources()
    await warm(etcd)
    await etcd.watch("k").open()
    followers(cluster)[0].kill()
    await asyncio.sleep(0.5)
    await etcd.close()
    assert cluster.app.resources() == before


async def test_first_lock_that_is_granted_during_close_leaves_no_timer(cluster, etcd):
    before = cluster.app.resources()
    await warm(etcd)
    for member in cluster:
        cluster.delay(cluster.app, member, 0.02)
    opening = asyncio.create_task(etcd.lock("door", ttl=10).open())
    await asyncio.sleep(0.07)  # the lease is granted, and the claim is in flight
    await etcd.close()
    with pytest.raises(ClientClosed):
        await opening
    await asyncio.sleep(0.01)
    assert cluster.app.resources() == before


async def test_closing_ends_a_call_that_is_backing_off(cluster, connect, policy):
    proxy = cluster.grpc_balancer()
    etcd = await warm(connect(proxy.endpoint, balancer=policy))
    proxy.error_status = 503
    patient = etcd.with_options(retry_policy=RetryPolicy(wait=wait_fixed(20)))
    get = asyncio.create_task(patient.get("k", timeout=60))
    await asyncio.sleep(1)
    await etcd.close()
    with pytest.raises(ClientClosed):
        await asyncio.wait_for(get, PROMPT)


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("fsync_seconds", [0, 1.5], ids=["before the new watch", "after it"])
async def test_closing_wakes_a_holder_whose_watch_is_being_replaced(cluster, etcd, fsync_seconds):
    lock = await etcd.lock("door", ttl=60).open()
    waiting = asyncio.create_task(lock.lost.wait(120))
    watch = lock._claim._deletion._watch
    await cluster.restore(await cluster.snapshot(), new_cluster_id=True)
    await eventually_async(lambda: watch._is_over)
    assert not waiting.done()
    for member in cluster:
        member.slow_disk(fsync_seconds)
    await etcd.close(timeout=5)
    assert await asyncio.wait_for(waiting, 0.1)
    assert lock.lost.reason.value == "closed"


async def test_closing_does_not_wait_for_the_login_of_a_stream(cluster, connect):
    async with connect() as admin:
        await admin.auth.add_user("root", "secret")
        await admin.auth.grant_role("root", "root")
        await admin.auth.enable()
    for member in cluster:
        member.slow_disk(4)
    etcd = connect(username="root", password="secret", balancer="round_robin")
    opening = asyncio.create_task(etcd.watch("k").open())
    await asyncio.sleep(0.1)
    await asyncio.wait_for(etcd.close(), 0.1)
    with pytest.raises(ClientClosed):
        await opening
