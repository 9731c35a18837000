"""The leased keys of a mirror stay until ``stop_mirror``, and then expire."""

import asyncio
import json

import pytest

from etcd_pinwheel import Interceptor, MirrorConflict, WaitTimedOut, put
from etcd_pinwheel.client.aio.recipes.mirror_ttls import AsyncTtlReader
from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs
from tests.support.faults.simulated import simulated, until
from tests.support.secured.simulated import ALICE, ROOT, enable_auth

pytestmark = simulated(size=1)

TTL = 10
OWN = "__etcd_pinwheel/"


class Hook(Interceptor):
    """Calls a function before each request of one RPC."""

    def __init__(self, rpc, function):
        self._rpc, self._function = rpc, function

    def before(self, call):
        if call.rpc is self._rpc:
            self._function(call.request)


async def start_standby(cluster, connect):
    """Start a second, empty cluster, and return its client."""
    member = cluster._new_member()
    member._configure([member], "new")
    await member.start()
    return connect(member.endpoint)


def mirror(source, destination, **options):
    return source.make_mirror(destination, **{"prefix": "s/", "dest_prefix": "d/", **options})


async def copy(source, destination, **options):
    async with mirror(source, destination, **options) as running:
        await running.sync()
    return running


async def leases(etcd, prefix="d/"):
    found = await etcd.get_prefix(prefix)
    return {kv.key.decode().removeprefix(prefix): kv.lease for kv in found}


async def ttls(etcd):
    return {
        key: lease and (await etcd.leases.time_to_live(lease)).granted_ttl
        for key, lease in (await leases(etcd)).items()
    }


async def own_keys(etcd):
    """Return the client's keys, other than markers and bare tombstones."""
    found = await etcd.get_prefix(OWN)
    return [kv.key for kv in found if b"/once/" not in kv.key and kv.value != b"stopped"]


async def share_a_lease(etcd, count, ttl=TTL):
    lease = await etcd.leases.grant(ttl)
    await etcd.put_many({f"s/shared/{number}": "v" for number in range(count)}, lease=lease)


def warnings(logged):
    return [each for each in logged if each["event"] == "mirror_keys_stranded"]


async def test_only_stop_mirror_starts_the_expiry_with_the_full_ttl(etcd):
    await etcd.put("s/copied", "v", ttl=TTL)
    await etcd.put("s/plain", "v")
    await asyncio.sleep(TTL / 2)
    async with mirror(etcd, etcd) as running:
        await running.sync()
        await etcd.put("s/watched", "v", ttl=2 * TTL)
        await running.sync()
    await asyncio.sleep(3 * TTL)
    assert await leases(etcd) == {"copied": 0, "plain": 0, "watched": 0}

    stopped = await etcd.stop_mirror("d/")
    assert (stopped.leased, stopped.stranded) == (2, 0)
    assert not await own_keys(etcd)
    await asyncio.sleep(TTL - 1)
    assert await ttls(etcd) == {"copied": TTL, "plain": 0, "watched": 2 * TTL}
    await asyncio.sleep(TTL + 2)
    assert await leases(etcd) == {"plain": 0}
    assert await etcd.stop_mirror("d/") is None


@pytest.mark.parametrize("is_compacted", [False, True])
async def test_a_resumed_mirror_follows_changes_of_leases(etcd, is_compacted):
    await etcd.put("s/leased", "v")
    for key in ("s/deleted", "s/kept", "s/longer", "s/permanent"):
        await etcd.put(key, "v", ttl=TTL)
    await copy(etcd, etcd)
    await etcd.delete("s/deleted")
    await etcd.put("s/leased", "v", ttl=TTL)
    await etcd.put("s/longer", "v", ttl=2 * TTL)
    revision = (await etcd.put("s/permanent", "v")).revision
    if is_compacted:
        await etcd.compact(revision)
    await copy(etcd, etcd)
    assert (await etcd.stop_mirror("d/")).leased == 3
    assert await ttls(etcd) == {"kept": TTL, "leased": TTL, "longer": 2 * TTL, "permanent": 0}


