"""New clients that reach only one member, while the other addresses refuse connections."""

import asyncio
import re
from functools import partial

import pytest

from etcd_pinwheel import WrongCluster
from tests.support.faults.simulated import RECONNECT, simulated

pytestmark = simulated


async def only_a_wiped_member_runs(cluster):
    for member in cluster:
        member.kill()
    cluster[0].wipe(standalone=True)
    await cluster[0].start()


@pytest.mark.parametrize("listed", [2, 3])
async def test_a_wiped_member_does_not_grant_a_held_lock(cluster, etcd, connect, listed):
    await etcd.lock("door", ttl=600).open()
    await only_a_wiped_member_runs(cluster)
    new = connect(cluster.endpoints[:listed])
    calls = new.lock("door").acquire(blocking=False), new.put("k", "v"), new.watch("k").open()
    for error in await asyncio.gather(*calls, return_exceptions=True):
        assert isinstance(error, WrongCluster)
        assert "may be a wiped member" in str(error)


async def test_a_blocked_client_uses_the_majority_once_it_returns(cluster, etcd, connect):
    await etcd.put("balance", "100")
    await only_a_wiped_member_runs(cluster)
    reading = asyncio.create_task(connect().get("balance", timeout=30))
    await asyncio.sleep(5)
    await asyncio.gather(cluster[1].start(), cluster[2].start())
    assert (await reading).text == "100"


async def test_the_ways_out_that_the_error_names_work(cluster, connect):
    await only_a_wiped_member_runs(cluster)
    with pytest.raises(WrongCluster) as raised:
        await connect().get("k")
    advice = r"use (\S+) as the only endpoint, or set cluster_id=(0x\w+)"
    endpoint, cluster_id = re.search(advice, raised.value.text).groups()
    for client in (connect(endpoint), connect(cluster_id=int(cluster_id, 16))):
        assert await client.get("k") is None


@pytest.mark.parametrize("others_run", [False, True])
async def test_a_snapshot_does_not_come_from_a_named_wiped_member(cluster, connect, others_run):
    await only_a_wiped_member_runs(cluster)
    if others_run:
        await asyncio.gather(cluster[1].start(), cluster[2].start())
    download = partial(connect().maintenance.snapshot_chunks, endpoint=cluster[0].endpoint)
    with pytest.raises(WrongCluster):
        await anext(download())
    assert [chunk async for chunk in download(allow_stale=True)]


@pytest.mark.parametrize("new_cluster_id", [False, True])
async def test_a_cluster_that_was_restored_to_one_member_serves(
    cluster, etcd, connect, new_cluster_id
):
    await etcd.put("balance", "100")
    snapshot = await cluster.snapshot()
    await only_a_wiped_member_runs(cluster)
    blocked = connect()
    with pytest.raises(WrongCluster):
        await blocked.get("balance")
    await cluster.restore(snapshot, [cluster[0]], new_cluster_id=new_cluster_id)
    await asyncio.sleep(RECONNECT)
    for client in (blocked, connect()):
        assert (await client.get("balance")).text == "100"
