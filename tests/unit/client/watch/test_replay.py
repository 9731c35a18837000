"""Detection of a restored cluster that has caught up with a watch's position. No I/O."""

import pytest

from etcd_pinwheel.client.errors import HistoryLost
from etcd_pinwheel.client.watch.progress import REFRESH_SECONDS
from etcd_pinwheel.client.watch.replay import MAX_REPLAY_REVISIONS
from etcd_pinwheel.client.watch.watcher import WatcherState
from etcd_pinwheel.protos.mvccpb import Event
from tests.support.client.watch_script import WatchScript

REFRESH = REFRESH_SECONDS[1]


@pytest.fixture
def script():
    return WatchScript()


def restore(script, revision, writes):
    """Restore a snapshot, and apply writes such as "k=1" before the client reconnects."""
    script.disconnect()
    script.member.restore(revision)
    for write in writes.split():
        script.member.write(*write.encode().split(b"="))
    script.reconnect()
    script.settle()


@pytest.mark.parametrize("kind", [Event.PUT, Event.DELETE])
@pytest.mark.parametrize(
    "writes",
    [
        pytest.param("x=1 k=other x=1", id="another-value"),
        pytest.param("k=seen x=1 x=1", id="earlier"),
        pytest.param("x=1 x=1 k=seen", id="later"),
        pytest.param("x=1 x=1 x=1", id="missing"),
    ],
)
def test_a_lost_last_event_is_detected(script, writes, kind):
    watcher = script.watch()
    script.write(b"x")
    script.write(b"k", b"seen" if kind == Event.PUT else b"", kind=kind)
    restore(script, 1, writes)
    script.pass_time(REFRESH)
    assert script.taken(watcher) == [3], "and nothing from the new history"
    assert isinstance(watcher.error, HistoryLost)
    assert "history up to revision 3 differs" in str(watcher.error)
    assert not script.member.watches


@pytest.mark.parametrize("start_revision", [0, 2])
def test_a_new_event_before_the_position_is_detected(script, start_revision):
    watcher = script.watch(start_revision=start_revision)
    script.write(b"x", times=3)
    script.pass_time(REFRESH)
    restore(script, 1, "x=1 k=new x=1 x=1")
    assert isinstance(watcher.error, HistoryLost)


def test_a_restore_during_a_pause_is_detected(script):
    watcher = script.watch(buffer_events=1)
    script.write(b"k", b"seen")
    script.disconnect()
    script.member.restore(1)
    script.write(b"k", b"other", times=2)
    assert script.taken(watcher) == [2]
    assert isinstance(watcher.error, HistoryLost)


@pytest.mark.parametrize("kind", [Event.PUT, Event.DELETE])
@pytest.mark.parametrize("compacted", range(8))
def test_an_intact_history_passes_whatever_was_compacted(script, compacted, kind):
    watcher = script.watch()
    script.write(times=2)
    script.write(kind=kind)
    script.write(b"x", times=2)
    script.pass_time(REFRESH)
    script.member.compacted = compacted
    restore(script, 6, "x=1 k=1")
    script.pass_time(REFRESH)
    assert (script.taken(watcher), watcher.error) == ([2, 3, 4, 8], None)


def test_a_lagging_member_passes(script):
    watcher = script.watch()
    script.write(b"k", b"1")
    script.write(b"k", b"2")
    restore(script, 1, "")
    script.answer_read(3)
    script.member.notify_progress()
    for value in (b"1", b"2", b"3"):
        script.write(b"k", value)
    assert (script.taken(watcher), watcher.error) == ([2, 3, 4], None)


def test_the_replay_is_limited(script):
    watcher = script.watch()
    script.write()
    script.member.revision += 3 * MAX_REPLAY_REVISIONS
    script.pass_time(REFRESH)
    restore(script, script.member.revision, "")
    assert script.sent("create")[-1].start_revision == watcher.next_revision - MAX_REPLAY_REVISIONS
    script.pass_time(REFRESH)
    assert watcher.state is WatcherState.LIVE


def test_a_lower_revision_counts_even_if_the_stream_breaks_during_the_read(script):
    watcher = script.watch()
    script.write(b"x", times=3)
    script.pass_time(REFRESH)
    restore(script, 1, "")
    script.disconnect()
    script.answer_read(1)
    assert isinstance(watcher.error, HistoryLost)
