"""health_aware: the choice of members by zone, latency and lateness."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from etcd_pinwheel.balancers import (
    CheckQuorum,
    Connected,
    Disconnected,
    DoneInfo,
    Failure,
    Health,
    HealthAwareOptions,
    Identity,
    Probe,
    Probed,
)
from tests.support.balancers.routing import (
    LOCAL_READ,
    READ,
    STREAM,
    WRITE,
    A,
    B,
    C,
    Routing,
    spread,
)

ZONES = {A: "east", B: "west", C: "west"}


def far_apart(**options):
    client = Routing(round_trips={A: 0.03, B: 0.0005, C: 0.0025}, **options)
    client.cluster.extra.update({(B, WRITE.kind): 0.03, (C, WRITE.kind): 0.03})
    client.load(LOCAL_READ, READ, seconds=40)
    return client


def test_reads_go_to_the_nearest_member_although_another_leads():
    client = far_apart()
    requests = client.load(WRITE, READ, LOCAL_READ, seconds=30)
    assert set(spread(requests, LOCAL_READ)) == set(spread(requests, READ)) == {B}
    assert spread(requests, WRITE)[A] > 740


def test_each_kind_of_request_has_its_own_latency():
    client = far_apart()
    client.cluster.extra[B, READ.kind] = 0.02
    client.load(READ, LOCAL_READ, seconds=5)
    requests = client.load(READ, LOCAL_READ, seconds=10)
    assert set(spread(requests, LOCAL_READ)) == {B}
    assert spread(requests, READ)[C] > 235


def test_a_member_that_is_slower_and_farther_gets_fewer_trials():
    client = Routing(round_trips={A: 0.001, B: 0.003, C: 0.03})
    client.cluster.extra.update({(each, READ.kind): 0.01 for each in (A, B, C)})
    client.cluster.extra[B, READ.kind] = 0.02
    client.load(READ, seconds=10)
    assert 3 <= spread(client.load(READ, seconds=32))[B] <= 4


def test_a_wider_window_includes_more_members():
    assert set(spread(far_apart(latency_window=0.015).load(READ, seconds=4))) == {B, C}


def test_one_slow_response_does_not_send_reads_far_away():
    client = far_apart()
    client.cluster.extra[B, LOCAL_READ.kind] = 0.025
    client.load(LOCAL_READ, seconds=0.04)
    client.cluster.extra.clear()
    assert set(spread(client.load(LOCAL_READ))) == {B}


def test_a_client_that_calls_rarely_stays_near():
    assert set(spread(far_apart().load(READ, seconds=300, every=10))) == {B}


def test_a_late_member_gets_no_further_requests():
    client = far_apart()
    client.cluster.silent.add(B)
    assert spread(client.load(LOCAL_READ))[B] == 1


@pytest.mark.parametrize("kind", [READ, LOCAL_READ, STREAM])
def test_requests_stay_in_the_zone_even_if_another_is_faster(kind):
    client = Routing(zones=ZONES, zone="east")
    client.cluster.round_trips[A] = 0.01
    assert set(spread(client.load(kind, seconds=5))) == {A}
    client.report(Disconnected(A))
    assert set(spread(client.load(kind, seconds=5))) == {B, C}
    client.report(Connected(A))
    assert set(spread(client.load(kind))) == {A}


@pytest.mark.parametrize("zone", [None, "north"])
def test_without_a_member_in_the_zone_latency_decides(zone):
    assert set(spread(Routing(zones=ZONES, zone=zone).load(READ, seconds=4))) == {A, B, C}


def test_writes_leave_the_zone_for_the_leader():
    client = Routing(zones=ZONES, zone="west")
    client.load(WRITE)
    assert set(spread(client.load(WRITE))) == {A}


def test_a_learner_gets_only_serializable_reads_from_the_start():
    client = Routing()
    client.report(Disconnected(C))
    client.report(Connected(C, Identity(1, 3, is_learner=True)))
    assert C not in spread(client.load(WRITE, READ, STREAM, seconds=0.12, every=0.002))
    assert client.balancer.pick_for(LOCAL_READ, client.now, [A, B]) == C


def test_a_member_without_a_leader_serves_serializable_reads_only_as_a_last_resort():
    client = Routing()
    client.report(Probed(A, Health(serving=True, has_leader=False)))
    assert A not in spread(client.load(LOCAL_READ, seconds=0.1, every=0.002))
    client.report(Disconnected(B))
    client.report(Disconnected(C))
    assert client.start(LOCAL_READ).endpoint == A


def test_an_extra_attempt_never_goes_to_an_endpoint_that_was_tried():
    client, hedge = Routing(), replace(READ, is_extra=True)
    assert client.balancer.pick_for(hedge, client.now, [A, B]) == C
    assert client.balancer.pick_for(hedge, client.now, [A, B, C]) is None


def test_a_member_that_loses_to_a_hedge_is_checked_and_avoided():
    client = Routing()
    client.load(READ)
    assert client.balancer.pick_for(READ, client.now, [B, C]) == A
    outcome = DoneInfo(READ, Failure.CANCELLED, 0.012, lost_to_hedge=True)
    assert client.balancer.done_for(A, outcome, client.now) == [CheckQuorum(A, 20.0, True)]
    assert A not in spread(client.load(READ))


def read_at(client, endpoint, revision, wanted):
    request = replace(LOCAL_READ, min_revision=wanted)
    assert (
        client.balancer.pick_for(request, client.now, [e for e in (A, B, C) if e != endpoint])
        == endpoint
    )
    client.loop.now += 0.1
    outcome = DoneInfo(request, None, 0.001, SimpleNamespace(revision=revision, member_id=0))
    return client.balancer.done_for(endpoint, outcome, client.now)


@pytest.mark.parametrize("advances", [True, False])
def test_a_member_is_checked_only_if_its_revision_stays_behind(advances):
    client = Routing()
    for wanted in range(10, 14):
        actions = read_at(client, B, wanted - 1 if advances else 9, wanted)
    assert (CheckQuorum(B, 20.0) in actions) is not advances
    assert client.balancer.standings(client.now)[B].eligible


@pytest.mark.parametrize(
    ("option", "value", "message"),
    [
        ("hedge_ratio", 1.5, "hedge_ratio must be at most 1; got 1.5"),
        ("stream_check_interval", -1, "stream_check_interval must be zero or positive"),
        ("latency_window", 0, "latency_window must be positive"),
        ("leader_aware", "no", "leader_aware must be true or false; got 'no'"),
        ("monotonic_reads", True, "must be one of 'off', 'best_effort', 'strict'; got True"),
    ],
)
def test_invalid_routing_options_are_named(option, value, message):
    with pytest.raises(ValueError, match=message):
        HealthAwareOptions.of({option: value})


def test_one_slow_handshake_keeps_the_first_calls_off_a_member_but_not_streams():
    client = Routing(round_trips={C: 0.5})
    assert C not in spread([client.start(READ) for _ in range(30)])
    client = Routing(round_trips={C: 0.5})
    assert C in spread([client.start(STREAM) for _ in range(30)])


def test_a_quiet_client_rarely_probes_a_member_that_passes_too_late():
    client = Routing(zones={A: "here"}, zone="here")
    client.load(WRITE, READ)
    client.cluster.round_trips[A] = 1.5
    client.load(WRITE, READ, seconds=10)
    before = len(client.times_of(Probe))
    client.load(READ, seconds=100, every=2)
    assert len(client.times_of(Probe)) - before <= 20


def test_a_member_stays_out_while_its_probes_are_much_slower_than_calls_to_the_others():
    client = Routing(zones={A: "here"}, zone="here")
    client.load(WRITE, READ)
    client.cluster.round_trips[A] = 3.4
    client.load(WRITE, READ, seconds=3)
    assert A not in spread(client.load(WRITE, READ, seconds=20))
    client.cluster.round_trips[A] = 0.001
    client.load(READ, seconds=5)
    assert set(spread(client.load(READ))) == {A}
