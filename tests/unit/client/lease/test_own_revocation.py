"""Tasks that wait on a lease which their own client revokes."""

import asyncio

import pytest

from etcd_pinwheel import ClaimLost


@pytest.mark.etcd_simulation(size=1)
@pytest.mark.parametrize("by_id", [False, True])
async def test_a_revocation_wakes_all_waiters_without_a_renewal(etcd_async_client, by_id):
    etcd = etcd_async_client
    lease = await etcd.lease(600).open()
    held = await etcd.lock("held", lease=lease).open()
    async with etcd.lock("taken"):
        queued = asyncio.create_task(etcd.lock("taken", lease=lease).open())
        losses = asyncio.gather(lease.lost.wait(), held.lost.wait())
        await asyncio.sleep(1)
        async with asyncio.timeout(0.1):
            await (etcd.leases.revoke(lease.id) if by_id else lease.revoke())
            assert await losses == [True, True]
            with pytest.raises(ClaimLost):
                await queued
