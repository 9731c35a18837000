"""Failover, leader transfer and endpoint discovery on a three-process cluster."""

import itertools
import uuid

import pytest

from etcd_pinwheel import Refused
from tests.support.contract import DEADLINE, TRANSIENT, contents, one_api
from tests.support.effort import scaled
from tests.support.waiting import eventually

POLICIES = ["pinned_multi", "pinned_single", "round_robin", "health_aware"]
APIS = ["async", "sync"]
ALTERNATING = list(zip(POLICIES, APIS * 2, strict=True))


def members_by_id(etcd, cluster):
    return {etcd.maintenance.status(each.endpoint).header.member_id: each for each in cluster}


@pytest.mark.parametrize(
    ("policy", "api"), scaled(ALTERNATING, list(itertools.product(POLICIES, APIS)))
)
def test_failover(connect, cluster, policy):
    etcd = connect(cluster.endpoints, balancer=policy)
    members = members_by_id(etcd, cluster)
    prefix, numbers, acknowledged = f"{uuid.uuid4()}/", itertools.count(), {}

    def write():
        """Write a new key and return the ID of the member that acknowledged it."""
        key = f"{prefix}{next(numbers)}"
        # A write that was forwarded to a dead leader gets no response, so keep the timeout short.
        result = etcd.put(key, key, timeout=1)
        acknowledged[key] = key
        return result.header.member_id

    with etcd.watch(prefix, prefix=True) as watch:
        before = [eventually(write, ignoring=TRANSIENT) for _ in range(5)]
        members.pop(before[-1]).kill()
        after = [eventually(write, ignoring=TRANSIENT) for _ in range(5)]
        assert set(after) <= set(members)

        watched = []
        while not set(watched) >= set(acknowledged):
            watched.append(watch.next_event(DEADLINE).text)
        assert len(watched) == len(set(watched))

    for client in (etcd, *(connect([survivor.endpoint]) for survivor in members.values())):
        assert contents(client, prefix).items() >= acknowledged.items()


@one_api
def test_move_leader(connect, cluster):
    etcd = connect(cluster.endpoints)
    members = members_by_id(etcd, cluster)

    def leader_and_follower():
        leader = eventually(lambda: etcd.maintenance.status().leader)
        return leader, min(members.keys() - {leader})

    def moves():
        _, follower = leader_and_follower()
        # If another member wins the election, etcd does not respond until the call times out.
        etcd.maintenance.move_leader(follower, timeout=5)
        return etcd.maintenance.status(members[follower].endpoint).leader == follower

    def follower_rejects():
        leader, follower = leader_and_follower()
        try:
            etcd.maintenance.move_leader(leader, endpoint=members[follower].endpoint, timeout=5)
        except Refused:
            return True
        return False

    # Both checks are retried, because an unrelated election can interfere with either.
    eventually(moves, ignoring=(*TRANSIENT, Refused))
    eventually(follower_rejects, ignoring=TRANSIENT)


def test_sync_endpoints(connect, cluster):
    etcd = connect(cluster.endpoints[:1])
    assert len(etcd.sync_endpoints()) == 3
    assert set(etcd.endpoints) == {member.client_url for member in cluster}
