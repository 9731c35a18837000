"""The faults of a simulated cluster, as clients see them."""

import asyncio
from datetime import timedelta

import pytest

from etcd_pinwheel import AsyncClient, Compacted, EtcdError, TimedOut
from etcd_pinwheel.testing import LocalMemberError
from tests.support.effort import scaled

pytestmark = pytest.mark.etcd_simulation(seeds=scaled(1, 10))


def now():
    return asyncio.get_running_loop().time()


async def read(endpoint, **options):
    async with AsyncClient(endpoint) as etcd:
        return await etcd.range("key", **options)


async def members_behind(endpoint):
    return {(await read(endpoint)).header.member_id for _ in range(30)}


async def test_acknowledged_writes_survive_killing_every_member(etcd_cluster, etcd_async_client):
    await etcd_async_client.put("key", "value")
    for member in etcd_cluster:
        member.kill()
    assert (etcd_cluster.leader(), etcd_cluster[0].is_alive) == (None, False)
    await etcd_cluster.start()
    assert (await etcd_async_client.get("key")).text == "value"


async def test_a_member_can_be_killed_at_any_point_of_its_start(etcd_cluster, etcd_async_client):
    await etcd_async_client.put("key", "value")
    for seconds in (0, 0.0001, 0.001, 0.002, 0.005, 0.05):
        etcd_cluster[0].kill()
        etcd_cluster[0].launch()
        await asyncio.sleep(seconds)
    await etcd_cluster[0].wait_until_ready()
    assert (await read(etcd_cluster[0].endpoint))[0].text == "value"


async def test_a_graceful_stop_needs_no_election_timeout_but_a_kill_does(etcd_cluster):
    first, began = await etcd_cluster.wait_for_leader(), now()
    assert await first.stop() == 0
    second = await etcd_cluster.wait_for_leader()
    assert now() - began < 0.5
    await first.restart()
    second.kill()
    with pytest.raises(LocalMemberError, match="no leader"):
        await etcd_cluster.wait_for_leader(0.5)


async def test_a_paused_member_responds_when_it_resumes(etcd_cluster):
    etcd_cluster[0].pause()
    reading = asyncio.create_task(read(etcd_cluster[0].endpoint, timeout=30))
    await asyncio.sleep(3)
    assert not reading.done()
    etcd_cluster[0].resume()
    assert (await reading).header.member_id == etcd_cluster[0].id


async def test_a_member_that_cannot_stop_or_start_in_time_is_killed(etcd_cluster):
    etcd_cluster[0].pause()
    with pytest.raises(LocalMemberError, match="did not stop"):
        await etcd_cluster[0].stop(1)
    etcd_cluster.isolate(etcd_cluster[0])
    with pytest.raises(LocalMemberError, match="not ready"):
        await etcd_cluster[0].start()
    assert not etcd_cluster[0].is_alive


async def test_an_isolated_leader_serves_only_stale_reads_until_healed(etcd_cluster):
    old = await etcd_cluster.wait_for_leader()
    etcd_cluster.isolate(old)
    async with AsyncClient(
        (await etcd_cluster.wait_for_leader(other_than=old)).endpoint
    ) as majority:
        await majority.put("key", "value")
    assert not (await read(old.endpoint, serializable=True)).kvs
    with pytest.raises(EtcdError):
        await read(old.endpoint)
    etcd_cluster.heal()
    assert (await read(old.endpoint, timeout=20))[0].text == "value"


async def test_slow_disks_delay_writes_until_they_recover(etcd_cluster, etcd_async_client):
    await etcd_async_client.put("key")
    await asyncio.sleep(1)
    for member in etcd_cluster:
        member.slow_disk(0.6)
    began = now()
    await etcd_async_client.put("key")
    assert now() - began == pytest.approx(0.6, abs=0.01)
    for member in etcd_cluster:
        member.slow_disk(1000)
    with pytest.raises(TimedOut):
        await etcd_async_client.put("key", "stalled")
    for member in etcd_cluster:
        member.slow_disk(0)
    await asyncio.sleep(0.01)
    assert (await read(etcd_cluster[0].endpoint))[0].text == "stalled"


