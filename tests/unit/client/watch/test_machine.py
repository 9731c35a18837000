"""The rules of the watch machine, with events from the test. No I/O, no clock."""

from collections.abc import Sequence
from random import Random
from typing import Any

import pytest

from etcd_pinwheel.client.errors import (
    ClientClosed,
    Compacted,
    HistoryLost,
    NotEtcd,
    PermissionDenied,
    ReplyTooLarge,
    Unauthenticated,
    WatchCanceled,
    WatchInterrupted,
)
from etcd_pinwheel.client.streams.stream import (
    CancelStream,
    Notify,
    OpenStream,
    Phase,
    SendMessage,
    SetTimer,
)
from etcd_pinwheel.client.watch.creations import CREATE_TIMEOUT_SECONDS
from etcd_pinwheel.client.watch.failures import (
    MAX_OVERSIZED_RETRIES,
    OVERSIZED_RESET_SECONDS,
)
from etcd_pinwheel.client.watch.machine import WatchMachine
from etcd_pinwheel.client.watch.reads import ReadRevision, ReadVersion
from etcd_pinwheel.client.watch.watcher import RawBatch, Watcher, WatcherState
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import ResponseHeader, WatchCreateRequest, WatchResponse
from etcd_pinwheel.protos.mvccpb import Event, KeyValue
from tests.support.client.watch_script import without_probes

CLUSTER = 7
OVERSIZED = ReplyTooLarge("Received message larger than max", code=Code.RESOURCE_EXHAUSTED)


def event(revision: int, key: bytes = b"k") -> Event:
    return Event(kv=KeyValue(key=key, mod_revision=revision, create_revision=revision))


def response(watch_id: int = 0, revision: int = 0, *revisions: int, **more: Any) -> WatchResponse:
    cluster_id = more.pop("cluster_id", CLUSTER)
    return WatchResponse(
        header=ResponseHeader(revision=revision, cluster_id=cluster_id),
        watch_id=watch_id,
        events=[event(r) for r in revisions],
        **more,
    )


class Script:
    """A fake pump that tracks the time and records the machine's actions."""

    def __init__(self) -> None:
        self.machine = without_probes(WatchMachine(Random(1)))
        self.now = 100.0
        self.sent: list[Any] = []
        self.seen: list[Any] = []
        self.alarm: float | None = None

    def do(self, actions: Sequence[Any]) -> list[Any]:
        for action in actions:
            match action:
                case SendMessage(message):
                    self.sent.append(message)
                case SetTimer(time):
                    self.alarm = time
                case ReadVersion(stream):
                    self.do(self.machine.version_read(stream, "3.5.8", self.now))
                case _:
                    pass
        self.seen += actions
        return list(actions)

    def watch(self, *, open_now: bool = True, **options: Any) -> Watcher:
        limits = {"buffer_events": 1000, "max_outage_seconds": None}
        limits = {name: options.pop(name, usual) for name, usual in limits.items()}
        watcher = Watcher(WatchCreateRequest(key=b"k", **{"fragment": True, **options}), **limits)
        actions = self.do(self.machine.add(watcher, self.now))
        if open_now and OpenStream() in actions:
            self.do(self.machine.opened(self.now))
        return watcher

    def created(self, watch_id: int = 0, revision: int = 10, **more: Any) -> None:
        self.hear(response(watch_id, revision, created=True, **more))

    def hear(self, message: WatchResponse) -> list[Any]:
        return self.do(self.machine.received(message, self.now))

    def lose(self, error: Exception | None = None) -> None:
        self.do(self.machine.on_stream_end(error, self.now))

    def reopen(self) -> None:
        """Advance the time to the next attempt, and open the stream."""
        assert self.alarm is not None
        self.now = self.alarm
        actions = self.do(self.machine.on_timer(self.now))
        assert OpenStream() in actions
        self.do(self.machine.opened(self.now))

    def taken(self, watcher: Watcher) -> list[int]:
        revisions = []
        while True:
            taken, actions = self.machine.take(watcher, self.now)
            self.do(actions)
            if taken is None:
                return revisions
            revisions.append(taken.revision if taken.events else -taken.revision)

    def creations(self) -> list[int]:
        """Return the start revisions of all creations since the last call."""
        starts = [
            m.create_request.start_revision for m in self.sent if m.HasField("create_request")
        ]
        self.sent.clear()
        return starts

    def cancellations(self) -> list[int]:
        ids = [m.cancel_request.watch_id for m in self.sent if m.HasField("cancel_request")]
        self.sent.clear()
        return ids


