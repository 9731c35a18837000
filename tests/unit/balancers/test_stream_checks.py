"""health_aware: streams leave a hung, partitioned or lagging member."""

from itertools import pairwise

import pytest

from etcd_pinwheel.balancers import CheckQuorum, DoneInfo, Drain, Failure, StreamsChanged
from tests.support.balancers.routing import READ, STREAM, WRITE, A, B, C, Routing


def watching(*hosts, endpoints=(A, B, C), stream_check_interval=1.0, **options):
    client = Routing(endpoints, stream_check_interval=stream_check_interval, **options)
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
    assert {each.endpoint for _, each in client.actions if isinstance(each, CheckQuorum)} <= {
        *hosts
    }


def test_streams_consolidate_on_one_member_once():
    client = watching(A, B)
    client.run(1.3)
    (drained,) = client.drained
    client.report(StreamsChanged(drained, 1))  # as a subclass that spreads its streams would
    client.run(10)
    assert client.drained == [drained]


def test_streams_consolidate_in_the_clients_zone():
    client = watching(A, B, C, zones={C: "here"}, zone="here")
    client.run(5)
    assert client.drained == [A, B]


def test_streams_consolidate_again_if_one_has_moved_into_the_clients_zone():
    client = watching(A, B, zones={C: "here"}, zone="here")
    client.run(1.3)
    client.report(StreamsChanged(C, 1))
    client.run(5)
    assert sorted(client.drained) == [A, B]


def test_a_fast_write_ends_the_backoff_but_no_streams_consolidate_on_a_slow_host():
    client = watching(A, B)
    client.cluster.round_trips = dict.fromkeys((A, B, C), 2)
    client.run(20)
    client.actions.clear()
    while not client.times_of(CheckQuorum):
        client.run(0.1)
    client.run(1)
    client.balancer.done_for(C, DoneInfo(WRITE, None, 0.001), client.now)
    client.run(1.5)
    assert len(client.times_of(CheckQuorum)) == 2
    assert not client.drained


def test_checks_can_be_turned_off():
    client = watching(stream_check_interval=0)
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


@pytest.mark.parametrize(("latency", "interval"), [(0.2, 1.5), (2.0, 4.0)])
def test_checks_back_off_under_overload_until_one_is_fast(latency, interval):
    client = watching()
    client.run(5)
    client.cluster.round_trips = dict.fromkeys((A, B, C), latency)
    client.run(120)
    assert all(interval <= gap < 1.25 * interval for gap in gaps(client)[-10:])
    assert not client.drained
    client.cluster.round_trips = dict.fromkeys((A, B, C), 0.001)
    client.run(1.25 * (interval + 1))
    assert gaps(client)[-1] < 2.5
    client.run(15)
    assert gaps(client)[-1] < 1.25


def test_a_new_stream_joins_the_others_unless_it_just_left_them():
    client = watching(C)
    assert {client.balancer.pick_for(STREAM, client.now) for _ in range(10)} == {C}
    assert client.balancer.pick_for(STREAM, client.now, [C]) != C


def reopen_until_served(client, host, *, wait_seconds, attempts):
    """Reopen a silent stream as the keep-alive does, and return its last member."""
    for attempt in range(attempts):
        client.run(wait_seconds)
        client.report(StreamsChanged(host, 0))
        if attempt:  # the first stream had responded before the fault
            client.balancer.done_for(
                host, DoneInfo(STREAM, Failure.TIMED_OUT, wait_seconds), client.now
            )
        client.run(0.01)
        host = client.balancer.pick_for(STREAM, client.now, [host])
        client.report(StreamsChanged(host, 1))
        if host not in client.cluster.silent:
            break
    return host


def with_ejected_member(ejected, endpoints):
    """Return a client whose stream left ``ejected`` for C, and that has stopped probing it."""
    client = watching(ejected, endpoints=endpoints)
    client.load(WRITE, seconds=0.2)  # finds the leader
    client.cluster.silent.add(ejected)
    client.run(3)
    assert client.drained == [ejected]
    client.report(StreamsChanged(C, 1))
    client.run(12)
    return client


@pytest.mark.parametrize("wait_seconds", [0.5, 1.05])
@pytest.mark.parametrize(
    ("recovered", "endpoints"), [(A, (A, C)), (B, (B, C)), (A, (A, B, C)), (B, (A, B, C))]
)
def test_a_stream_finds_a_recovered_member_when_all_others_fall_silent(
    recovered, endpoints, wait_seconds
):
    client = with_ejected_member(recovered, endpoints)
    client.cluster.silent = {*endpoints} - {recovered}
    host = reopen_until_served(
        client, C, wait_seconds=wait_seconds, attempts=round(4 / wait_seconds)
    )
    assert host == recovered


def test_a_stream_prefers_a_suspect_leader_to_the_silent_member_that_it_just_left():
    client = with_ejected_member(A, (A, C))
    client.cluster.silent = {C}
    client.start(READ)
    client.run(0.1)
    assert client.balancer.pick_for(STREAM, client.now, [C]) == A


def test_reopening_a_stream_does_not_postpone_checks():
    client = watching()
    for _ in range(20):
        client.run(0.5)
        client.report(StreamsChanged(B, 0))
        client.run(0.01)
        client.report(StreamsChanged(B, 1))
    assert len(gaps(client)) >= 7
    assert 1.0 <= min(gaps(client)) <= max(gaps(client)) < 1.25


def test_the_first_check_after_a_time_without_streams_waits_for_an_interval():
    client = watching()
    client.run(5)
    client.report(StreamsChanged(B, 0))
    client.run(30)
    client.actions.clear()
    client.report(StreamsChanged(B, 1))
    opened_at = client.now
    client.run(2)
    assert client.times_of(CheckQuorum)[0] >= opened_at + 1.0


def test_streams_consolidate_again_if_a_new_one_opens_elsewhere_before_the_next_check():
    client = watching(A, B)
    client.run(1.3)
    (drained,) = client.drained
    client.report(StreamsChanged(A if drained == B else B, 2))
    client.report(StreamsChanged(drained, 1))
    client.run(2)
    assert len(client.drained) == 2


def test_a_new_stream_joins_the_member_with_the_most_streams():
    client = watching(A)
    client.report(StreamsChanged(C, 4))
    assert client.start(STREAM).endpoint == C


@pytest.mark.parametrize(("seconds", "joins"), [(0.1, True), (0.3, False)])
def test_a_new_stream_joins_a_late_host_but_not_a_silent_one(seconds, joins):
    client = watching(B)
    assert client.balancer.pick_for(READ, client.now, [A, C]) == B
    client.run(seconds)
    assert (client.start(STREAM).endpoint == B) is joins