async def test_leadership_moves_to_voters_but_not_to_a_learner(etcd_cluster, etcd_async_client):
    learner = await etcd_cluster.add_learner()
    with pytest.raises(LocalMemberError, match="bad leader transferee"):
        await etcd_cluster.move_leader(learner)
    await etcd_cluster.promote(learner)
    for member in etcd_cluster:
        await etcd_cluster.move_leader(member)
        assert (await etcd_async_client.maintenance.status()).leader == member.id


@pytest.mark.etcd_simulation("--snapshot-count=5", "--snapshot-catchup-entries=1")
async def test_membership_changes_need_no_password(etcd_cluster, etcd_async_client):
    for number in range(20):
        await etcd_async_client.put("key", str(number))
    await etcd_async_client.auth.add_user("root", "secret")
    await etcd_async_client.auth.grant_role("root", "root")
    await etcd_async_client.auth.enable()
    added, removed = await etcd_cluster.add_member(), etcd_cluster[0]
    await etcd_cluster.remove(removed)
    assert not removed.is_alive
    async with AsyncClient(added.endpoint, username="root", password="secret") as root:
        assert (await root.get("key")).text == "19"
        assert sorted(each.name for each in await root.members.list()) == ["m2", "m3", "m4"]


@pytest.mark.etcd_simulation(size=1)
async def test_a_second_voter_starts_if_its_late_addition_costs_the_quorum(etcd_cluster):
    (first,) = etcd_cluster
    first.slow_disk(1000)
    asyncio.get_running_loop().call_later(9, first.slow_disk, 0)
    added = await etcd_cluster.add_member()
    async with AsyncClient(added.endpoint) as etcd:
        assert sorted(each.name for each in await etcd.members.list()) == ["m1", "m2"]


async def test_membership_changes_succeed_if_an_attempt_is_applied_after_its_timeout(etcd_cluster):
    async def with_stalled_disks(change):
        await asyncio.sleep(6)
        for member in etcd_cluster:
            member.slow_disk(1000)
            asyncio.get_running_loop().call_later(9, member.slow_disk, 0)
        return await change

    learner = await with_stalled_disks(etcd_cluster.add_learner())
    await with_stalled_disks(etcd_cluster.promote(learner))
    await with_stalled_disks(etcd_cluster.remove(learner))
    assert len(etcd_cluster) == 3


async def test_a_wiped_member_rejoins_only_as_a_replacement(etcd_cluster, etcd_async_client):
    written, member = await etcd_async_client.put("key", "value"), etcd_cluster[0]
    member.wipe()
    with pytest.raises(LocalMemberError, match="already been bootstrapped"):
        await member.start()
    member.wipe(standalone=True)
    await member.start()
    stray = await read(member.endpoint)
    assert not stray.kvs
    assert stray.header.cluster_id != written.header.cluster_id
    assert await etcd_cluster.wait_for_leader() is not member
    await etcd_cluster.replace(member)
    assert (await read(member.endpoint))[0].text == "value"


async def test_compaction_discards_history(etcd_cluster, etcd_async_client):
    old, new = [(await etcd_async_client.put("key")).revision for _ in range(2)]
    assert await etcd_cluster.compact() == new
    with pytest.raises(Compacted):
        await etcd_async_client.get("key", revision=old)
    with pytest.raises(LocalMemberError, match="future revision"):
        await etcd_cluster.compact(new + 1)


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(("size", "new_id", "bump"), [(3, False, 0), (3, True, 0), (1, False, 99)])
async def test_a_restore_rolls_the_data_back(etcd_cluster, etcd_async_client, size, new_id, bump):
    before = (await etcd_async_client.put("key", "old")).header
    snapshot = await etcd_cluster.snapshot()
    await etcd_async_client.put("key", "new")
    await etcd_cluster.restore(
        snapshot, etcd_cluster.members[:size], new_cluster_id=new_id, bump_revision=bump
    )
    after = await read(etcd_cluster.endpoints)
    assert (len(etcd_cluster), after[0].text) == (size, "old")
    assert after.header.revision == before.revision + bump
    assert (after.header.cluster_id == before.cluster_id) == (size == 3 and not new_id)