@pytest.fixture
def script() -> Script:
    return Script()


# Creation


def test_creations_are_serialized_if_the_server_chooses_the_ids(script: Script) -> None:
    """microsoft/etcd3#30, #33: concurrent creations took each other's ids."""
    first, second = script.watch(), script.watch()
    assert script.creations() == [0]
    script.created(watch_id=5)
    assert script.creations() == [0]
    script.created(watch_id=3)
    assert (first.watch_id, second.watch_id) == (5, 3)


def test_the_created_header_sets_the_start(script: Script) -> None:
    """Nothing between the creation and the first event is lost if the stream breaks there."""
    watcher = script.watch()
    script.created(revision=10)
    assert watcher.next_revision == 11
    script.creations()
    script.lose()
    script.reopen()
    assert script.creations() == [11]


def test_a_rejected_creation_ends_only_its_own_watch(script: Script) -> None:
    """#1227: created and canceled at once; the reason may be the text of a whole gRPC status."""
    denied, other = script.watch(), script.watch()
    reason = "rpc error: code = PermissionDenied desc = etcdserver: permission denied"
    script.hear(response(-1, 10, created=True, canceled=True, cancel_reason=reason))
    assert denied.state is WatcherState.ENDED
    assert isinstance(denied.error, PermissionDenied)
    assert denied.error.text == "etcdserver: permission denied"
    script.created(watch_id=0)
    assert other.state is WatcherState.LIVE
    script.do(script.machine.close(ClientClosed("closed")))
    assert isinstance(other.error, ClientClosed), "not the other watch's rejection, as in clientv3"


@pytest.mark.parametrize(
    ("reason", "kind"),
    [
        (
            "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token",
            Unauthenticated,
        ),
        ("etcdserver: mvcc: required revision has been compacted", Compacted),
        ("mvcc: watcher range is empty", WatchCanceled),
        ("", WatchCanceled),
    ],
)
def test_reasons_become_typed_errors(script: Script, reason: str, kind: type[Exception]) -> None:
    watcher = script.watch()
    script.hear(response(-1, 10, created=True, canceled=True, cancel_reason=reason))
    assert type(watcher.error) is kind


def test_a_watch_ended_during_its_creation_is_canceled_after_the_response(
    script: Script,
) -> None:
    watcher = script.watch()
    script.do(script.machine.remove(watcher, script.now))
    assert script.cancellations() == []
    script.created(watch_id=4)
    assert script.cancellations() == [4]
    assert watcher.error is None


def test_an_unanswered_creation_abandons_the_stream(script: Script) -> None:
    watcher = script.watch()
    assert script.alarm == script.now + CREATE_TIMEOUT_SECONDS
    script.now = script.alarm
    assert CancelStream(unanswered=True) in script.do(script.machine.on_timer(script.now))
    script.creations()
    script.reopen()
    assert script.creations() == [0]
    script.created()
    assert watcher.state is WatcherState.LIVE


# Resumption


def test_a_catching_up_watch_resumes_at_its_last_event_not_after_the_header(
    script: Script,
) -> None:
    """The header has the server's revision, not the batch's: do not resume after it."""
    watcher = script.watch(start_revision=2)
    script.created(revision=5000)
    script.hear(response(0, 5000, 2, 3, 4))
    script.creations()
    script.lose()
    script.reopen()
    assert (script.creations(), watcher.next_revision) == ([4], 5)
    assert script.taken(watcher) == [2, 3, 4]