async def test_a_lease_id_that_is_granted_again_has_its_new_ttl(etcd):
    async with mirror(etcd, etcd) as running:
        for ttl in (TTL, 2 * TTL):
            await etcd.put("s/a", "v", lease=await etcd.leases.grant(ttl, id=7))
            await running.sync()
            if ttl == TTL:
                await etcd.leases.revoke(7)
    await etcd.stop_mirror("d/")
    assert await ttls(etcd) == {"a": 2 * TTL}


async def test_keys_that_the_new_site_has_changed_are_left_alone(etcd):
    await share_a_lease(etcd, 3)
    await copy(etcd, etcd)
    await etcd.put("d/shared/0", "v")
    await etcd.delete("d/shared/1")
    await etcd.stop_mirror("d/")
    assert await ttls(etcd) == {"shared/0": 0, "shared/2": TTL}
    assert not await own_keys(etcd)


@simulated("--max-txn-ops=16", size=1)
async def test_concurrent_calls_keep_the_leases_shared_and_separate(etcd, connect):
    await share_a_lease(etcd, 20)
    for number in range(20):
        await etcd.put(f"s/own/{number}", "v", ttl=TTL)
    await copy(etcd, etcd)
    assert any(await asyncio.gather(etcd.stop_mirror("d/"), connect().stop_mirror("d/")))
    assert len(set((await leases(etcd, "d/shared/")).values())) == 1
    assert len(set((await leases(etcd)).values()) - {0}) == 21
    assert not await own_keys(etcd)


async def test_a_second_call_finishes_an_interrupted_one(etcd, connect):
    await share_a_lease(etcd, 70)
    running = await copy(etcd, etcd)
    grants = []

    def fail_second_batch(request):
        if request.TTL == TTL:
            grants.append(request)
            if len(grants) == 2:
                raise RuntimeError("interrupted")

    with pytest.raises(RuntimeError):
        await connect(interceptors=[Hook(rpcs.LEASE_LEASE_GRANT, fail_second_batch)]).stop_mirror(
            "d/"
        )
    assert len(set((await leases(etcd)).values())) == 2, "some keys have no lease yet"
    await asyncio.sleep(TTL - 2)
    assert (await etcd.stop_mirror("d/")).revision >= running.revision - 1
    await asyncio.sleep(TTL - 1)
    (lease,) = set((await leases(etcd)).values())
    assert lease
    await asyncio.sleep(2)
    assert not await leases(etcd)


async def test_another_prefix_does_not_affect_a_running_mirror(etcd):
    await etcd.put("s/x/a", "v", ttl=TTL)
    async with mirror(etcd, etcd) as running:
        await running.sync()
        for prefix in ("", "d", "d/x/"):
            assert await etcd.stop_mirror(prefix) is None
    assert await leases(etcd) == {"x/a": 0}


@pytest.mark.parametrize("dest_prefix", ["d/", ""])
async def test_without_permission_the_mirror_stops_and_reports_what_stays(
    cluster, connect, logged, dest_prefix
):
    await enable_auth(cluster)
    root = connect(**ROOT)
    site = connect(**ROOT, namespace="site/")
    for prefix in (f"site/{OWN}mirrors/", f"{OWN}once/"):
        await root.auth.grant_permission("alice", prefix, prefix=True)
    await share_a_lease(root, 2)
    async with mirror(root, site, dest_prefix=dest_prefix) as running:
        await running.sync()
        stopped = await connect(**ALICE, namespace="site/").stop_mirror(dest_prefix)
        await root.put("s/late", "v")
        with pytest.raises(MirrorConflict, match="stopped"):
            await running.wait(TTL)
    (warning,) = warnings(logged)
    assert stopped.stranded == warning["keys"] == 2
    assert warning["reason"].startswith(f"grant readwrite on the prefix 'site/{dest_prefix}'")

    await asyncio.sleep(2 * TTL)
    assert await site.count(f"{dest_prefix}shared/", prefix=True) == 2
    assert (await site.stop_mirror(dest_prefix)).stranded == 0
    await asyncio.sleep(TTL + 1)
    assert [kv.text for kv in await site.get_prefix("")] == ["stopped"]