async def test_a_snapshot_from_a_client_can_be_restored(etcd_cluster, etcd_async_client, tmp_path):
    await etcd_async_client.put("key", "value")
    await etcd_async_client.maintenance.snapshot(tmp_path / "backup.db")
    with pytest.raises(LocalMemberError, match="missing"):
        await etcd_cluster.restore(tmp_path / "missing.db")
    await etcd_cluster.restore(tmp_path / "backup.db")
    assert (await read(etcd_cluster.endpoints))[0].text == "value"


@pytest.mark.parametrize("route", ["dns", "load balancer"])
async def test_one_address_reaches_every_running_member(etcd_cluster, route):
    endpoint = etcd_cluster.dns_name() if route == "dns" else etcd_cluster.load_balancer().endpoint
    await etcd_cluster[0].stop()
    assert await members_behind(endpoint) == {etcd_cluster[1].id, etcd_cluster[2].id}


async def test_a_load_balancer_forwards_the_next_connection_to_the_chosen_member(etcd_cluster):
    balancer = etcd_cluster.load_balancer()
    for member in reversed(etcd_cluster.members):
        balancer.forward_next_to(member)
        async with AsyncClient(balancer.endpoint, balancer="round_robin") as etcd:
            await etcd.put("key", "value")
        assert member.received(balancer).rpcs["Put"] == 1
    assert balancer.accepted_connections == 3


async def test_health_checks_keep_new_connections_off_an_isolated_member(etcd_cluster):
    balancer = etcd_cluster.load_balancer(health_check_seconds=1)
    etcd_cluster.isolate(etcd_cluster[0])
    await etcd_cluster.wait_for_leader(other_than=etcd_cluster[0])
    await asyncio.sleep(3)
    assert await members_behind(balancer.endpoint) == {etcd_cluster[1].id, etcd_cluster[2].id}
    balancer.kill()
    etcd_cluster.heal()
    await asyncio.sleep(5)
    assert await members_behind(balancer.endpoint) == {member.id for member in etcd_cluster}


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("fault", ["kill", "pause", "isolate"])
async def test_the_lock_of_a_failed_host_passes_on_after_its_ttl(
    etcd_cluster, etcd_async_client, fault
):
    host, acquired = etcd_cluster.add_host("worker"), asyncio.Event()

    async def hold():
        async with AsyncClient(etcd_cluster.endpoints) as own, own.lock("door", ttl=10):
            acquired.set()
            await asyncio.Event().wait()

    host.create_task(hold())
    await acquired.wait()
    {"kill": host.kill, "pause": host.pause, "isolate": lambda: etcd_cluster.isolate(host)}[fault]()
    began = now()
    async with etcd_async_client.lock("door"):
        assert 9.9 < now() - began < 10.6


async def test_a_client_connects_from_the_host_that_created_it(etcd_cluster):
    host = etcd_cluster.add_host("worker")
    async with host.call(AsyncClient, etcd_cluster.endpoints) as etcd:
        etcd_cluster.isolate(etcd_cluster.app)
        await etcd.put("key")
        assert host.resources()
    assert host.resources() == []


async def test_delayed_jobs_follow_the_virtual_wall_clock(etcd_cluster, etcd_async_client):
    queue, began = etcd_async_client.queue("jobs"), now()
    await queue.put("job", at=etcd_cluster.now() + timedelta(seconds=20))
    async with queue.take(ttl=10):
        assert now() - began == pytest.approx(20, abs=0.5)
