"""Watches that a model of grpc-proxy stops serving without an error."""

import pytest

from etcd_pinwheel import Compacted, HistoryLost, WatchInterrupted
from etcd_pinwheel.client.watch.silence import SILENCE_SECONDS
from etcd_pinwheel.protos.mvccpb import Event
from tests.support.client.watch_script import WatchScript

MANY_CHECKS = 10 * SILENCE_SECONDS


@pytest.fixture
def script():
    """A stream whose next watch reveals the proxy. The key k was written at revisions 2 and 3."""
    script = WatchScript()
    script.member.uses_requested_ids = False
    script.write(times=2)
    script.do(script.machine.remove(script.watch(b"first"), script.now))
    return script


def test_a_watch_whose_history_never_arrives_raises_and_a_quiet_one_stays(script):
    script.member.max_events = 1
    quiet, watcher = script.watch(b"other", start_revision=2), script.watch(start_revision=2)
    script.pass_time(2 * SILENCE_SECONDS + 1)
    assert watcher.error is None, "it is created once more"
    script.pass_time(SILENCE_SECONDS)
    assert (type(watcher.error), watcher.error.next_revision) == (WatchInterrupted, 2)
    assert quiet.error is None


@pytest.mark.parametrize("kind", [Event.PUT, Event.DELETE], ids=["put", "delete"])
@pytest.mark.parametrize("age_seconds", [0, MANY_CHECKS])
def test_a_watch_that_had_caught_up_gets_a_withheld_event(script, kind, age_seconds):
    watcher = script.watch()
    script.pass_time(age_seconds)
    script.member.silence()
    script.write(kind=kind)
    script.pass_time(2 * SILENCE_SECONDS + 1)
    assert script.taken(watcher) == [4]
    script.pass_time(MANY_CHECKS)
    assert watcher.error is None


def test_a_restore_to_a_lower_revision_raises(script):
    watcher = script.watch()
    script.member.restore(2)
    script.pass_time(SILENCE_SECONDS + 1)
    script.answer_read(2)
    assert isinstance(watcher.error, HistoryLost)


@pytest.mark.parametrize("evidence", ["an earlier read", "the last event"])
def test_a_restore_with_a_revision_bump_raises(script, evidence):
    watcher = script.watch()
    if evidence == "the last event":
        script.write()
    else:
        script.pass_time(SILENCE_SECONDS + 1)
    script.member.restore(2)
    script.member.revision = script.member.compacted = 1000
    script.pass_time(2 * SILENCE_SECONDS + 1)
    assert isinstance(watcher.error, Compacted)


@pytest.mark.parametrize("kind", [Event.PUT, Event.DELETE], ids=["put", "delete"])
@pytest.mark.parametrize(
    "options",
    [{}, {"start_revision": 1000}, {"is_hidden": bool}, {"buffer_events": 1}],
    ids=["plain", "future start", "hidden keys", "paused"],
)
def test_a_served_watch_is_left_alone_despite_compactions(script, options, kind):
    watcher = script.watch(**options)
    script.sent("create")
    for _ in range(2):
        script.write()
        script.write(kind=kind)
        script.write(b"other", times=2)
        script.member.compacted = script.member.revision
        script.pass_time(MANY_CHECKS)
    assert (watcher.error, script.sent("create")) == (None, [])


def test_a_busy_watch_costs_no_read(script):
    script.watch()
    for _ in range(5):
        script.pass_time(SILENCE_SECONDS - 1)
        script.write()
    assert script.range_reads == 0


def test_a_watch_on_a_member_costs_no_read(script):
    script.member.uses_requested_ids = True
    script.watch()
    script.pass_time(MANY_CHECKS)
    assert script.range_reads == 0


def test_reads_take_at_most_a_tenth_of_the_time(script):
    for number in range(50):
        script.watch(b"%d" % number)
    script.read_seconds = 0.5
    script.pass_time(100)
    assert 5 < script.range_reads * script.read_seconds <= 10
