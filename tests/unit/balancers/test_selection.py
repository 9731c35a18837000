"""health_aware: the choice of members by zone, latency and load."""

from collections import Counter

import pytest

from etcd_pinwheel.balancers import Disconnected, DoneInfo, LoadChanged
from tests.support.balancers.routing import (
    LOCAL_READ,
    MEMBERS,
    RANGE,
    READ,
    STREAM,
    A,
    B,
    C,
    Routing,
)

ZONES = {A: "east", B: "west", C: "west"}


def far_apart(**options):
    client = Routing(round_trips={A: 0.03, B: 0.0005, C: 0.0025}, **options)
    client.load(READ)
    client.load(LOCAL_READ)
    return client


def share(counts, *members):
    return sum(counts[each] for each in members) / counts.total()


# Zones


@pytest.mark.parametrize("info", [READ, LOCAL_READ, RANGE, STREAM], ids=lambda e: e.kind.name)
def test_requests_stay_in_the_zone_even_if_another_is_faster(info):
    client = Routing(zones=ZONES, zone="east", round_trips={A: 0.01})
    assert set(client.load(info, 5)) == {A}
    client.report(Disconnected(A))
    assert A not in client.load(info, 5)
    client.connect(A)
    assert set(client.load(info)) == {A}


def test_requests_leave_the_zone_while_its_members_are_avoided():
    client = Routing(zones=ZONES, zone="east")
    assert set(client.load(READ, tried=[A])) == {B, C}


@pytest.mark.parametrize("zone", [None, "north"])
def test_without_a_member_in_the_zone_latency_decides(zone):
    assert set(Routing(zones=ZONES, zone=zone).load(READ, 4)) == set(MEMBERS)


# Latency


def test_members_with_similar_latency_share_evenly():
    counts = Routing(round_trips={A: 0.004, B: 0.005, C: 0.0045}).load(READ, 15, every=0.01)
    assert all(0.28 < share(counts, each) < 0.38 for each in MEMBERS)


@pytest.mark.parametrize("info", [READ, LOCAL_READ, RANGE], ids=["get", "serializable", "range"])
def test_reads_go_to_the_nearest_member(info):
    assert share(far_apart().load(info, 30), B) > 0.95


def test_each_kind_of_request_has_its_own_latency():
    client = far_apart()
    client.cluster.extra[B, READ.kind] = 0.02
    client.load(READ, 5)
    assert share(client.load(READ, 10), C) > 0.95
    assert share(client.load(LOCAL_READ, 10), B) > 0.95


def test_a_wider_window_includes_more_members():
    counts = far_apart(latency_window=0.015).load(READ, 10)
    assert min(share(counts, B), share(counts, C)) > 0.4


def test_one_slow_response_does_not_send_reads_far_away():
    client = far_apart()
    client.cluster.extra[B, LOCAL_READ.kind] = 0.025
    client.load(LOCAL_READ, 0.04)
    client.cluster.extra.clear()
    assert share(client.load(LOCAL_READ), B) > 0.95


def test_a_large_read_is_no_measurement():
    client = far_apart()
    assert client.pick(RANGE, [A, C]) == B
    client.run(3)
    client.balancer.done_for(B, DoneInfo(RANGE, None, 3.0), client.now)
    assert share(client.load(READ), B) > 0.9  # the others get a trial each


def test_all_members_share_the_requests_if_even_the_fastest_is_slow():
    client = Routing(round_trips={A: 0.3, B: 0.6, C: 0.9})
    client.load(READ, 10, every=1)
    counts = client.load(READ, 100, every=1)
    assert all(share(counts, each) > 0.2 for each in MEMBERS)


def test_a_new_connection_forgets_the_latency():
    client = far_apart()
    client.cluster.round_trips[A] = 0.0005
    client.connect(A)
    assert share(client.load(READ), A) > 0.2


def test_the_status_has_the_latency():
    client = Routing([A], round_trips={A: 0.02})
    assert client.balancer.standings(client.now)[A].latency_seconds is None
    client.load(READ)
    assert client.balancer.standings(client.now)[A].latency_seconds == pytest.approx(0.02)


# Trials


def test_a_member_that_has_become_fast_is_found():
    client = far_apart()
    client.cluster.round_trips[A] = 0.0005
    client.load(READ, 6)
    assert share(client.load(READ, 4), A) > 0.3


def test_an_idle_period_does_not_prolong_a_later_exclusion():
    client = Routing(round_trips=dict.fromkeys(MEMBERS, 0.02))
    client.load(READ, 3000, every=300)
    client.load(READ, 2)
    client.cluster.round_trips[A] = 0.034
    client.load(READ, 0.7)
    client.cluster.round_trips[A] = 0.02
    client.load(READ, 6)
    assert share(client.load(READ, 4), A) > 0.25


@pytest.mark.parametrize(("every", "max_share"), [(0.01, 0.01), (10, 0.05)], ids=["busy", "quiet"])
def test_trials_are_rare(every, max_share):
    assert 0 < share(far_apart().load(READ, 1000 * every, every=every), A, C) <= max_share


def test_a_quiet_client_stays_with_a_near_member_whose_latency_varies():
    client, counts = Routing(round_trips={A: 0.06, C: 0.06}), Counter()
    for number in range(600):
        client.cluster.round_trips[B] = (0.001, 0.003)[number % 2]
        counts += client.load(READ, 5, every=5)
    assert share(counts, A, C) < 0.05


# Load


def test_a_burst_is_spread_evenly():
    client = Routing()
    counts = Counter(client.pick(READ) for _ in range(300))
    assert all(97 <= counts[each] <= 103 for each in MEMBERS)


def test_the_busiest_member_gets_no_request():
    client = Routing()
    client.pick(READ, [B, C])
    assert set(client.load(READ, 0.6)) == {B, C}


def test_a_slow_cluster_suspends_the_preference_for_near_members():
    client = far_apart()
    client.report(LoadChanged(is_slow=True))
    counts = client.load(READ, 4)
    assert all(share(counts, each) > 0.2 for each in MEMBERS)
    client.report(LoadChanged(is_slow=False))
    assert share(client.load(READ, 4), B) > 0.95


def test_requests_stay_in_the_zone_on_a_slow_cluster():
    client = Routing(zones=ZONES, zone="west")
    client.report(LoadChanged(is_slow=True))
    assert set(client.load(READ)) == {B, C}


# Streams


def test_streams_stay_together_and_move_together():
    client = Routing()
    (first,) = client.load(STREAM)
    second = client.start(STREAM, [first])
    assert second != first
    assert set(client.load(STREAM)) == {second}


def test_streams_open_on_the_nearest_member():
    assert set(far_apart().load(STREAM)) == {B}
