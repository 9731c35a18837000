"""Snapshots have every acknowledged write, unless the caller accepts a stale one."""

import asyncio

import pytest

from etcd_pinwheel import (
    CallError,
    Client,
    LearnerCannotServe,
    NoLeader,
    PermissionDenied,
    StaleRead,
    TimedOut,
)
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import NOSPACE, AlarmRequest
from tests.support.faults.simulated import followers, simulated
from tests.support.secured.simulated import ALICE, ROOT, enable_auth

pytestmark = simulated

WRITE = b"acknowledged-write"
ELECTION_SECONDS = 3


async def download(client, **arguments):
    return b"".join([chunk async for chunk in client.maintenance.snapshot_chunks(**arguments)])


async def leave_behind(cluster, connect):
    """Partition a follower from its peers, write without it, and return it."""
    behind, other = followers(cluster)
    for peer in (other, cluster.leader()):
        cluster.cut(behind, peer, two_way=True)
    await connect(other.endpoint).put("order", WRITE)
    return behind


@pytest.mark.parametrize("seconds", [0, ELECTION_SECONDS], ids=["unnoticed", "leaderless"])
@pytest.mark.parametrize("policy", ["health_aware", "round_robin"])
async def test_a_partitioned_member_is_skipped(cluster, connect, policy, seconds):
    await leave_behind(cluster, connect)
    await asyncio.sleep(seconds)
    client = connect(balancer=policy)
    for _ in range(4):
        assert WRITE in await download(client)


async def test_a_partitioned_member_needs_the_flag(cluster, connect, tmp_path):
    behind = await leave_behind(cluster, connect)
    path = tmp_path / "backup.db"
    for client, target in ((connect(behind.endpoint), None), (connect(), behind.endpoint)):
        with pytest.raises((NoLeader, TimedOut), match="allow_stale=True"):
            await client.maintenance.snapshot(path, endpoint=target)
        assert not list(tmp_path.iterdir())
        assert WRITE not in await download(client, endpoint=target, allow_stale=True)


def test_the_last_survivor_needs_the_flag(cluster, policy, tmp_path):
    for member in cluster.members[1:]:
        member.kill()
    with Client(cluster.endpoints, balancer=policy) as client:
        with pytest.raises(CallError, match="--allow-stale"):
            client.maintenance.snapshot(tmp_path / "backup.db")
        assert client.maintenance.snapshot(tmp_path / "backup.db", allow_stale=True).size_bytes


async def test_a_learner_needs_the_flag(cluster, connect):
    client = connect((await cluster.add_learner()).endpoint)
    with pytest.raises(LearnerCannotServe, match="allow_stale=True"):
        await download(client)
    assert await download(client, allow_stale=True)


async def test_a_proxy_cannot_substitute_a_member_that_is_behind(cluster, connect):
    client = connect(cluster.grpc_balancer().endpoint)
    await leave_behind(cluster, connect)
    # The partitioned member still believes in its leader
    results = await asyncio.gather(*(download(client) for _ in range(9)), return_exceptions=True)
    assert all(isinstance(each, StaleRead) or WRITE in each for each in results)
    assert any(isinstance(each, StaleRead) for each in results)
    await asyncio.sleep(ELECTION_SECONDS)
    for _ in range(4):
        assert WRITE in await download(client)


async def test_a_full_store_is_saved_by_any_user_with_the_root_role(cluster, connect):
    await enable_auth(cluster)
    root = connect(**ROOT)
    with pytest.raises(PermissionDenied) as denied:
        await download(connect(**ALICE))
    assert denied.value.rpc == rpcs.MAINTENANCE_SNAPSHOT.path
    await root.auth.grant_role("alice", "root")
    await root.put("order", WRITE)
    alarm = AlarmRequest(action=AlarmRequest.ACTIVATE, alarm=NOSPACE, memberID=cluster[0].id)
    await root.call(rpcs.MAINTENANCE_ALARM, alarm)
    assert WRITE in await download(connect(**ALICE))
