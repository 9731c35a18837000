"""Background progress, which keeps the position of a quiet watch current. No I/O."""

import pytest

from etcd_pinwheel.client.errors import Compacted, PermissionDenied
from etcd_pinwheel.client.watch.creations import MAX_PROBES
from etcd_pinwheel.client.watch.progress import (
    MAX_VERSION_READS,
    PROGRESS_RETRY_SECONDS,
    REFRESH_SECONDS,
)
from etcd_pinwheel.client.watch.watcher import WatcherState
from tests.support.client.watch_script import WatchScript

SHORTEST, LONGEST = REFRESH_SECONDS


@pytest.fixture
def script():
    return WatchScript()


def compact_and_restart(script):
    script.member.compacted = script.member.revision
    script.disconnect()
    script.reconnect()
    script.settle()


def assert_delivers_only_the_next_write(script, watcher):
    script.write(watcher.request.key)
    assert (script.taken(watcher), watcher.error) == ([script.member.revision], None)


@pytest.mark.parametrize("has_events", [False, True])
@pytest.mark.parametrize("version", ["3.4.25", "3.5.8", "3.7.0"])
def test_a_quiet_watch_survives_a_compaction_and_a_restart(script, version, has_events):
    script.member.version = version
    watcher = script.watch()
    script.write(times=has_events)
    script.taken(watcher)
    for _ in range(3):
        script.write(b"other", times=20)
        script.pass_time(LONGEST)
        compact_and_restart(script)
    assert_delivers_only_the_next_write(script, watcher)


def test_a_watch_that_missed_compacted_revisions_still_fails(script):
    watcher = script.watch()
    script.write(b"other", times=20)
    script.pass_time(LONGEST)
    script.member.write(b"k")
    script.member.write(b"other")
    compact_and_restart(script)
    assert isinstance(watcher.error, Compacted)


@pytest.mark.parametrize("version", ["3.4.23", "3.5.7", None])
def test_an_older_member_advances_a_watch_only_with_periodic_notifications(script, version):
    script.member.version = version
    watcher = script.watch()
    script.write(b"other", times=20)
    script.pass_time(600)
    assert (script.sent("progress"), watcher.next_revision, script.alarm) == ([], 2, None)
    assert script.version_reads == (1 if version else MAX_VERSION_READS)
    script.member.notify_progress()
    script.settle()
    compact_and_restart(script)
    assert_delivers_only_the_next_write(script, watcher)


def test_a_failed_version_read_is_repeated(script):
    script.member.version = None
    watcher = script.watch()
    script.write(b"other")
    script.pass_time(LONGEST)
    script.member.version = "3.7.0"
    script.pass_time(LONGEST)
    assert watcher.next_revision == 3


def test_background_progress_is_invisible_even_to_a_subscriber(script):
    plain, subscriber = script.watch(), script.watch(progress_notify=True)
    script.write(b"other")
    script.pass_time(60)
    assert script.taken(plain) == script.taken(subscriber) == []
    script.member.notify_progress()
    script.settle()
    assert (script.taken(plain), script.taken(subscriber)) == ([], [-2])


@pytest.mark.parametrize("is_answered", [True, False])
def test_a_stream_sends_one_request_per_interval_for_all_of_its_watches(script, is_answered):
    for _ in range(100):
        script.watch(start_revision=0 if is_answered else 1000)
    script.pass_time(600)
    assert 600 // LONGEST <= len(script.sent("progress")) <= 600 // SHORTEST
    assert script.version_reads == 1


def test_a_short_lived_watch_costs_no_extra_request(script):
    watcher = script.watch()
    script.pass_time(SHORTEST / 2)
    script.do(script.machine.remove(watcher, script.now))
    script.pass_time(60)
    assert (script.sent("progress"), script.version_reads, script.alarm) == ([], 0, None)


def test_a_paused_watch_is_not_advanced(script):
    paused, _ = script.watch(buffer_events=1), script.watch(b"other")
    script.write(times=3)
    script.pass_time(LONGEST)
    assert script.taken(paused) == [2, 3, 4]


def test_an_earlier_background_response_does_not_satisfy_the_application(script):
    watcher = script.watch()
    script.wake()
    assert len(script.member.responses) == 1
    script.member.write(b"other")
    script.do(script.machine.ask_progress(watcher, script.now))
    script.settle()
    assert script.taken(watcher) == [-2]


