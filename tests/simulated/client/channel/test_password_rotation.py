"""A password that changes while the client holds a lock and a watch."""

import asyncio
from contextlib import suppress

import pytest

from etcd_pinwheel import LossReason, Unauthenticated
from etcd_pinwheel.protos import rpcs
from tests.support.client.interceptors import interceptor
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


async def test_a_standby_leader_waits_for_the_new_password(connect):
    root, passwords = await log_in_as_root(connect), ["old"]
    etcd = connect(username="app", password_provider=lambda: passwords[-1])

    async def work(leadership):
        return "led"

    async with root.election("e").campaign(ttl=TTL):
        standby = asyncio.create_task(etcd.election("e").lead(work, ttl=TTL))
        await asyncio.sleep(1)
        await root.auth.set_password("app", "new")
    await asyncio.sleep(2)
    passwords.append("new")
    assert await asyncio.wait_for(standby, TTL) == "led"


async def test_a_password_that_never_worked_fails_at_once(connect):
    await log_in_as_root(connect)
    etcd = connect(username="app", password_provider=lambda: "wrong")
    with pytest.raises(Unauthenticated):
        await asyncio.wait_for(etcd.election("e").lead(asyncio.sleep, ttl=TTL), 1)


@pytest.mark.parametrize(
    ("login", "most"), [({"password": "old"}, 0), ({"password_provider": lambda: "old"}, 10)]
)
async def test_a_pending_release_does_not_flood_etcd_with_logins(connect, login, most):
    root, calls = await log_in_as_root(connect), []
    etcd = connect(username="app", interceptors=[interceptor(before=calls.append)], **login)
    with suppress(Unauthenticated):
        async with etcd.lease(TTL):
            await root.auth.set_password("app", "new")
    await asyncio.sleep(6 * TTL)
    calls.clear()
    await asyncio.sleep(20)
    assert sum(call.rpc is rpcs.LEASE_LEASE_REVOKE for call in calls) <= most
