"""health_aware: estimates, and the decisions that must not outlive them."""

import pytest
from etcd_pinwheel.balancers.timing import Estimate

from etcd_pinwheel.balancers import (
    Connected,
    Disconnected,
    Health,
    PickInfo,
    Probed,
    StreamsChanged,
)
from tests.support.balancers.routing import READ, WRITE, A, B, C, Routing, spread


@pytest.mark.parametrize("add", [Estimate.set, Estimate.average, Estimate.sustain, Estimate.lower])
def test_an_estimate_expires_and_the_next_sample_replaces_it(add):
    estimate = Estimate(10)
    add(estimate, 1.0, now=0)
    assert (estimate.get(9.9), estimate.get(10), estimate.get(10, 7.0)) == (1.0, 0.0, 7.0)
    add(estimate, 3.0, now=10)
    assert estimate.get(10) == 3.0


@pytest.mark.parametrize(
    ("add", "samples", "expected"),
    [
        (Estimate.average, [1, 50, 0.1], [1, 1.1, 0.8]),
        (Estimate.sustain, [1, 5, 6, 2], [1, 1, 5, 2]),
        (Estimate.lower, [2, 1, 3, 9, 9], [2, 1, 1, 1, 3]),
    ],
)
def test_one_slow_sample_has_little_effect(add, samples, expected):
    estimate, values = Estimate(6), []
    for now, sample in enumerate(samples):
        add(estimate, sample, now)
        values.append(estimate.get(now))
    assert values == pytest.approx(expected)


def slow_request(client, info, seconds):
    client.cluster.extra.update({(each, info.kind): seconds for each in (A, B, C)})
    client.start(info)
    client.cluster.extra.clear()
    client.run(seconds + 0.01)


@pytest.mark.parametrize("info", [PickInfo(READ.kind), READ, WRITE], ids=["range", "get", "put"])
def test_one_slow_request_does_not_delay_a_later_stream_failover(info):
    client = Routing(stream_check_interval=1.0)
    client.report(StreamsChanged(B, 1))
    slow_request(client, info, 3.0)
    client.cluster.silent.add(B)
    client.run(1.7)
    assert client.drained == [B]


@pytest.mark.parametrize("seconds", [1.0, 4.0])
def test_one_slow_write_does_not_divert_writes_from_the_leader(seconds):
    client = Routing(zones={B: "here"}, zone="here")
    client.load(WRITE)
    slow_request(client, WRITE, seconds)
    assert set(spread(client.load(WRITE))) == {A}


def test_diverted_writes_return_to_a_leader_in_another_zone():
    client = Routing(zones={B: "here"}, zone="here")
    client.load(WRITE)
    for _ in range(2):
        slow_request(client, WRITE, 1.0)
    assert client.start(WRITE).endpoint == B
    client.load(WRITE, seconds=5)
    assert set(spread(client.load(WRITE))) == {A}


@pytest.mark.parametrize("reconnects", [True, False], ids=["direct", "proxy"])
def test_no_member_lags_after_a_restore(reconnects):
    client = Routing()
    for member in (A, B, C):
        client.report(Probed(member, Health(serving=True, applied_index=5000)))
    client.run(10)
    for member in (B, C, A):
        if reconnects:
            client.report(Disconnected(member))
            client.report(Connected(member))
        client.report(Probed(member, Health(serving=True, applied_index=7)))
    assert not any(each.ejections for each in client.balancer.standings(client.now).values())
