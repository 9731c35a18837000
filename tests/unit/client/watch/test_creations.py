"""Pipelining of create requests. No I/O."""

import pytest

from etcd_pinwheel.client.errors import PermissionDenied, ReplyTooLarge
from etcd_pinwheel.client.watch.creations import CREATE_TIMEOUT_SECONDS, MAX_IN_FLIGHT
from etcd_pinwheel.client.watch.watcher import WatcherState
from etcd_pinwheel.protos.errors import Code
from tests.support.client.watch_script import WatchScript


@pytest.fixture
def script():
    return WatchScript()


def start(script, count):
    return [script.add(b"%d" % number) for number in range(count)]


def assert_served(script, watchers):
    """Check that the server has exactly these watches, each under the ID that it believes."""
    assert {each.state for each in watchers} == {WatcherState.LIVE}
    served = {watch_id: each.key for watch_id, each in script.member.watches.items()}
    assert served == {each.watch_id: each.request.key for each in watchers}


def test_a_thousand_watches_resume_in_ten_round_trips(script):
    watchers = start(script, 1000)
    assert script.settle() == 10
    script.disconnect()
    script.reconnect()
    assert script.settle() == 10
    assert_served(script, watchers)


def test_requests_in_flight_are_limited(script):
    start(script, 3 * MAX_IN_FLIGHT)
    in_flight = []
    while script.member.responses:
        in_flight.append(len(script.member.responses))
        script.round_trip()
    assert in_flight[:4] == [1, 1, MAX_IN_FLIGHT, MAX_IN_FLIGHT]


@pytest.mark.parametrize("uses_requested_ids", [True, False])
def test_a_new_watch_does_not_wait_for_resuming_ones(script, uses_requested_ids):
    script.member.uses_requested_ids = uses_requested_ids
    watchers = start(script, 3 * MAX_IN_FLIGHT)
    script.settle()
    script.disconnect()
    script.reconnect()
    new = script.add(b"new")
    script.round_trip()
    script.round_trip()
    assert new.state is WatcherState.LIVE
    assert watchers[-1].state is WatcherState.WAITING


def test_a_server_that_ignores_requested_ids_gets_one_request_at_a_time(script):
    """grpc-proxy responds out of order, so its responses could not be matched."""
    script.member.uses_requested_ids = False
    watchers = start(script, 10)
    assert script.settle() == 10 + 2, "the first two are created again, with private ranges"
    assert_served(script, watchers)


def test_a_server_that_does_not_count_from_zero_is_sent_no_ids(script):
    script.member.first_id = 41
    script.member.open_stream()
    start(script, 10)
    assert script.settle() == 10
    assert {each.watch_id for each in script.sent("create")} == {0}


def test_each_stream_probes_its_server(script):
    watchers = start(script, 10)
    script.settle()
    script.member.uses_requested_ids = False
    script.disconnect()
    script.reconnect()
    assert script.settle() == 10 + 2
    assert_served(script, watchers)


@pytest.mark.parametrize("denied", [[0], [1], [0, 1, 2], [4, 5, 9], range(0, 10, 2)])
def test_rejections_end_only_their_own_watches(script, denied):
    script.member.denied = {b"%d" % number for number in denied}
    watchers = start(script, 10)
    script.settle()
    assert [n for n, w in enumerate(watchers) if isinstance(w.error, PermissionDenied)] == [*denied]
    assert_served(script, [each for each in watchers if each.error is None])


def test_watches_closed_in_flight_or_in_the_queue_leave_nothing_on_the_server(script):
    watchers = start(script, 2 * MAX_IN_FLIGHT)
    script.round_trip()
    script.round_trip()
    for watcher in watchers[::2]:
        script.do(script.machine.remove(watcher, script.now))
    script.settle()
    assert_served(script, watchers[1::2])


def test_requests_in_flight_are_repeated_on_the_next_stream(script):
    watchers = start(script, 10)
    script.round_trip()
    script.round_trip()
    script.disconnect()
    script.reconnect()
    script.settle()
    assert_served(script, watchers)


def test_the_timeout_counts_from_the_latest_response(script):
    script.member.version = "3.4.23"  # so that only create requests are sent
    start(script, 10)
    while len(script.member.responses) != 1 or len(script.member.watches) < 10:
        script.now += CREATE_TIMEOUT_SECONDS - 1
        script.do(script.machine.received(script.member.responses.popleft(), script.now))
        script.do(script.machine.on_timer(script.now))
    assert script.streams == 1
    last_response_at = script.now
    script.reconnect()
    assert script.now == pytest.approx(last_response_at + CREATE_TIMEOUT_SECONDS, abs=0.1)


def test_nothing_is_pipelined_after_an_oversized_response(script):
    for watcher in start(script, 10):
        watcher.request.fragment = True
    script.settle()
    script.disconnect(ReplyTooLarge("too large", code=Code.RESOURCE_EXHAUSTED))
    script.reconnect()
    assert script.settle() == 10
