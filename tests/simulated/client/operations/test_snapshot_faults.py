"""Snapshot downloads from a member that fails."""

import asyncio
from functools import partial

import pytest

from etcd_pinwheel import ConnectionLost, TimedOut
from etcd_pinwheel.client.streams.server_stream import MIN_BEGIN_SECONDS
from tests.support.faults.kinds import BLACK_HOLE, KILL, PAUSE, SILENT_FAULTS
from tests.support.faults.live_cluster import PINNED
from tests.support.faults.simulated import PROMPT, inject, pinned, simulated, warm

pytestmark = simulated


@pytest.mark.sampled(cases=3)
@pytest.mark.parametrize("fault", [KILL, PAUSE, BLACK_HOLE], ids=str)
async def test_a_new_snapshot_fails_over_unless_it_is_pinned_to_a_silent_member(
    cluster, connect, policy, fault, tmp_path
):
    client = await warm(connect(balancer=policy, keepalive_time=None, timeout=3))
    await inject(cluster, pinned(cluster, client) or cluster[0], fault)
    if policy in PINNED and fault in SILENT_FAULTS:
        with pytest.raises(TimedOut):
            async with asyncio.timeout(3 + MIN_BEGIN_SECONDS):  # the last attempt's minimum
                await client.maintenance.snapshot(tmp_path / "0.db")
        assert files_in(tmp_path) == []
    else:
        names = ["0.db", "1.db", "2.db"]  # a policy that rotates tries each member
        for name in names:
            await client.maintenance.snapshot(tmp_path / name)
        assert files_in(tmp_path) == names


async def test_an_interrupted_snapshot_is_not_restarted_and_leaves_no_file(
    cluster, connect, policy, tmp_path
):
    client = connect(balancer=policy)
    await client.put("large", cluster.random.randbytes(300_000))
    await asyncio.sleep(PROMPT)
    for member in cluster:
        cluster.limit_bandwidth(cluster.app, member, 1_000_000)
    download = partial(client.maintenance.snapshot, tmp_path / "s.db")
    with pytest.raises(ConnectionLost):
        await download(progress=lambda *_: cluster.reset_connections(cluster.app))
    assert files_in(tmp_path) == []
    with pytest.raises(TimedOut):
        await download(timeout=2, progress=lambda *_: cluster.isolate(cluster.app))
    assert files_in(tmp_path) == []
    cluster.heal()
    await download()
    assert files_in(tmp_path) == ["s.db"]


def files_in(directory):
    return sorted(path.name for path in directory.iterdir())
