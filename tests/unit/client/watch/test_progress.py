"""Progress requests of the watch machine. No I/O.

A server responds only when every watch on the stream has caught up, and drops earlier requests.
"""

from collections.abc import Sequence
from random import Random
from typing import Any

import pytest

from etcd_pinwheel.client.errors import ClientClosed
from etcd_pinwheel.client.streams.stream import OpenStream, Phase, SendMessage, SetTimer
from etcd_pinwheel.client.watch.machine import WatchMachine
from etcd_pinwheel.client.watch.progress import (
    PROGRESS_RETRY_SECONDS,
    ProgressRequests,
    answers_in_order,
)
from etcd_pinwheel.client.watch.reads import ReadVersion
from etcd_pinwheel.client.watch.watcher import Watcher, WatcherState
from etcd_pinwheel.protos.etcdserverpb import ResponseHeader, WatchCreateRequest, WatchResponse
from etcd_pinwheel.protos.mvccpb import Event, KeyValue
from tests.support.client.watch_script import without_probes


class Script:
    """A fake pump, and a member that creates watches but drops all other requests."""

    def __init__(self) -> None:
        self.machine = without_probes(WatchMachine(Random(1)))
        self.now = 100.0
        self.alarm: float | None = None
        self.asked: list[float] = []
        """The times at which progress was requested."""
        self.serves = True
        """Whether streams can be opened and create requests get a response."""
        self.next_id = 0
        self.version: str | None = "3.5.8"

    def do(self, actions: Sequence[Any]) -> None:
        for action in actions:
            match action:
                case SendMessage(message) if message.HasField("progress_request"):
                    self.asked.append(self.now)
                case SendMessage(message) if message.HasField("create_request") and self.serves:
                    self.created()
                case SetTimer(time):
                    self.alarm = time
                case OpenStream() if self.serves:
                    self.do(self.machine.opened(self.now))
                case ReadVersion(stream):
                    self.do(self.machine.version_read(stream, self.version, self.now))

    def watch(self, **options: Any) -> Watcher:
        watcher = Watcher(WatchCreateRequest(key=b"k"), **{"buffer_events": 1000, **options})
        self.do(self.machine.add(watcher, self.now))
        return watcher

    def created(self) -> None:
        watch_id, self.next_id = self.next_id, self.next_id + 1
        self.hear(watch_id, 10, created=True)

    def ask(self, watcher: Watcher) -> None:
        self.do(self.machine.ask_progress(watcher, self.now))

    def respond(self, revision: int) -> None:
        self.hear(-1, revision)

    def hear(self, watch_id: int, revision: int, **more: Any) -> None:
        header = ResponseHeader(revision=revision)
        message = WatchResponse(header=header, watch_id=watch_id, **more)
        self.do(self.machine.received(message, self.now))

    def events(self, watcher: Watcher, *revisions: int) -> None:
        events = [Event(kv=KeyValue(key=b"k", mod_revision=each)) for each in revisions]
        self.hear(watcher.watch_id, revisions[-1], events=events)

    def pass_time(self, seconds: float) -> None:
        """Advance the time, timer by timer."""
        end = self.now + seconds
        while self.alarm is not None and self.alarm <= end:
            assert self.alarm >= self.now, "a timer in the past is a busy loop"
            self.now, self.alarm = self.alarm, None
            self.do(self.machine.on_timer(self.now))
        self.now = end

    def count(self) -> int:
        """Return the number of requests for progress since the last call."""
        count = len(self.asked)
        self.asked.clear()
        return count

    def progress(self, watcher: Watcher) -> list[int]:
        """Read everything; return the revisions of the progress."""
        revisions = []
        while True:
            taken, actions = self.machine.take(watcher, self.now)
            self.do(actions)
            if taken is None:
                return revisions
            if not taken.events:
                revisions.append(taken.revision)


@pytest.fixture
def script(monkeypatch: pytest.MonkeyPatch) -> Script:
    """A script without background requests, which test_watch_refresh.py covers."""
    monkeypatch.setattr(ProgressRequests, "schedule_refresh", lambda self, now: None)
    return Script()


def test_a_request_is_retried_until_it_gets_a_response(script: Script) -> None:
    """The server does not respond while any watch on the stream is lagging."""
    watcher = script.watch()
    script.ask(watcher)
    began = script.now
    script.pass_time(3.2 * PROGRESS_RETRY_SECONDS)
    assert script.asked == [began + n * PROGRESS_RETRY_SECONDS for n in range(4)]
    script.respond(40)
    assert script.progress(watcher) == [40]
    assert script.alarm is None
    script.count()
    script.pass_time(60)
    assert script.count() == 0


def test_an_answered_request_is_not_repeated(script: Script) -> None:
    watcher = script.watch()
    script.ask(watcher)
    script.respond(40)
    script.ask(watcher)
    script.respond(41)
    assert script.alarm is None
    assert script.count() == 2
    assert script.progress(watcher) == [41]


def test_one_request_serves_all_watches_that_want_progress(script: Script) -> None:
    watchers = [script.watch() for _ in range(5)]
    for watcher in watchers[:4]:
        script.ask(watcher)
    assert script.count() == 1
    script.pass_time(1.5 * PROGRESS_RETRY_SECONDS)
    assert script.count() == 1
    script.respond(40)
    assert [script.progress(each) for each in watchers] == [[40]] * 4 + [[]]