def test_fragments_advance_only_by_whole_revisions(script: Script) -> None:
    """#729: one revision may carry several events, and a response may stop inside one."""
    watcher = script.watch(start_revision=2)
    script.created(revision=9)
    script.hear(response(0, 9, 2, 3, 3, fragment=True))
    assert script.taken(watcher) == [2], "3 may have more to come"
    script.lose()
    script.creations()
    script.reopen()
    assert script.creations() == [2]
    script.created(watch_id=1, revision=9)
    script.hear(response(1, 9, 2, 3, 3, fragment=True))
    script.hear(response(1, 9, 3, 4))
    taken = script.machine.take(watcher, script.now)[0]
    assert taken is not None
    assert (taken.revision, len(taken.events)) == (3, 3)
    assert script.taken(watcher) == [4]


def test_a_clean_end_of_the_stream_is_resumed_too(script: Script) -> None:
    """microsoft/etcd3#31, #72; aetcd: no more events after a normal end of the stream."""
    watcher = script.watch()
    script.created()
    script.creations()
    script.lose(None)
    script.reopen()
    assert script.creations() == [11]
    assert watcher.state is WatcherState.WAITING


def test_the_position_never_moves_back(script: Script) -> None:
    """etcd#20221: progress below a future start revision moved it back, and old events came."""
    watcher = script.watch(start_revision=100, progress_notify=True)
    script.created(revision=10)
    script.hear(response(0, 20))
    script.creations()
    script.lose()
    script.reopen()
    assert script.creations() == [100]
    script.created(revision=20)
    script.hear(response(0, 20, 19, 20))
    assert script.taken(watcher) == [-20], "the progress is new, the events are old"


def test_automatic_progress_moves_the_position(script: Script) -> None:
    watcher = script.watch(progress_notify=True)
    script.created(revision=10)
    script.hear(response(0, 40))
    assert watcher.next_revision == 41


def test_a_progress_request_survives_a_reconnection(script: Script) -> None:
    asked = script.watch()
    script.do(script.machine.ask_progress(asked, script.now))
    script.sent.clear()
    script.created()
    assert script.sent[-1].HasField("progress_request")
    script.lose()
    script.sent.clear()
    script.reopen()
    script.created(revision=11)
    assert script.sent[-1].HasField("progress_request")


def test_an_idle_watch_does_not_keep_its_last_events(script: Script) -> None:
    """A header keeps its whole message in memory, which can be megabytes."""
    watcher = script.watch()
    script.created(revision=10)
    script.hear(response(0, 15, 12, 15))
    taken, _ = script.machine.take(watcher, script.now)
    assert taken is not None
    assert taken.header is not None
    assert taken.header.revision == 15
    assert watcher.header is not None
    assert watcher.header.revision == 10, "that of the creation"


def test_only_the_latest_unread_progress_is_kept(script: Script) -> None:
    watcher = script.watch(progress_notify=True)
    script.created(revision=10)
    for revision in range(11, 50):
        script.hear(response(0, revision))
    assert script.taken(watcher) == [-49]


# Termination


def test_compaction_is_reported_after_the_buffered_events(script: Script) -> None:
    """#134: an endless loop, or no result, instead of an error."""
    watcher = script.watch(start_revision=2)
    script.created(revision=9)
    script.hear(response(0, 9, 2, 3))
    script.hear(response(0, 0, canceled=True, compact_revision=8))
    assert script.taken(watcher) == [2, 3]
    assert isinstance(watcher.error, Compacted)
    assert watcher.error.compact_revision == 8
    assert watcher.state is WatcherState.ENDED
    assert script.cancellations() == [0], "etcd keeps a compacted watch until then"


