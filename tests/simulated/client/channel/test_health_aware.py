"""The routing of the default policy under faults."""

import asyncio

import pytest

from etcd_pinwheel import CallError, NoLeader, NotSent, StaleRead, TimedOut
from etcd_pinwheel.client.channel.checks import Checks
from etcd_pinwheel.client.error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from etcd_pinwheel.client.liveness.budget import Budget
from etcd_pinwheel.client.liveness.monitor import Monitor
from tests.support.faults.kinds import KILL, PARTITION, SILENT_FAULTS
from tests.support.faults.simulated import (
    PROMPT,
    RECONNECT,
    Load,
    followers,
    inject,
    raises_after,
    recover,
    simulated,
    streaming,
    until,
    view_of,
    warm,
)

pytestmark = simulated


def zones(cluster):
    """Return endpoints that put each member in a zone with the member's name."""
    return [{"url": each.endpoint, "zone": each.name} for each in cluster]


async def reads_served(client, member, count, **options):
    """Read several times, and return how many of the reads went to a member."""
    before = view_of(client, member).calls
    for _ in range(count):
        assert (await client.get("k", **options)).text == "v"
    return view_of(client, member).calls - before


@pytest.mark.sampled(cases=2)
@pytest.mark.parametrize("fault", [KILL, *SILENT_FAULTS], ids=str)
async def test_a_faulted_follower_is_ejected_and_readmitted_under_load(cluster, etcd, fault):
    member = followers(cluster)[0]
    async with Load(await warm(etcd)) as load:
        await inject(cluster, member, fault)
        await until(lambda: not view_of(etcd, member).status.eligible, 4)
        ejected_at = load.started
        await load.progress(40)
        await recover(cluster)
        await until(lambda: view_of(etcd, member).status.eligible, RECONNECT)
        await load.progress()
    assert [number for number in load.errors if number >= ejected_at] == []


async def test_sequential_reads_survive_a_paused_follower(cluster, etcd):
    member = followers(cluster)[0]
    await warm(etcd)
    member.pause()
    assert await reads_served(etcd, member, 12) <= 2
    member.resume()
    await until(lambda: reads_served(etcd, member, 1), 5)
    assert view_of(etcd, member).status.eligible


async def test_a_restarted_member_regains_its_share_of_reads(cluster, etcd):
    member = followers(cluster)[0]
    await warm(etcd)
    member.kill()
    assert await reads_served(etcd, member, 20) <= 1
    await member.start()
    await asyncio.sleep(RECONNECT + 1)
    assert 30 <= await reads_served(etcd, member, 150) <= 75


@simulated(size=1)
async def test_a_learner_serves_only_serializable_reads_until_it_is_promoted(cluster, connect):
    learner = await cluster.add_learner()
    client = await warm(connect())
    async with Load(client) as load:
        await until(lambda: view_of(client, learner).status.reason == "a learner", 2)
        calls = view_of(client, learner).calls
        await load.progress(30)
        assert view_of(client, learner).calls == calls
    assert load.errors == {}
    assert await reads_served(client, learner, 60, serializable=True) > 0
    await cluster.promote(learner)
    await until(lambda: reads_served(client, learner, 1), 5)
    assert view_of(client, learner).status.eligible


async def test_a_write_after_the_leader_is_killed_waits_for_the_election(cluster, etcd):
    await warm(etcd)
    leader = cluster.leader()
    leader.kill()
    await until(lambda: not view_of(etcd, leader).status.connected, PROMPT)
    await etcd.put("k", "v", timeout=30)
    assert (await etcd.get("k")).version == 2


async def test_a_lost_leader_holds_writes_although_a_stall_has_spent_the_budget(
    cluster, etcd, monkeypatch
):
    monkeypatch.setattr(Budget, "allows", lambda *_: False)
    await warm(etcd)
    cluster.leader().kill()
    await asyncio.sleep(PROMPT)
    await etcd.put("k", "v")
    assert etcd.held_writes.total == 1


async def test_a_write_whose_connection_comes_too_late_was_not_held(cluster, connect):
    member = cluster.leader()
    client = connect(member.endpoint)
    member.pause()
    write = asyncio.create_task(client.put("k", "v", timeout=0.2))
    await asyncio.sleep(0.2 - MIN_ATTEMPT_SECONDS / 2)
    member.resume()
    with pytest.raises(NotSent, match="no endpoint"):
        await write
    assert client.held_writes.total == 0


async def test_writes_are_held_while_the_only_endpoint_has_no_quorum(cluster, connect):
    member = followers(cluster)[0]
    client = await warm(connect(member.endpoint))
    cluster.isolate(member)
    with raises_after(1, TimedOut):
        await client.put("lost", "v", timeout=1)
    with raises_after(0.2, NotSent, match="the write was held"):
        await client.put("held", "v", timeout=0.2)
    await recover(cluster)
    await client.put("k", "v")
    assert await client.get("held") is None
    assert client.held_writes.current == 0 < client.held_writes.total