def test_nothing_is_requested_once_no_watch_wants_progress(script: Script) -> None:
    asking, other = script.watch(), script.watch()
    script.ask(asking)
    script.do(script.machine.remove(asking, script.now))
    script.count()
    script.pass_time(60)
    assert (script.count(), script.alarm) == (0, None)
    assert other.state is WatcherState.LIVE


def test_nothing_is_requested_without_a_stream(script: Script) -> None:
    watcher = script.watch()
    script.ask(watcher)
    assert script.count() == 1
    script.serves = False
    script.do(script.machine.on_stream_end(None, script.now))
    script.pass_time(60)
    assert script.machine.phase is Phase.OPENING
    assert (script.count(), script.alarm) == (0, None)
    script.serves = True
    script.do(script.machine.opened(script.now))
    assert watcher.state is WatcherState.LIVE
    assert script.count() == 1, "as soon as the watch is served again"
    script.do(script.machine.close(ClientClosed("closed")))
    script.pass_time(60)
    assert (script.count(), script.alarm) == (0, None)


def test_progress_is_requested_at_once_on_a_new_stream(script: Script) -> None:
    watcher = script.watch()
    script.ask(watcher)
    script.do(script.machine.on_stream_end(None, script.now))
    script.pass_time(PROGRESS_RETRY_SECONDS / 2)
    assert watcher.state is WatcherState.LIVE
    assert script.count() == 2


def test_new_watches_do_not_repeat_the_request_early(script: Script) -> None:
    watcher = script.watch()
    script.ask(watcher)
    for _ in range(5):
        script.ask(script.watch())
    assert script.count() == 1
    script.pass_time(PROGRESS_RETRY_SECONDS)
    assert script.count() == 1


def test_a_paused_watch_requests_progress_when_it_resumes(script: Script) -> None:
    """While the watch is paused, the response would cover events that it has not received."""
    full = script.watch(buffer_events=2)
    script.ask(full)
    script.events(full, 11, 12)
    assert full.state is WatcherState.PAUSED
    script.count()
    script.pass_time(60)
    assert (script.count(), script.alarm) == (0, None)
    assert script.progress(full) == []
    assert full.state is WatcherState.LIVE
    assert script.count() == 1
    script.events(full, 12)  # the replay on a new stream
    script.respond(12)
    assert script.progress(full) == [12]


def test_an_unordered_response_is_capped_at_the_position(script: Script) -> None:
    """etcd#15220: before 3.4.25 and 3.5.8 it is the store's revision, ahead of queued events."""
    script.version = "3.5.1"
    watcher = script.watch()
    script.ask(watcher)
    script.respond(40)
    assert script.progress(watcher) == [10], "the revision of its creation"
    script.events(watcher, 39)
    script.ask(watcher)
    script.respond(41)
    assert script.progress(watcher) == [39]
    assert watcher.next_revision == 40


def test_an_ordered_response_moves_the_position(script: Script) -> None:
    watcher = script.watch()
    script.ask(watcher)
    script.respond(40)
    assert script.progress(watcher) == [40]
    assert watcher.next_revision == 41


def test_a_response_to_an_earlier_request_does_not_cover_a_new_watch(script: Script) -> None:
    """etcd sends from two queues: the events from 5 to 10 are still to come here."""
    asking = script.watch()
    script.ask(asking)
    behind = Watcher(WatchCreateRequest(key=b"k", start_revision=5), buffer_events=1000)
    script.do(script.machine.add(behind, script.now))
    script.ask(behind)
    script.respond(10)
    assert script.progress(asking) == [10]
    assert script.progress(behind) == []
    assert behind.next_revision == 5
    assert script.count() == 2, "it is requested again at once"
    script.events(behind, 7)
    script.respond(10)
    assert script.progress(behind) == [10]


@pytest.mark.parametrize(
    ("version", "proves"),
    [
        ("3.4.24", False),
        ("3.4.25", True),
        ("3.5.7", False),
        ("3.5.8", True),
        ("3.5.21+git", True),
        ("3.3.27", False),
        ("3.6.0-alpha.0", False),
        ("3.6.0-rc.1", True),
        ("3.6.0", True),
        ("3.7.0", True),
        ("4.0.0", True),
        ("", False),
        (None, False),
    ],
)
def test_which_versions_respond_in_order(version: str | None, proves: bool) -> None:
    assert answers_in_order(version) is proves


def test_the_version_is_read_once_for_each_stream(script: Script) -> None:
    watcher = script.watch()
    asked: list[int] = []
    machine = script.machine
    actions = machine.ask_progress(watcher, script.now)
    asked += [each.stream for each in actions if isinstance(each, ReadVersion)]
    assert machine.ask_progress(watcher, script.now) == []
    script.do(machine.version_read(asked[0] - 1, "3.5.1", script.now))
    assert script.count() == 0, "the response was for an earlier stream"
    script.do(machine.version_read(asked[0], None, script.now))
    assert script.count() == 1
    script.respond(40)
    assert script.progress(watcher) == [10]