def test_a_wiped_cluster_is_detected(script: Script) -> None:
    """microsoft/etcd3#114: no events, because the remembered revision was in the future."""
    watcher = script.watch()
    script.created(revision=50)
    script.lose()
    script.reopen()
    assert ReadRevision(b"k") not in script.seen
    script.created(watch_id=0, revision=3)
    assert ReadRevision(b"k") in script.seen
    header = ResponseHeader(revision=4, cluster_id=CLUSTER)
    script.do(script.machine.revision_read(header, script.now))
    assert isinstance(watcher.error, HistoryLost)
    assert (watcher.error.known_revision, watcher.error.revision) == (50, 4)
    assert watcher.error.same_cluster


def test_a_lagging_member_is_not_mistaken_for_a_wiped_one(script: Script) -> None:
    watcher = script.watch()
    script.created(revision=50)
    script.lose()
    script.reopen()
    script.created(watch_id=0, revision=3)
    script.do(script.machine.revision_read(None, script.now))
    assert script.alarm is not None
    script.now = script.alarm
    script.seen.clear()
    script.do(script.machine.on_timer(script.now))
    assert ReadRevision(b"k") in script.seen, "the failed read is retried"
    script.do(script.machine.revision_read(ResponseHeader(revision=50), script.now))
    assert watcher.state is WatcherState.LIVE
    script.hear(response(0, 51, 51))
    assert script.taken(watcher) == [51]


def test_another_cluster_is_detected_at_once(script: Script) -> None:
    watcher = script.watch()
    script.created(revision=50)
    script.lose()
    script.reopen()
    script.sent.clear()
    script.created(watch_id=2, revision=80, cluster_id=CLUSTER + 1)
    assert isinstance(watcher.error, HistoryLost)
    assert not watcher.error.same_cluster
    assert script.cancellations() == [2]
    fresh = script.watch()
    script.created(watch_id=3, revision=80, cluster_id=CLUSTER + 1)
    assert fresh.state is WatcherState.LIVE


def test_a_server_that_is_not_etcd_ends_the_watches(script: Script) -> None:
    watcher = script.watch()
    error = NotEtcd("unknown service", code=12)  # type: ignore[arg-type]
    script.lose(error)
    assert watcher.error is error
    assert script.machine.phase is Phase.IDLE
    script.now += 10
    assert OpenStream() not in script.do(script.machine.on_timer(script.now))


def test_a_response_that_etcd_failed_to_fragment_is_requested_again(script: Script) -> None:
    watcher = script.watch(start_revision=5)
    script.created()
    for revision in range(5, 7 + MAX_OVERSIZED_RETRIES):  # separate incidents do not add up
        script.sent.clear()
        script.lose(OVERSIZED)
        script.reopen()
        start = max(5, revision - 1)
        assert script.creations() == [start]
        script.created()
        script.hear(response(0, 10, *range(start, revision + 1)))
        assert script.taken(watcher) == [revision]
        script.now += OVERSIZED_RESET_SECONDS + 1


@pytest.mark.parametrize("seconds_per_creation", [0, OVERSIZED_RESET_SECONDS])
def test_a_response_that_stays_too_large_ends_the_watches(script, seconds_per_creation):
    for _ in range(2):  # later watches get their own retries
        watchers, streams = [script.watch(), script.watch()], 0
        while watchers[0].error is None:
            if streams:
                script.reopen()
            streams += 1
            assert streams <= MAX_OVERSIZED_RETRIES + 1
            for watch_id in range(2):
                script.now += seconds_per_creation
                script.created(watch_id)
            script.lose(OVERSIZED)
        assert streams == MAX_OVERSIZED_RETRIES + 1
        assert [watcher.error for watcher in watchers] == [OVERSIZED, OVERSIZED]


def changes(watch_id, *revisions, kind=Event.PUT, previous=False, **more):
    """Return a response with updates or deletions of a key that was created at revision 2."""
    message = response(watch_id, 10, *revisions, **more)
    for each in message.events:
        each.type = kind
        each.kv.create_revision = 2 if kind == Event.PUT else 0
        if previous:
            each.prev_kv.value = b"old"
    return message


