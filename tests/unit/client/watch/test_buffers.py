"""The limits of watch buffers. No I/O."""

import pytest

from etcd_pinwheel.client.watch import buffers
from etcd_pinwheel.client.watch.watcher import LARGE_EVENT_BYTES, WatcherState
from etcd_pinwheel.protos.etcdserverpb import WatchResponse
from etcd_pinwheel.protos.mvccpb import Event, KeyValue
from tests.support.client.watch_script import WatchScript

VALUE = bytes(1000)
STREAM_BYTES = 40_000


@pytest.fixture
def script(monkeypatch):
    monkeypatch.setattr(buffers, "STREAM_BUFFER_BYTES", STREAM_BYTES)
    return WatchScript()


def test_a_watch_pauses_at_its_byte_limit_and_resumes_at_half(script):
    watcher = script.watch(buffer_bytes=5000)
    script.write(value=VALUE, times=20)
    assert (watcher.state, watcher.next_revision) == (WatcherState.PAUSED, 7)
    script.sent("create")
    assert [script.take(watcher).revision for _ in range(2)] == [2, 3]
    assert script.sent("create") == []
    assert script.take(watcher).revision == 4
    assert [each.start_revision for each in script.sent("create")] == [7]
    assert script.taken(watcher) == list(range(5, 22))
    assert (watcher.state, watcher.buffered_bytes) == (WatcherState.LIVE, 0)


def test_a_watch_that_catches_up_pauses_only_if_its_consumer_is_behind(script):
    script.watch()  # the ID of the second watch shows that there is no grpc-proxy
    watcher = script.watch(buffer_events=2)
    for first, state in (2, WatcherState.LIVE), (5, WatcherState.PAUSED):
        events = [Event(kv=KeyValue(key=b"k", mod_revision=first + n)) for n in range(3)]
        history = WatchResponse(watch_id=watcher.watch_id, header={"revision": 5000}, events=events)
        script.machine.received(history, script.now)
        assert watcher.state is state
    assert [batch.revision for batch in iter(watcher.take, None)] == list(range(2, 8))


def test_an_event_above_the_limit_is_delivered(script):
    watcher = script.watch(buffer_bytes=1)
    for revision in range(2, 5):
        script.write(value=VALUE)
        assert script.taken(watcher) == [revision]


def test_a_fragmented_revision_above_the_limit_is_delivered_whole(script):
    watcher = script.watch(buffer_bytes=1500)
    event = Event(kv=KeyValue(key=b"k", value=VALUE, mod_revision=2))
    for remaining in reversed(range(5)):
        assert watcher.state is WatcherState.LIVE
        script.member.responses.append(WatchResponse(events=[event], fragment=remaining > 0))
        script.settle()
    assert watcher.state is WatcherState.PAUSED
    assert watcher.buffered_bytes > 5 * len(VALUE)
    assert len(script.take(watcher).events) == 5


def test_a_response_counts_until_its_last_event_is_consumed(script):
    script.write(value=VALUE, times=3)
    watcher = script.watch(start_revision=2)
    sizes = [watcher.buffered_bytes for _ in iter(lambda: script.take(watcher), None)]
    assert sizes[0] == sizes[1] > 3 * len(VALUE)
    assert sizes[2] == 0


@pytest.mark.parametrize(
    ("size", "may_fragment", "fragments"),
    [(LARGE_EVENT_BYTES, True, True), (LARGE_EVENT_BYTES, False, False), (1000, True, False)],
)
def test_a_watch_with_large_events_catches_up_in_fragments(script, size, may_fragment, fragments):
    watcher = script.watch(buffer_events=1, may_fragment=may_fragment)
    script.write(value=bytes(size))
    script.taken(watcher)
    assert [each.fragment for each in script.sent("create")] == [False, fragments]


@pytest.mark.parametrize("stream_breaks", [False, True])
def test_a_watch_with_large_events_resumes_only_after_its_cancellation(script, stream_breaks):
    """etcd does not fragment events that are ready while it is sending an earlier response."""
    watcher = script.watch(buffer_bytes=1)
    script.member.write(b"k", bytes(LARGE_EVENT_BYTES))
    script.round_trip()
    batch, actions = script.machine.take(watcher, script.now)
    assert (batch.revision, actions, watcher.state) == (2, (), WatcherState.PAUSED)
    if stream_breaks:
        script.disconnect()
        script.reconnect()
    script.settle()
    assert watcher.state is WatcherState.LIVE


def test_many_stalled_watches_share_a_limit_and_do_not_pause_a_prompt_one(script):
    stalled = [script.watch(buffer_bytes=STREAM_BYTES) for _ in range(9)]
    prompt = script.watch(buffer_bytes=STREAM_BYTES)
    for revision in range(2, 52):
        script.write(value=VALUE)
        assert prompt.state is WatcherState.LIVE
        assert script.taken(prompt) == [revision]
    assert sum(each.buffered_bytes for each in stalled) < 1.25 * STREAM_BYTES
    for watcher in stalled:
        assert script.taken(watcher) == list(range(2, 52))


def test_a_higher_limit_of_one_watch_applies(script):
    watcher = script.watch(buffer_bytes=2 * STREAM_BYTES)
    script.write(value=VALUE, times=60)
    assert watcher.state is WatcherState.LIVE


def test_an_ended_watch_no_longer_counts(script):
    closed, failed = script.watch(), script.watch(buffer_events=2)
    script.write(value=VALUE, times=5)
    script.member.compacted = 6
    script.do(script.machine.remove(closed, script.now))
    assert script.taken(failed) == [2, 3]
    script.do(script.machine.remove(failed, script.now))
    assert script.machine._buffers.size_bytes == 0


def test_an_unconfirmed_cancellation_does_not_affect_the_next_stream(script):
    script.do(script.machine.remove(script.watch(), script.now))
    script.member.responses.clear()
    script.pass_time(60)
    watcher = script.watch(buffer_events=1)
    script.write(value=bytes(LARGE_EVENT_BYTES), times=3)
    assert (script.streams, script.taken(watcher)) == (2, [2, 3, 4])
