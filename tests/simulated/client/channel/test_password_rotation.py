"""A password that changes while the client holds a lock and a watch."""

import asyncio
import math
from contextlib import suppress
from unittest.mock import Mock

import pytest

from etcd_pinwheel import LossReason, NotSent, Unauthenticated
from etcd_pinwheel.protos import rpcs
from tests.support.client.interceptors import interceptor
from tests.support.client.lost_claims import ends_with_loss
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
                await etcd.get("k", timeout=1)
        file.write_text("new\n")
        await asyncio.sleep(2 * TTL)
        await etcd.put("k", "v")
        assert (await watch.next_event(RECONNECT)).text == "v"
        assert not lock.lost


@pytest.mark.sampled(cases=4)
@pytest.mark.parametrize("ttl", [3, TTL])
@pytest.mark.parametrize("latency", [0, 0.2])
@pytest.mark.parametrize("login", [{"password": "old"}, {"password_provider": lambda: "old"}])
async def test_a_stale_password_loses_the_lock_with_the_cause(
    cluster, connect, login, latency, ttl
):
    root = await log_in_as_root(connect)
    with ends_with_loss("denied"):
        async with connect(username="app", **login).lock("door", ttl=ttl) as lock:
            cluster.delay(cluster.app, cluster.leader(), latency)
            await root.auth.set_password("app", "new")
            assert await lock.lost.wait(ttl + 0.1)
    assert (lock.lost.reason, type(lock.lost.cause)) == (LossReason.DENIED, Unauthenticated)


async def rotated_client(connect, provider, **settings):
    """Return root's client, and one whose password has just changed from "old" to "new"."""
    root = await log_in_as_root(connect)
    etcd = connect(username="app", password_provider=provider, **settings)
    await etcd.put("k", "v")
    await root.auth.set_password("app", "new")
    return root, etcd


async def test_a_lease_that_cannot_reconnect_is_lost_with_the_cause(cluster, connect):
    root = await log_in_as_root(connect)
    etcd = connect(username="app", password_provider=lambda: "old")
    async with etcd.lease(3) as lease:
        await root.auth.set_password("app", "new")
        with pytest.raises(Unauthenticated):
            await etcd.get("k", timeout=0.1)
        cluster.reset_connections(cluster.app, cluster.leader())
        assert await lease.lost.wait(4)
        assert lease.lost.reason is LossReason.DENIED


async def test_a_lock_on_a_live_lease_is_lost_with_the_cause(connect):
    """Older versions of etcd renew a lease without checking the token, as root does here."""
    root = await log_in_as_root(connect)
    etcd = connect(username="app", password_provider=lambda: "old")
    async with root.lease(3) as lease:
        lock = etcd.lock("door", lease=lease)
        await lock.acquire()
        await root.auth.set_password("app", "new")
        assert await lock.lost.wait(4)
        assert (lock.lost.reason, bool(lease.lost)) == (LossReason.DENIED, False)


async def test_calls_wait_for_the_new_password(connect, policy):
    provider = Mock(return_value="old")
    _, etcd = await rotated_client(connect, provider, balancer=policy, namespace="app/")
    writes = asyncio.gather(*(etcd.put("k", "v", timeout=5) for _ in range(10)))
    await asyncio.sleep(4)
    provider.return_value = "new"
    await writes
    assert (await etcd.get("k")).version == 11


async def test_calls_wait_for_a_rotation_to_be_undone(connect):
    root, etcd = await rotated_client(connect, lambda: "old")
    read = asyncio.create_task(etcd.get("k", timeout=5))
    await asyncio.sleep(2)
    await root.auth.set_password("app", "old")
    assert (await read).text == "v"


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("seconds", [0.1, 5, math.inf])
async def test_a_busy_client_paces_its_logins_and_password_reads(connect, seconds):
    provider, reads, calls = Mock(return_value="old"), [], []
    _, etcd = await rotated_client(
        connect, provider, interceptors=[interceptor(before=calls.append)]
    )
    calls.clear()
    for _ in range(400):
        reads.append(asyncio.create_task(etcd.get("k", timeout=seconds)))
        await asyncio.sleep(0.05)
    errors = await asyncio.wait_for(asyncio.gather(*reads, return_exceptions=True), 11)
    assert {type(error) for error in errors} == {Unauthenticated}
    assert 10 <= sum(call.rpc is rpcs.AUTH_AUTHENTICATE for call in calls) <= 22
    assert provider.call_count <= 4 * 31


@pytest.mark.parametrize("is_undone", [False, True])
@pytest.mark.parametrize("age_seconds", [0, 1.6, 3.2])
async def test_a_lock_survives_a_rotation_of_half_its_ttl(connect, is_undone, age_seconds):
    root, provider = await log_in_as_root(connect), Mock(return_value="old")
    async with connect(username="app", password_provider=provider).lock("door", ttl=TTL) as lock:
        await asyncio.sleep(age_seconds)
        await root.auth.set_password("app", "new")
        await asyncio.sleep(TTL / 2)
        if is_undone:
            await root.auth.set_password("app", "old")
        else:
            provider.return_value = "new"
        assert not await lock.lost.wait(2 * TTL)


async def test_a_lease_is_renewed_soon_after_the_new_password_arrives(connect):
    root, provider = await log_in_as_root(connect), Mock(return_value="old")
    async with connect(username="app", password_provider=provider).lease(60) as lease:
        await root.auth.set_password("app", "new")
        await asyncio.sleep(40)
        provider.return_value = "new"
        await asyncio.sleep(0.6)
        assert (await root.leases.time_to_live(lease.id)).ttl > 50


async def test_the_wait_counts_toward_a_recipes_timeout(connect):
    _, etcd = await rotated_client(connect, lambda: "old", timeout=5)
    with pytest.raises(Unauthenticated):
        await asyncio.wait_for(etcd.lock("door").acquire(blocking=False), 5.1)


async def test_a_slow_login_does_not_hide_the_rejection(cluster, connect):
    _, etcd = await rotated_client(connect, lambda: "old")
    cluster.delay(cluster.app, cluster.leader(), 0.4)
    for _ in range(20):
        with pytest.raises(Unauthenticated):
            await etcd.get("k", timeout=2)
        with pytest.raises(Unauthenticated):
            await etcd.get("k", timeout=0.0005)


async def test_an_outage_is_not_blamed_on_a_replaced_password(cluster, connect):
    provider = Mock(return_value="old")
    _, etcd = await rotated_client(connect, provider)
    with pytest.raises(Unauthenticated):
        await etcd.get("k", timeout=1)
    cluster.delay(cluster.app, cluster.leader(), 5)
    provider.return_value = "new"
    with pytest.raises(NotSent):
        await etcd.get("k", timeout=1)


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