@pytest.mark.parametrize("kind", [Event.PUT, Event.DELETE])
def test_events_whose_prev_kv_etcd_omitted_are_requested_again(script, kind):
    watcher = script.watch(start_revision=5, prev_kv=True)
    script.created(0)
    script.sent.clear()
    script.hear(changes(0, 10, kind=kind))
    cancel, create = script.sent
    assert (cancel.WhichOneof("request_union"), cancel.cancel_request.watch_id) == (
        "cancel_request",
        0,
    )
    assert (create.create_request.start_revision, create.create_request.prev_kv) == (5, True)
    script.hear(changes(0, 11, kind=kind, previous=True))  # was already in flight
    script.hear(response(0, 11, canceled=True))
    assert script.taken(watcher) == []
    script.created(1, 11)
    script.hear(changes(1, 10, 11, kind=kind, previous=True))
    batches = iter(watcher.take, None)
    assert [(b.revision, b.events[0].prev_kv.value) for b in batches] == [
        (10, b"old"),
        (11, b"old"),
    ]


def test_a_later_fragment_without_prev_kv_repeats_only_undelivered_revisions(script):
    watcher = script.watch(start_revision=5, prev_kv=True)
    script.created(0)
    script.sent.clear()
    script.hear(response(0, 10, 5, 6, fragment=True))
    script.hear(changes(0, 6))
    assert script.creations() == [6]
    script.created(1)
    script.hear(response(1, 10, 6, fragment=True))
    script.hear(changes(1, 6, previous=True))
    assert [(b.revision, len(b.events)) for b in iter(watcher.take, None)] == [(5, 1), (6, 2)]


def test_a_compacted_prev_kv_is_requested_again_only_once(script):
    watcher = script.watch(start_revision=5, prev_kv=True)
    for watch_id in range(2):
        script.created(watch_id)
        script.hear(changes(watch_id, 5))
    assert script.creations() == [5, 5]
    assert script.taken(watcher) == [5]


@pytest.mark.parametrize(
    ("prev_kv", "events"),
    [
        pytest.param(False, changes(0, 5).events, id="not-requested"),
        pytest.param(True, [event(5)], id="new-key"),
        pytest.param(True, changes(0, 11).events, id="after-the-creation"),
        pytest.param(True, [*changes(0, 4).events, event(5)], id="before-the-position"),
        pytest.param(
            True, [*changes(0, 5).events, *changes(0, 6, previous=True).events], id="option-honored"
        ),
    ],
)
def test_other_events_without_prev_kv_are_delivered_at_once(script, prev_kv, events):
    watcher = script.watch(start_revision=5, prev_kv=prev_kv)
    script.created(0)
    script.hear(WatchResponse(events=events))
    assert script.creations() == [5]
    assert script.taken(watcher)[-1] == events[-1].kv.mod_revision


def test_an_oversized_response_is_final_without_fragments(script: Script) -> None:
    watcher = script.watch(fragment=False)
    script.created()
    script.lose(OVERSIZED)
    assert watcher.error is OVERSIZED


def test_an_outage_can_be_limited(script: Script) -> None:
    """etcd#8980, #88: a watch that never fails when no server can be reached."""
    patient, hasty = script.watch(), script.watch(max_outage_seconds=3.0)
    script.created(0, 10)
    script.created(1, 20)
    script.lose()
    began = script.now
    while hasty.state is not WatcherState.ENDED:
        assert script.alarm is not None
        assert script.alarm <= began + 3.0
        script.now = script.alarm
        script.do(script.machine.on_timer(script.now))
        script.lose(ConnectionError("refused"))
    assert script.now == began + 3.0
    assert isinstance(hasty.error, WatchInterrupted)
    assert hasty.error.next_revision == 21
    assert patient.state is WatcherState.WAITING


# Limits


