"""health_aware: writes go to the leader."""

from itertools import pairwise

import pytest

from etcd_pinwheel.balancers import Disconnected, LeaderFound, LoadChanged
from tests.support.balancers.routing import LOCAL_READ, MEMBERS, READ, WRITE, A, B, C, Routing


def warm(**arguments):
    client = Routing(**arguments)
    client.load(WRITE)
    return client


def writers(client):
    """Return the members that get the writes once the client has had a second to adapt."""
    client.load(WRITE)
    return set(client.load(WRITE, 2))


def test_writes_go_to_the_leader_and_reads_to_all_members():
    client = warm()
    assert set(client.load(WRITE, 12)) == {A}
    assert set(client.load(READ)) == set(client.load(LOCAL_READ)) == set(MEMBERS)
    assert [url for url, e in client.balancer.standings(client.now).items() if e.leader] == [A]
    assert len(client.lookups) == 1


def test_writes_leave_the_zone_for_the_leader():
    assert writers(Routing(zones={B: "here"}, zone="here")) == {A}


def test_leader_awareness_can_be_turned_off():
    client = Routing(leader_aware=False)
    assert writers(client) == set(MEMBERS)
    assert not client.lookups


def test_followers_take_the_writes_while_the_leader_is_avoided():
    assert set(warm().load(WRITE, tried=[A])) == {B, C}


# Lookups


@pytest.mark.parametrize(
    ("endpoints", "info", "seconds"),
    [(MEMBERS, READ, 0.001), ([A], WRITE, 0.001), (MEMBERS, WRITE, 0.6)],
    ids=["only reads", "one endpoint", "slow writes"],
)
def test_the_leader_is_not_looked_up_in_vain(endpoints, info, seconds):
    client = Routing(endpoints, round_trips=dict.fromkeys(MEMBERS, seconds))
    client.load(info, 3)
    assert not client.lookups


@pytest.mark.parametrize("change", ["term", "id"])
def test_writes_follow_the_leader_of_a_new_term_or_cluster(change):
    client = warm()
    client.cluster.leader = C
    setattr(client.cluster, change, 9)
    assert writers(client) == {C}


def test_the_leader_is_looked_up_again_after_a_restore_that_repeats_its_term():
    client = warm()
    client.report(Disconnected(A))
    client.cluster.leader = B
    client.connect(A)
    assert writers(client) == {B}


def test_losing_a_follower_causes_no_lookup():
    client = warm()
    client.report(Disconnected(B))
    assert writers(client) == {A}
    assert len(client.lookups) == 1


def test_a_late_result_from_an_earlier_term_is_ignored():
    client = warm()
    client.report(LeaderFound(leader_id=2, raft_term=client.cluster.term - 1))
    assert writers(client) == {A}


def test_a_failed_lookup_is_repeated_after_a_delay():
    client = Routing()
    client.cluster.leader = None
    client.load(WRITE, 12)
    assert min(later - earlier for earlier, later in pairwise(client.lookups)) > 1
    client.cluster.leader = B
    client.load(WRITE, 6)
    assert writers(client) == {B}


def test_a_denied_lookup_is_not_repeated():
    client = Routing()
    client.cluster.allows_status = False
    assert set(client.load(WRITE, 12)) == set(MEMBERS)
    assert len(client.lookups) == 1


# Overload


@pytest.mark.parametrize("zone", [None, "here"], ids=["no zones", "leader in another zone"])
def test_one_slow_write_does_not_divert_writes_from_the_leader(zone):
    client = warm(zones={B: "here"}, zone=zone)
    client.cluster.extra[A, WRITE.kind] = 0.6
    client.start(WRITE)
    client.cluster.extra.clear()
    assert writers(client) == {A}


@pytest.mark.parametrize(("idle_seconds", "expected"), [(5, {A, B, C}), (11, {A})])
def test_quiet_clients_relieve_a_slow_leader_for_a_while(idle_seconds, expected):
    client = warm()
    client.run(3)
    client.cluster.extra[A, WRITE.kind] = 0.6
    client.start(WRITE)
    client.run(idle_seconds)
    assert {client.start(WRITE) for _ in range(30)} == expected


@pytest.mark.parametrize(("seconds", "expected"), [(0.001, {A}), (0.5, {A, B, C})])
def test_the_cluster_counts_as_slow_only_while_responses_show_it(seconds, expected):
    client = warm()
    client.report(LoadChanged(is_slow=True))
    client.cluster.round_trips.update(dict.fromkeys((A, B, C), seconds))
    client.load(READ, 15, every=5)
    assert {client.start(WRITE) for _ in range(30)} == expected


def test_writes_do_not_concentrate_on_the_leader_of_a_slow_cluster():
    client = warm()
    client.report(LoadChanged(is_slow=True))
    assert client.load(WRITE, 4)[A] < 50
    client.report(LoadChanged(is_slow=False))
    assert writers(client) == {A}