async def copy_without_leases(etcd):
    """Leave a copy as a mirror of release 1.1 does."""
    await copy(etcd, etcd)
    key = f"{OWN}mirrors/d/"
    checkpoint = (await etcd.get(key)).json()
    del checkpoint["leased"]
    await etcd.delete_prefix(f"{OWN}mirrors/")
    await etcd.put(key, json.dumps(checkpoint))


async def test_a_resumed_mirror_records_the_leases_of_an_older_copy(etcd, logged):
    await etcd.put("s/old", "v", ttl=TTL)
    await etcd.put("s/changed", "0", ttl=TTL)
    await copy_without_leases(etcd)
    async with etcd.watch("d/changed") as watch:
        for value in "12":
            await etcd.put("s/changed", value, ignore_lease=True)
        await copy(etcd, etcd)
        assert [(await watch.next_event(1)).text for _ in "12"] == ["1", "2"]
    assert (await etcd.stop_mirror("d/")).leased == 2
    assert await ttls(etcd) == {"changed": TTL, "old": TTL}
    assert not warnings(logged)


async def test_stopping_an_older_copy_reports_that_its_leases_are_unknown(etcd, logged):
    await etcd.put("s/old", "v", ttl=TTL)
    await copy_without_leases(etcd)
    assert (await etcd.stop_mirror("d/")).leased is None
    assert [each["keys"] for each in warnings(logged)] == [None]


async def test_keys_expire_after_a_failback_too(etcd):
    await etcd.put("s/a", "v", ttl=TTL)
    await copy(etcd, etcd)
    await etcd.stop_mirror("d/")
    await copy(etcd, etcd, prefix="d/", dest_prefix="s/", overwrite=True)
    await asyncio.sleep(2 * TTL)
    assert await leases(etcd, "s/") == {"a": 0}
    await etcd.stop_mirror("s/")
    await asyncio.sleep(TTL + 1)
    assert not await leases(etcd, "s/")


async def test_only_leased_keys_cost_more(etcd, connect):
    lookups, txns = [], []
    source = connect(interceptors=[Hook(rpcs.LEASE_LEASE_TIME_TO_LIVE, lookups.append)])
    destination = connect(interceptors=[Hook(rpcs.KV_TXN, txns.append)])
    lease = await etcd.leases.grant(TTL)
    async with mirror(source, destination, max_txn_ops=2) as running:
        await running.sync()
        del lookups[:], txns[:]
        await etcd.put("s/plain", "v")
        await etcd.delete("s/plain")
        await etcd.txn().then(put("s/a", lease=lease), put("s/b", lease=lease)).commit()
        await running.sync()
    assert len(lookups) == 1
    assert [len(txn.success) for txn in txns if len(txn.success) > 1] == [2, 2, 3, 3]


async def test_the_lease_id_of_kine_is_the_ttl():
    assert await AsyncTtlReader(None).read(0, {60}, 1) == {60: 60}


# TTLs that the source does not report


class FailingTtlReads(Hook):
    def __init__(self):
        super().__init__(rpcs.LEASE_LEASE_TIME_TO_LIVE, self._fail)
        self.is_failing = False

    def _fail(self, _):
        if self.is_failing:
            raise RuntimeError("no TTL")


async def until_copied(etcd, key):
    await until(lambda: etcd.get(key), 3)


@pytest.mark.parametrize("resets", [False, True])
async def test_received_changes_are_written_after_the_source_is_lost(
    cluster, etcd, connect, logged, resets
):
    is_armed, link = False, cluster.load_balancer()

    def lose_source(_):
        if is_armed:
            cluster.isolate(link, resets=resets)

    hook = Hook(rpcs.LEASE_LEASE_TIME_TO_LIVE, lose_source)
    source = connect(link.endpoint, interceptors=[hook])
    known, new = await etcd.leases.grant(TTL), await etcd.leases.grant(TTL)
    await etcd.put("s/first", "v", lease=known)
    async with mirror(source, etcd) as running:
        await running.sync()
        is_armed = True
        ops = put("s/known", lease=known), put("s/new", lease=new), put("s/plain")
        await etcd.txn().then(*ops).commit()
        await until_copied(etcd, "d/plain")
    stopped = await etcd.stop_mirror("d/")
    assert (stopped.leased, stopped.stranded) == (3, 1)
    assert await ttls(etcd) == {"first": TTL, "known": TTL, "new": 0, "plain": 0}
    (warning,) = warnings(logged)
    assert warning["keys"] == 1
    assert "'d/new'" in warning["reason"]

    assert (await etcd.stop_mirror("d/")).stranded == 1
    await etcd.delete("d/new")
    assert (await etcd.stop_mirror("d/")).stranded == 0
    assert not await own_keys(etcd)


