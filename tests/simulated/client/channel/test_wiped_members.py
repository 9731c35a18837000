"""New clients that reach only one member, while the other addresses refuse connections."""

import asyncio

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
        assert "may be a wiped member; remove them or set cluster_id" in str(error)


async def test_a_blocked_client_uses_the_majority_once_it_returns(cluster, etcd, connect):
    await etcd.put("balance", "100")
    await only_a_wiped_member_runs(cluster)
    reading = asyncio.create_task(connect().get("balance", timeout=30))
    await asyncio.sleep(5)
    await asyncio.gather(cluster[1].start(), cluster[2].start())
    assert (await reading).text == "100"


async def test_a_pinned_id_admits_an_empty_cluster(cluster, connect):
    await only_a_wiped_member_runs(cluster)
    header = (await connect(cluster[0].endpoint).range("k")).header
    await connect(cluster_id=header.cluster_id).put("k", "v")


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
