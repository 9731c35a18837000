"""Random faults."""

import asyncio

import pytest

from tests.support.effort import scaled


@pytest.mark.etcd_simulation(faults=True, seeds=scaled(1, 10))
async def test_exactly_once_writes_outlast_random_faults(etcd_cluster, etcd_async_client):
    for _ in range(50):
        await etcd_async_client.put("key", retry="exactly_once", timeout=300)
        await asyncio.sleep(2)
    assert (await etcd_async_client.get("key", timeout=300)).version == 50
    assert len({event.name for event in etcd_cluster.timeline if event.kind == "fault"}) > 3