@pytest.mark.sampled(cases=2)
@pytest.mark.parametrize("is_behind_one_address", [False, True])
@pytest.mark.parametrize("fault", ["pause", "kill"])
async def test_a_write_is_held_only_while_a_check_is_in_flight(
    cluster, connect, monkeypatch, fault, is_behind_one_address
):
    def record(checks, check, subchannel, then, *rest):
        in_flight.add(check)
        start(checks, check, subchannel, lambda r: (in_flight.discard(check), then(r)), *rest)

    in_flight, start, held = set(), Checks.start, 0
    monkeypatch.setattr(Checks, "start", record)
    client = await warm(
        connect(cluster.load_balancer().endpoint if is_behind_one_address else None)
    )
    await asyncio.sleep(3)
    for member in (cluster.leader(), followers(cluster)[0]):
        getattr(member, fault)()
    writes = []
    for _ in range(100):
        writes.append(asyncio.create_task(client.put("k", "v", timeout=1)))
        await asyncio.sleep(0.3)
        held += client.held_writes.current
        assert in_flight or not client.held_writes.current
    await asyncio.gather(*writes, return_exceptions=True)
    assert held


async def test_writes_do_not_poll_a_cluster_without_a_quorum(cluster, etcd):
    await warm(etcd)
    for member in followers(cluster):
        member.kill()
    before = cluster.received()
    for _ in range(8):
        with pytest.raises(CallError):
            await etcd.put("k", "v")
    assert (cluster.received() - before).rpcs.total() < 20


async def test_a_rejected_write_starts_a_check_although_a_stall_has_spent_the_budget(
    cluster, etcd, monkeypatch
):
    monkeypatch.setattr(Budget, "allows", lambda *_: False)
    await warm(etcd)
    for member in followers(cluster):
        cluster.isolate(member)
    await asyncio.sleep(3)  # the leader steps down, and every connection stays open
    before = cluster.received()
    with pytest.raises(NoLeader):
        await etcd.put("k", "v")
    assert (cluster.received() - before).rpcs.total() < 10


@pytest.mark.parametrize("is_idle", [False, True], ids=["writing", "idle"])
async def test_the_last_member_is_shown_as_unusable_until_it_has_a_quorum(cluster, etcd, is_idle):
    await warm(etcd)
    last, *others = cluster
    for member in others:
        member.kill()
    if not is_idle:
        with pytest.raises(CallError):
            await etcd.put("k", "v")
    await asyncio.sleep(60 if is_idle else 10)
    assert "no linearizable read" in view_of(etcd, last).last_error
    await recover(cluster)
    await asyncio.sleep(10)
    assert not view_of(etcd, last).last_error


async def test_an_idle_client_repeats_a_check_that_failed_at_once(cluster, connect, monkeypatch):
    def view_of_proxy():
        (view,) = client.endpoints.values()
        return view

    proxy = cluster.grpc_balancer()
    client = await warm(connect(proxy.endpoint))
    checks, checked = [], Monitor.checked
    monkeypatch.setattr(Monitor, "checked", lambda *args: (checks.append(args), checked(*args)))
    proxy.error_status = 503
    await asyncio.sleep(70)
    assert "503" in view_of_proxy().last_error
    proxy.error_status = None
    await asyncio.sleep(48)
    assert not view_of_proxy().last_error
    assert len(checks) <= 3  # no more than on a healthy cluster


async def test_held_writes_soon_have_a_visible_cause(cluster, etcd):
    await warm(etcd)
    for member in cluster:
        member.pause()
    for _ in range(3):
        with pytest.raises(CallError):
            await etcd.put("k", "v", timeout=2)
    assert any("no linearizable read" in each.last_error for each in etcd.endpoints.values())
    for member in cluster:
        member.resume()
    await asyncio.sleep(10)
    assert not any(each.last_error for each in etcd.endpoints.values())


async def test_an_ejected_member_shows_the_result_of_its_latest_check(cluster, etcd):
    member = followers(cluster)[0]
    async with Load(await warm(etcd)):
        await inject(cluster, member, PARTITION)
        await asyncio.sleep(30)
        assert "no linearizable read" in view_of(etcd, member).last_error


async def test_a_write_is_not_held_for_the_budget(cluster, connect, monkeypatch):
    monkeypatch.setattr(Budget, "allows", lambda *_: False)
    member = followers(cluster)[0]
    client = await warm(connect(member.endpoint))
    member.pause()
    for _ in range(2):
        with raises_after(1, TimedOut):
            await client.put("k", "v", timeout=1)
    assert client.held_writes.total == 0


async def test_serializable_reads_do_not_go_backward_on_a_partitioned_member(cluster, connect):
    near = followers(cluster)[0]
    client = await warm(connect(zones(cluster), zone=near.name))
    cluster.isolate(near)
    for number in range(5):
        await client.put("n", str(number), retry="at_least_once")
        assert (await client.get("n", serializable=True)).text == str(number)


async def test_a_strict_read_fails_on_a_member_that_lacks_a_watched_revision(cluster, connect):
    behind, current = followers(cluster)
    client = connect(current.endpoint, balancer_options={"monotonic_reads": "strict"})
    cluster.isolate(behind)
    async with client.watch("k") as watch:
        await connect(current.endpoint).put("k", "new")
        await watch.next_event(PROMPT)
    client.set_endpoints(behind.endpoint)
    with pytest.raises(StaleRead):
        await client.get("k", serializable=True)
    await recover(cluster)
    assert (await client.get("k", serializable=True)).text == "new"


async def test_an_idle_watch_leaves_a_paused_member_without_pings_or_probes(cluster, connect):
    near = followers(cluster)[0]
    settings = {"keepalive_time": None, "balancer_options": {"probe_interval": 3600}}
    client = await warm(connect(zones(cluster), zone=near.name, **settings))
    async with client.watch("w") as watch:
        assert streaming(cluster, client) == [near]
        near.pause()
        await connect(cluster.leader().endpoint).put("w", "v")
        assert (await watch.next_event(4)).value == b"v"
