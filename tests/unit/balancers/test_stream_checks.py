"""health_aware: streams leave a hung, partitioned or lagging member."""

from itertools import pairwise

import pytest

from etcd_pinwheel.balancers import CheckQuorum, Drain, StreamsChanged
from tests.support.balancers.routing import READ, STREAM, A, B, C, Routing


def watching(*hosts, endpoints=(A, B, C), **options):
    client = Routing(endpoints, **options)
    for host in hosts or (B,):
        client.report(StreamsChanged(host, 1))
    return client


def gaps(client):
    return [later - earlier for earlier, later in pairwise(client.times_of(CheckQuorum))]


@pytest.mark.parametrize("hosts", [(B,), (A, B, C)])
@pytest.mark.parametrize("interval", [1.0, 4.0])
def test_a_client_sends_at_most_one_check_per_interval(hosts, interval):
    client = watching(*hosts, stream_check_interval=interval)
    client.run(60)
    assert interval <= min(gaps(client)) <= max(gaps(client)) < 1.25 * interval
    assert {each.endpoint for _, each in client.actions if isinstance(each, CheckQuorum)} == {
        *hosts
    }


@pytest.mark.parametrize("arguments", [{"stream_check_interval": 0}, {"endpoints": (B,)}])
def test_there_are_no_checks_if_they_are_off_or_streams_cannot_move(arguments):
    client = watching(**arguments)
    client.run(30)
    assert not client.times_of(CheckQuorum)


def test_checks_end_with_the_last_stream():
    client = watching()
    client.run(5)
    client.report(StreamsChanged(B, 0))
    client.actions.clear()
    client.run(30)
    assert not client.times_of(CheckQuorum)


def test_requests_replace_checks():
    client = watching(zones={B: "here"}, zone="here")
    client.load(READ, seconds=10)
    assert not client.times_of(CheckQuorum)


@pytest.mark.parametrize("offset", [0.0, 0.3, 0.6, 0.9])
@pytest.mark.parametrize("fault", ["silent", "lagging"])
def test_streams_leave_a_bad_member_within_two_seconds(fault, offset):
    client = watching()
    client.run(5 + offset)
    if fault == "silent":
        client.cluster.silent.add(B)
    else:
        client.cluster.extra[B, READ.kind] = 3.0
    began = client.now
    client.run(3)
    assert client.drained == [B]
    assert client.times_of(Drain)[0] - began < 1.7


@pytest.mark.parametrize("host", [A, B])
def test_an_election_moves_only_the_streams_of_the_old_leader(host):
    client = watching(host)
    client.run(5)
    client.cluster.leader = None
    client.cluster.silent.add(A)
    client.run(1.9)
    assert not client.drained
    client.elect(C)
    client.run(2)
    assert client.drained == ([A] if host == A else [])


def test_checks_back_off_under_overload_and_recover():
    client = watching()
    client.run(5)
    client.cluster.round_trips = dict.fromkeys((A, B, C), 0.2)
    client.run(120)
    assert gaps(client)[-1] >= 20
    assert not client.drained
    client.cluster.round_trips = dict.fromkeys((A, B, C), 0.001)
    client.run(240)
    assert gaps(client)[-1] < 1.25


def test_a_new_stream_joins_the_others_unless_it_just_left_them():
    client = watching(C)
    assert {client.balancer.pick_for(STREAM, client.now) for _ in range(10)} == {C}
    assert client.balancer.pick_for(STREAM, client.now, [C]) != C