def test_a_full_watch_is_paused_and_resumed_without_loss(script: Script) -> None:
    """#291: unread queues grew; to stop reading the stream would stall the other watches."""
    slow, quick = script.watch(buffer_events=4), script.watch()
    script.created(0, 10)
    script.created(1, 10)
    script.sent.clear()
    script.hear(response(0, 20, 11, 12, 12, 13, 14))
    assert slow.state is WatcherState.PAUSED
    assert script.cancellations() == [0]
    script.hear(response(0, 21, 15))
    assert script.cancellations() == [], "one cancellation is enough"
    script.hear(response(1, 21, 15))
    assert script.taken(quick) == [15]
    script.hear(response(0, 0, canceled=True))
    taken, actions = script.machine.take(slow, script.now)
    script.do(actions)
    assert isinstance(taken, RawBatch)
    assert taken.revision == 11
    assert script.creations() == [], "more than half is still unread"
    taken, actions = script.machine.take(slow, script.now)
    script.do(actions)
    assert taken is not None
    assert len(taken.events) == 2
    assert script.creations() == [15], "it resumes after the last queued event"


def test_a_watch_paused_within_a_revision_gets_that_revision_again(script: Script) -> None:
    slow = script.watch(buffer_events=2)
    script.created(0, 10)
    script.creations()
    script.hear(response(0, 20, 11, 12, 13, 13, fragment=True))
    assert slow.state is WatcherState.PAUSED
    assert script.taken(slow) == [11, 12]
    assert script.creations() == [13]


def test_closing_the_machine_ends_a_paused_watch(script):
    slow = script.watch(buffer_events=1)
    script.created(0, 10)
    script.hear(response(0, 12, 11, 12))
    assert slow.state is WatcherState.PAUSED
    script.do(script.machine.close(closed := ClientClosed("closed")))
    assert slow.error is closed


def test_paused_watches_alone_need_no_stream(script: Script) -> None:
    slow = script.watch(buffer_events=1)
    script.created(0, 10)
    script.hear(response(0, 12, 11, 12))
    script.lose()
    assert script.machine.phase is Phase.IDLE
    script.seen.clear()
    assert script.taken(slow) == [11, 12]
    assert OpenStream() in script.seen


def test_a_closed_watch_is_canceled_once_although_events_follow(script: Script) -> None:
    watcher = script.watch()
    script.created(0, 10)
    script.sent.clear()
    script.do(script.machine.remove(watcher, script.now))
    script.hear(response(0, 11, 11))
    script.hear(response(0, 12, 12))
    assert script.cancellations() == [0]


# The stream


def test_an_unused_stream_is_canceled_after_a_while(script: Script) -> None:
    watcher = script.watch()
    script.created()
    script.do(script.machine.remove(watcher, script.now))
    assert script.cancellations() == [0]
    assert script.alarm == script.now + 5.0
    script.now = script.alarm
    assert CancelStream() in script.do(script.machine.on_timer(script.now))
    assert script.machine.phase is Phase.IDLE
    assert OpenStream() in script.do(
        script.machine.add(Watcher(WatchCreateRequest(), buffer_events=1), 0)
    )


def test_backoff_grows_and_resets_after_a_healthy_stream(script: Script) -> None:
    """#258, #152: a reconnect loop without backoff. A short-lived stream does not reset it."""
    script.watch()
    pauses = []
    for _ in range(12):
        script.created()
        script.lose()
        assert script.alarm is not None
        pauses.append(script.alarm - script.now)
        script.reopen()
    assert pauses[0] <= 0.02
    assert all(1.0 <= pause <= 2.0 for pause in pauses[8:])
    script.created()
    script.now += 1.5
    script.lose()
    assert script.alarm is not None
    assert script.alarm - script.now <= 0.02


def test_subscribers_are_notified_when_the_machine_closes(script: Script) -> None:
    watchers = [script.watch() for _ in range(3)]
    script.created(0)
    script.seen.clear()
    script.do(script.machine.close(ClientClosed("closed")))
    woken = {a.subject for a in script.seen if isinstance(a, Notify)}
    assert woken == set(watchers)
    assert script.seen[-2:] == [CancelStream(), SetTimer(None)]
