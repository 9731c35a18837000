"""The cluster ID check against wiped members and restored clusters."""

import asyncio

import pytest

from etcd_pinwheel import ConnectionLost, Endpoint, HistoryLost, LossReason, NotSent, WrongCluster
from tests.support.faults.simulated import PROMPT, RECONNECT, simulated, until, warm
from tests.support.secured.simulated import ROOT, enable_auth

pytestmark = simulated

TTL = 600


async def only_stray_reachable(cluster, *, resets):
    """Turn a follower into a separate cluster, and partition the test's host from the rest."""
    await cluster.move_leader(cluster[1])
    cluster[0].wipe(standalone=True)
    await cluster[0].start()
    for member in (cluster[1], cluster[2]):
        cluster._cut("cut", [(cluster.app, member), (member, cluster.app)], resets=resets)


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("login", [{}, ROOT], ids=["anonymous", "password"])
async def test_a_blank_stray_serves_nothing_while_the_others_are_silent(cluster, connect, login):
    if login:
        await enable_auth(cluster)
    await only_stray_reachable(cluster, resets=False)
    etcd = connect(**login, timeout=8)
    calls = etcd.put("k", "v"), etcd.get("k"), etcd.watch("k").open(), etcd.lock("l").open()
    errors = await asyncio.gather(*calls, return_exceptions=True)
    assert [type(each) for each in errors] == [WrongCluster] * 4
    cluster.heal()
    assert (await etcd.put("k", "v")).header.member_id in (cluster[1].id, cluster[2].id)


async def test_a_single_member_with_data_serves_once_the_others_time_out(cluster, connect):
    await only_stray_reachable(cluster, resets=False)
    await connect(cluster[0].endpoint).put("k", "v")
    etcd = connect()
    with pytest.raises(WrongCluster):
        await etcd.get("k", timeout=2)
    await etcd.put("k", "w")


async def test_a_real_member_serves_without_waiting_for_silent_ones(cluster, connect):
    for member in (cluster[1], cluster[2]):
        cluster.cut(cluster.app, member, two_way=True)
    # A client dials a random majority first, starting with its own zone
    endpoints = [Endpoint(cluster.endpoints[0], zone="a"), *cluster.endpoints[1:]]
    await connect(endpoints, zone="a").put("k", "v", timeout=1)
    await connect().put("k", "v", timeout=2)


async def test_a_majority_ends_what_a_stray_has_granted(cluster, connect):
    await enable_auth(cluster)
    real = cluster.add_host("real").call(lambda: connect(**ROOT))
    await real.put("real", "")
    await real.leases.grant(TTL, id=7)  # a renewal would not notice the change
    await only_stray_reachable(cluster, resets=True)
    await connect(cluster[0].endpoint).put("history", "")  # a blank stray would serve nothing
    etcd = connect(**ROOT, retry="exactly_once")
    await etcd.put("stray", "")
    lease, lock = await etcd.lease(TTL, id=7).open(), await etcd.lock("door", ttl=TTL).open()
    async with etcd.watch("real") as watch, etcd.mirror("real") as cache:
        cluster.heal()
        await asyncio.sleep(RECONNECT)
        assert lease.lost.reason is lock.lost.reason is LossReason.EXPIRED
        with pytest.raises(HistoryLost):
            await watch.next_event(RECONNECT)
        await until(lambda: len(cache), RECONNECT)
    await etcd.put("k", "v")
    assert (await real.get("k")).version == 1


@simulated(size=1)
async def test_a_lone_endpoint_that_becomes_a_stray_ends_the_claims(cluster, etcd):
    lock = await etcd.lock("door", ttl=TTL).open()
    cluster[0].wipe(standalone=True)
    await cluster[0].start()
    await until(lock.lost.is_set, RECONNECT)


@pytest.mark.parametrize("restored", [1, 2])
async def test_a_dead_connection_does_not_vouch_for_the_old_cluster(cluster, etcd, restored):
    await warm(etcd)
    snapshot = await cluster.snapshot()
    cluster.cut(cluster.app, cluster[2], two_way=True)
    await cluster.restore(snapshot, list(cluster)[:restored], new_cluster_id=True)
    if restored == 2:
        await asyncio.sleep(RECONNECT + 0.5)
        await etcd.put("k", "w", timeout=PROMPT)
    else:
        await asyncio.sleep(RECONNECT + 2)
        with pytest.raises(WrongCluster, match="no reachable endpoint belongs to cluster"):
            await etcd.get("k", timeout=1)


async def test_a_blocked_call_names_the_check_although_the_other_cluster_has_gone(cluster, etcd):
    await warm(etcd)
    await cluster.restore(await cluster.snapshot(), [cluster[0]], new_cluster_id=True)
    await asyncio.sleep(RECONNECT)
    blocked = asyncio.create_task(etcd.get("k"))
    await asyncio.sleep(1)
    cluster[0].kill()
    with pytest.raises(WrongCluster):
        await blocked
    with pytest.raises(NotSent, match="no endpoint could be reached"):
        await etcd.get("k")


@pytest.mark.parametrize("delays", [(0.2, 0.2, 0.2), (0, 0, 0.2)], ids=["all_far", "one_far"])
async def test_a_new_client_lets_the_third_endpoint_break_a_tie(cluster, connect, delays):
    await cluster.move_leader(cluster[1])
    cluster[0].wipe(standalone=True)
    await cluster[0].start()
    for member, seconds in zip(cluster, delays, strict=True):
        cluster.delay(cluster.app, member, seconds)
    for _ in range(6):  # each client postpones a random endpoint
        response = await connect().range("k", timeout=3)
        assert response.header.member_id in (cluster[1].id, cluster[2].id)


async def test_a_new_client_sends_nothing_to_the_far_member_that_broke_a_tie(cluster, connect):
    await cluster.move_leader(cluster[1])
    cluster[0].wipe(standalone=True)
    await cluster[0].start()
    cluster.delay(cluster.app, cluster[2], 0.3)
    for _ in range(8):
        assert (await connect().range("k")).header.member_id == cluster[1].id


@pytest.mark.parametrize("has_name", [False, True], ids=["addresses", "dns_name"])
async def test_the_check_adds_no_round_trip_to_the_first_call(cluster, connect, has_name):
    for member in cluster:
        cluster.delay(cluster.app, member, 0.2)
    etcd = connect(cluster.dns_name()) if has_name else connect()
    await etcd.get("k", timeout=3.5 * 0.4)  # TCP, HTTP/2 and the call


async def test_a_read_in_flight_names_the_check_and_a_write_keeps_its_unknown_outcome(
    cluster, etcd
):
    await warm(etcd)
    snapshot = await cluster.snapshot()
    for member in cluster:
        member.pause()
    calls = asyncio.gather(
        etcd.put("k", "v", retry="at_least_once"), etcd.get("k"), return_exceptions=True
    )
    await asyncio.sleep(PROMPT)
    await cluster.restore(snapshot, [cluster[0]], new_cluster_id=True)
    assert [type(error) for error in await calls] == [ConnectionLost, WrongCluster]
