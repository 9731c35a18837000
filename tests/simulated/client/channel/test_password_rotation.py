"""A password that changes while the client holds a lock and a watch."""

import asyncio

import pytest

from etcd_pinwheel import LossReason, Unauthenticated
from tests.support.faults.simulated import RECONNECT, simulated

pytestmark = simulated(size=1)

TTL = 10


async def log_in_as_root(connect):
    async with connect() as admin:
        for name in ("root", "app"):
            await admin.auth.add_user(name, "old")
            await admin.auth.grant_role(name, "root")
        await admin.auth.enable()
    return connect(username="root", password="old")


@pytest.mark.parametrize("file_is_late", [False, True])
async def test_locks_and_watches_survive(cluster, connect, policy, tmp_path, file_is_late):
    root, file = await log_in_as_root(connect), tmp_path / "password"
    file.write_text("old\n")
    etcd = connect(username="app", password_file=file, balancer=policy)
    async with etcd.lock("door", ttl=TTL) as lock, etcd.watch("k") as watch:
        await root.auth.set_password("app", "new")
        cluster.reset_connections(cluster.app, cluster.leader())
        if file_is_late:
            await asyncio.sleep(TTL / 3)
            with pytest.raises(Unauthenticated):
                await etcd.get("k")
        file.write_text("new\n")
        await asyncio.sleep(2 * TTL)
        await etcd.put("k", "v")
        assert (await watch.next_event(RECONNECT)).text == "v"
        assert not lock.lost


async def test_a_fixed_password_loses_the_lock_with_the_cause(connect):
    root = await log_in_as_root(connect)
    async with connect(username="app", password="old").lock("door", ttl=TTL) as lock:
        await root.auth.set_password("app", "new")
        assert await lock.lost.wait(TTL + 0.1)
        assert (lock.lost.reason, type(lock.lost.cause)) == (LossReason.DENIED, Unauthenticated)