@pytest.mark.parametrize("restarts", [False, True])
async def test_an_unknown_ttl_is_read_again(etcd, connect, restarts):
    reads = FailingTtlReads()
    async with mirror(connect(interceptors=[reads]), etcd) as running:
        await running.sync()
        reads.is_failing = True
        await etcd.put("s/a", "v", ttl=TTL)
        await until_copied(etcd, "d/a")
        with pytest.raises(WaitTimedOut):
            await running.sync(timeout=2)
        if not restarts:
            reads.is_failing = False
            await running.sync(timeout=3)
    if restarts:
        await copy(etcd, etcd)
    assert (await etcd.get("d/a")).version == 1, "only the record is written again"
    assert (await etcd.stop_mirror("d/")).stranded == 0
    assert await ttls(etcd) == {"a": TTL}


async def test_the_ttl_of_an_ended_lease_is_not_used_for_its_id(etcd, connect):
    reads = FailingTtlReads()
    source = connect(interceptors=[reads])
    await etcd.put("s/a", "v", lease=await etcd.leases.grant(TTL, id=7))
    await copy(source, etcd)
    await etcd.leases.revoke(7)
    await etcd.put("s/b", "v", lease=await etcd.leases.grant(100 * TTL, id=7))
    async with mirror(source, etcd, merge=True):
        reads.is_failing = True
        await until_copied(etcd, "d/b")
    assert (await etcd.stop_mirror("d/")).stranded == 1
    assert await ttls(etcd) == {"b": 0}


# Tombstones


@pytest.mark.parametrize(
    "options", [{}, {"start_revision": 1}, {"dest_prefix": "d/x/"}, {"dest_prefix": "d"}]
)
@pytest.mark.parametrize("has_keys", [False, True])
async def test_a_stopped_mirror_restarts_only_with_overwrite(etcd, has_keys, options):
    if has_keys:
        await etcd.put("s/a", "v", ttl=TTL)
    await copy(etcd, etcd)
    assert await etcd.stop_mirror("d/")
    await asyncio.sleep(TTL + 1)
    assert await etcd.stop_mirror("d/") is None
    with pytest.raises(MirrorConflict, match=r"stop_mirror\('d/'\) was called.*overwrite=True"):
        await copy(etcd, etcd, **options)
    await copy(etcd, etcd, overwrite=True, **options)
    await copy(etcd, etcd, **options)


async def test_a_call_finishes_a_stop_by_an_older_release(etcd):
    await etcd.put("s/a", "v", ttl=TTL)
    await copy(etcd, etcd)
    await etcd.delete(f"{OWN}mirrors/d/")
    assert await etcd.stop_mirror("d/") is None
    await asyncio.sleep(TTL + 1)
    assert not await leases(etcd)
    with pytest.raises(MirrorConflict, match="stop_mirror"):
        await copy(etcd, etcd)


@pytest.mark.parametrize("ttl", [TTL, None])
async def test_a_mirror_into_a_full_store_is_stopped(cluster, etcd, logged, ttl):
    await etcd.put("s/a", "v", ttl=ttl)
    stranded = 1 if ttl else 0
    async with mirror(etcd, etcd) as running:
        await running.sync()
        alarm = pb.AlarmRequest(action="ACTIVATE", memberID=cluster[0].id, alarm="NOSPACE")
        await etcd.call(rpcs.MAINTENANCE_ALARM, alarm)
        assert (await etcd.stop_mirror("d/")).stranded == stranded
        assert await etcd.stop_mirror("d/") is None
        await etcd.maintenance.disarm()
        await etcd.put("s/late", "v")
        with pytest.raises(MirrorConflict, match="stopped"):
            await running.wait(TTL)
    advice = "Clear the NOSPACE alarm, and call stop_mirror() again"
    assert [advice in each["reason"] for each in warnings(logged)] == [True, True] * stranded

    await etcd.stop_mirror("d/")
    assert await ttls(etcd) == {"a": ttl or 0}
    await asyncio.sleep(TTL + 1)
    with pytest.raises(MirrorConflict, match="stop_mirror" if ttl else "already has 1 key"):
        await copy(etcd, etcd)


