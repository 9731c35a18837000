"""Locks, elections, barriers and jobs across a snapshot restore."""

import asyncio

import pytest

from etcd_pinwheel import HistoryLost, LossReason
from etcd_pinwheel.client.channel.history import Change
from tests.support.faults.simulated import PROMPT, RECONNECT, outage, simulated

pytestmark = simulated(size=1)

TTL = 600
"""Long enough that no key expires."""
RESTORES = {
    "plain": {},
    "bumped": {"bump_revision": 1_000_000},
    "new_cluster_id": {"new_cluster_id": True},
}


@pytest.mark.parametrize("restore", RESTORES)
async def test_a_restore_keeps_only_the_claims_that_were_held_throughout(
    cluster, etcd, direct, restore
):
    app, lease = etcd.namespace("app/"), await etcd.lease(TTL).open()
    await app.put(f"workers/{lease.id:x}", "alive", lease=lease)
    await app.queue("mails").put("hello")
    kept = await app.lock("kept", lease=lease).open()
    async with (
        app.lock("door", lease=lease),
        app.semaphore("pool", 2, lease=lease),
        app.election("boss").campaign("a", lease=lease) as leadership,
        app.queue("mails").take(lease=lease),
    ):
        await leadership.proclaim("b")
        await app.barrier("gate").hold(lease=lease)
        snapshot = await cluster.snapshot()
        await app.barrier("gate").release()
    later = await app.lock("later", lease=lease).open()

    await cluster.restore(snapshot, **RESTORES[restore])
    await asyncio.sleep(RECONNECT)

    assert later.lost.reason is LossReason.DELETED
    keys = (await direct.leases.time_to_live(lease.id, keys=True)).keys
    assert set(keys) == {b"app/workers/%x" % lease.id, b"app/" + kept.key}
    async with direct.namespace("app/").queue("mails").take(ttl=TTL, timeout=PROMPT) as job:
        assert job.text == "hello"
    assert not kept.lost.is_set()
    assert not lease.lost.is_set()


@pytest.mark.parametrize(("restore", "later_writes"), [("plain", 0), ("bumped", 0), ("plain", 10)])
async def test_an_observer_notices_that_a_restore_removed_the_leader(
    cluster, etcd, direct, restore, later_writes
):
    snapshot, election = await cluster.snapshot(), etcd.election("e")
    async with election.observe() as observer, election.campaign("a", ttl=TTL):
        assert await observer.next_leader(PROMPT) is None
        assert (await observer.next_leader(PROMPT)).text == "a"
        with outage(cluster):
            await cluster.restore(snapshot, **RESTORES[restore])
            for _ in range(later_writes):
                await direct.put("unrelated", "")
        assert await observer.next_leader(RECONNECT) is None
        assert observer.leader is None
        async with direct.election("e").campaign("b", ttl=TTL):
            assert (await observer.next_leader(RECONNECT)).text == "b"


@pytest.mark.parametrize("restore", RESTORES)
async def test_a_registration_repairs_a_key_whose_lease_survives(cluster, etcd, direct, restore):
    async with etcd.register("web", "10.0.0.9:80", ttl=30, drain=0):
        (own,) = await direct.get_prefix("services/")
        await direct.put(own.key, "an older value", ignore_lease=True)
        snapshot = await cluster.snapshot()
        await direct.put(own.key, own.value, ignore_lease=True)
        await cluster.restore(snapshot, **RESTORES[restore])
        await asyncio.sleep(15)
        assert (await direct.get(own.key)).value == own.value


async def test_a_reconnection_does_not_rewrite_a_registration(cluster, etcd, direct):
    async with etcd.register("web", "10.0.0.9:80", ttl=30, drain=0):
        await asyncio.sleep(15)
        await cluster[0].restart()
        await asyncio.sleep(15)
        assert [kv.version for kv in await direct.get_prefix("services/")] == [1]


@pytest.mark.parametrize(
    ("restore", "change"), [("plain", Change.REWOUND), ("new_cluster_id", Change.REPLACED)]
)
async def test_a_call_reports_a_restore_to_the_subscribers_once(cluster, etcd, restore, change):
    snapshot, history, changes = await cluster.snapshot(), etcd._caller.channel.history, []
    await etcd.put("k", "v")
    history.subscribe(changes.append)
    await cluster.restore(snapshot, **RESTORES[restore])
    await asyncio.gather(etcd.get("k"), etcd.get("k"))
    assert (changes, history.epoch, history.revision) == ([change], 1, 1)


async def test_a_read_that_proves_a_restore_ends_a_watch_that_is_still_open(etcd):
    async with etcd.watch("k") as watch, etcd.watch("other") as unaffected:
        # As behind a proxy, which keeps the stream open across the restore
        watch._watcher.known_revision = etcd._caller.channel.history.revision = 100
        await etcd.get("k")
        with pytest.raises(HistoryLost):
            await watch.next_event(PROMPT)
        assert unaffected.established


async def test_a_lease_that_has_ended_leaves_no_subscriber(etcd):
    subscribers = etcd._caller.channel.history._subscribers
    before = list(subscribers)
    async with etcd.lease(TTL) as lease, etcd.lock("door", lease=lease):
        assert list(subscribers) != before
    assert list(subscribers) == before