def test_a_compacted_watch_does_not_block_the_others(script):
    watcher = script.watch()
    script.write(b"other", times=5)
    script.member.compacted = 5
    assert isinstance(script.watch(start_revision=2).error, Compacted)
    script.pass_time(LONGEST)
    assert watcher.next_revision == 7


def test_a_watch_after_the_latest_revision_does_not_block_the_others(script):
    watcher = script.watch()
    script.write(b"other", times=5)
    blocker = script.watch(b"other", start_revision=7)
    script.wake()
    script.wake()
    assert blocker.state is WatcherState.WAITING
    assert blocker.is_established
    script.settle()
    assert watcher.next_revision == 7
    assert_delivers_only_the_next_write(script, blocker)


def test_a_watch_after_the_latest_revision_gets_the_progress_that_it_requests(script):
    script.write()
    watcher = script.watch(start_revision=3)
    script.pass_time(60)
    starts = [request.start_revision for request in script.sent("create")]
    assert starts == [3, 0], "it is left alone until then, and the other watch is the probe"
    script.do(script.machine.ask_progress(watcher, script.now))
    script.pass_time(3 * PROGRESS_RETRY_SECONDS)
    assert script.taken(watcher) == [-2]


def test_unblocking_is_not_reported_as_a_resumption(script):
    """A recipe would read again and open a new watch, which blocks progress again."""
    script.watch()
    script.write(b"other", times=5)
    blocker = script.watch(b"other", start_revision=7, notify_resumed=True)
    script.pass_time(60)
    assert [request.start_revision for request in script.sent("create")] == [0, 7, 6]
    assert script.taken(blocker) == []


@pytest.mark.parametrize("watches", [1, 3])
def test_grpc_proxy_gets_no_background_requests(script, watches):
    script.member.uses_requested_ids = False
    watchers = [script.watch() for _ in range(watches)]
    script.write()
    script.write(b"other", times=5)
    script.pass_time(600)
    assert script.sent("progress") == []
    assert len(script.member.watches) == watches
    script.member.notify_progress()
    script.settle()
    compact_and_restart(script)
    script.write()
    assert [script.taken(watcher) for watcher in watchers] == [[2, 8]] * watches


def test_background_requests_start_after_a_move_from_grpc_proxy_to_a_member(script):
    script.member.uses_requested_ids = False
    watcher = script.watch()
    script.pass_time(LONGEST)
    script.member.uses_requested_ids = True
    compact_and_restart(script)
    script.write(b"other")
    script.pass_time(LONGEST)
    assert watcher.next_revision == 3


@pytest.mark.parametrize("is_proxied", [True, False])
def test_the_server_is_identified_once_before_the_first_replay(script, is_proxied):
    script.member.uses_requested_ids = not is_proxied
    watcher = script.watch()
    script.write()
    script.sent("create")
    for probes in (MAX_PROBES, 0):
        script.disconnect()
        script.reconnect()
        script.settle()
        requests = script.sent("create")
        assert [request.start_revision for request in requests] == [0] * probes + [2]
        assert bool(requests[-1].range_end) == is_proxied
        assert len(script.member.watches) == 1
    script.write()
    assert script.taken(watcher) == [2, 3]


@pytest.mark.parametrize(("is_proxied", "probes"), [(True, MAX_PROBES), (False, 1)])
def test_rejected_probes_do_not_hide_the_error_of_a_watch(script, is_proxied, probes):
    script.member.uses_requested_ids = not is_proxied
    watcher = script.watch()
    script.sent("create")
    script.member.denied.add(b"k")
    compact_and_restart(script)
    assert len(script.sent("create")) == probes + 1
    assert isinstance(watcher.error, PermissionDenied)


def test_a_watch_resumes_if_the_stream_breaks_during_a_probe(script):
    watcher = script.watch()
    for round_trips in range(MAX_PROBES + 1):
        script.disconnect()
        script.reconnect()
        for _ in range(round_trips):
            script.round_trip()
    script.settle()
    assert_delivers_only_the_next_write(script, watcher)
    assert len(script.member.watches) == 1


def test_the_probe_for_grpc_proxy_filters_out_all_events(script):
    script.watch()
    script.pass_time(60)
    _, probe = script.sent("create")
    assert set(probe.filters) == {probe.NOPUT, probe.NODELETE}