# Snapshots and chains


async def test_a_destination_that_was_not_restored_gets_no_older_keys(cluster, etcd, connect):
    standby = await start_standby(cluster, connect)
    revision = (await etcd.put("s/old", "v", ttl=TTL)).revision
    await etcd.put("s/new", "v")
    await copy(etcd, standby, start_revision=revision + 1)
    assert await leases(standby) == {"new": 0}


async def test_only_a_tombstone_from_the_snapshot_is_ignored(cluster, etcd, connect):
    standby = await start_standby(cluster, connect)

    async def stop_earlier_mirror(site):
        await site.put(f"{OWN}mirrors/d/", "stopped")
        return (await site.put("d/a", "v")).revision

    async def expect_conflict(source, start_revision):
        with pytest.raises(MirrorConflict, match="stop_mirror"):
            await copy(source, standby, start_revision=start_revision)

    revision = await stop_earlier_mirror(standby)
    await expect_conflict(etcd, revision + 1)  # the source does not have it
    await expect_conflict(standby, revision + 1)  # a cluster is no snapshot of itself
    assert await stop_earlier_mirror(etcd) == revision
    await expect_conflict(etcd, revision - 1)  # it is newer than the snapshot

    await etcd.put("s/b", "v")
    await copy(etcd, standby, start_revision=revision + 1)
    assert await leases(standby) == {"a": 0, "b": 0}
    await standby.stop_mirror("d/")
    await expect_conflict(etcd, revision + 1)


@pytest.mark.parametrize("delay", [0, 2 * TTL])
async def test_the_leased_keys_of_a_snapshot_stay_until_stop_mirror(etcd, delay):
    await etcd.put("s/held", "v", ttl=10 * TTL)
    await etcd.put("s/not-restored", "v")
    await etcd.put("d/held", "v", ttl=TTL)
    revision = (await etcd.put("d/other", "v")).revision
    await asyncio.sleep(delay)
    await copy(etcd, etcd, start_revision=revision + 1)
    await asyncio.sleep(2 * TTL)
    assert await leases(etcd) == {"held": 0, "other": 0}
    assert (await etcd.stop_mirror("d/")).leased == 1
    assert await ttls(etcd) == {"held": 10 * TTL, "other": 0}


@pytest.mark.parametrize("starts_later", [False, True])
async def test_the_end_of_a_chain_reports_that_its_leases_are_unknown(etcd, logged, starts_later):
    await etcd.put("a/lock", "v", ttl=TTL)
    if not starts_later:
        await copy(etcd, etcd, prefix="a/", dest_prefix="s/")
    async with mirror(etcd, etcd) as running:
        if starts_later:
            await copy(etcd, etcd, prefix="a/", dest_prefix="s/")
            await asyncio.sleep(3)
        await running.sync()
    stopped = await etcd.stop_mirror("d/")
    assert (stopped.leased, stopped.chained) == (None, True)
    (warning,) = warnings(logged)
    assert "the source is itself a mirror" in warning["reason"]


async def test_a_chain_ends_when_its_first_mirror_is_stopped(etcd, logged):
    await etcd.put("a/lock", "v", ttl=TTL)
    await copy(etcd, etcd, prefix="a/", dest_prefix="s/")
    async with mirror(etcd, etcd) as running:
        await running.sync()
        await etcd.stop_mirror("s/")
        await asyncio.sleep(3)
    assert (await etcd.stop_mirror("d/")).leased == 1
    assert await ttls(etcd) == {"lock": TTL}
    assert not warnings(logged)


async def test_a_running_mirror_overwrites_another_clients_write(etcd):
    """The manual says so, and recommends permissions to prevent such writes."""
    async with mirror(etcd, etcd) as running:
        await running.sync()
        await etcd.put("d/a", "foreign")
        await etcd.put("s/a", "v")
        await running.sync()
    assert (await etcd.get("d/a")).text == "v"
