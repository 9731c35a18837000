"""A watch machine connected to a model of one etcd member. No I/O, no clock."""

from bisect import bisect_left
from collections import deque
from math import inf
from random import Random

from etcd_pinwheel.client.server_profile import Profile
from etcd_pinwheel.client.streams.stream import CancelStream, OpenStream, SendMessage, SetTimer
from etcd_pinwheel.client.watch.machine import WatchMachine
from etcd_pinwheel.client.watch.private_range import BATCH_REVISIONS
from etcd_pinwheel.client.watch.quirks import Quirks
from etcd_pinwheel.client.watch.reads import (
    RangeSummary,
    ReadRevision,
    ReadVersion,
    Summaries,
    SummarizeRange,
)
from etcd_pinwheel.client.watch.watcher import Watcher
from etcd_pinwheel.protos.etcdserverpb import ResponseHeader, WatchCreateRequest, WatchResponse
from etcd_pinwheel.protos.mvccpb import Event, KeyValue

MEMBER_ID = 3


class _OnEtcd(Quirks):
    profile = expected = property(lambda self: Profile.ETCD, lambda self, found: None)


def without_probes(machine):
    """Return the machine as if it knew that its server is etcd, for tests that script watch IDs."""
    machine._quirks.__class__ = _OnEtcd
    return machine


class Member:
    """A store and one watch stream, with the rules of etcd's watchable store."""

    def __init__(self):
        self.version = "3.7.0"
        self.uses_requested_ids = True
        self.first_id = 0
        self.denied = set()
        """The keys that may not be watched."""
        self.denies_ranges = False
        self.max_events = BATCH_REVISIONS
        """A larger response silences the watch, like one that exceeds grpc-proxy's size limit."""
        self.shared_ranges = set()
        """The ranges that another client of grpc-proxy watches. A watch on one of them is merged
        into that client's after its first response."""
        self.revision = 1
        self.compacted = 0
        self.history = []
        self.requests = []
        self.open_stream()

    def open_stream(self):
        self.responses = deque()
        self.watches = {}
        """The create requests by ID. A compacted watch stays here until it is canceled."""
        self._positions = {}
        self._next_id = self.first_id

    def write(self, key, value=b"", kind=Event.PUT):
        self.revision += 1
        kv = KeyValue(key=key, value=value, mod_revision=self.revision)
        self.history.append(Event(type=kind, kv=kv))
        self._send_events()

    def restore(self, revision):
        self.revision = revision
        self.history = [each for each in self.history if each.kv.mod_revision <= revision]

    def summary(self, key, revision):
        if not max(self.compacted, 1) <= revision <= self.revision:
            return None
        events = [e for e in self.history if e.kv.key == key and e.kv.mod_revision <= revision]
        newest = events[-1].kv.mod_revision if events and events[-1].type == Event.PUT else 0
        header = ResponseHeader(revision=self.revision, cluster_id=7)
        return RangeSummary(int(newest > 0), newest, header)

    def silence(self):
        """Stop serving the watches without an error, like grpc-proxy."""
        self._positions.clear()

    def notify_progress(self):
        for watch_id in self._positions:
            if self.watches[watch_id].progress_notify:
                self._respond(watch_id)

    def handle(self, request):
        self.requests.append(request)
        if request.HasField("create_request"):
            self._create(request.create_request)
        elif request.HasField("cancel_request"):
            self._positions.pop(watch_id := request.cancel_request.watch_id, None)
            if self.watches.pop(watch_id, None):
                self._respond(watch_id, canceled=True)
        elif all(
            watch_id in self._positions and watch.start_revision <= self.revision
            for watch_id, watch in self.watches.items()
        ):
            self._respond(-1)

    def _create(self, request):
        if request.start_revision < 0:
            self._respond(-1, created=True, canceled=True, cancel_reason="invalid revision")
            return
        if request.key in self.denied or (self.denies_ranges and request.range_end):
            reason = "etcdserver: permission denied"
            self._respond(-1, created=True, canceled=True, cancel_reason=reason)
            return
        if not (watch_id := self.uses_requested_ids and request.watch_id):
            watch_id, self._next_id = self._next_id, self._next_id + 1
        self.watches[watch_id] = request
        self._respond(watch_id, created=True)
        if 0 < request.start_revision < self.compacted:
            self._respond(watch_id, canceled=True, compact_revision=self.compacted)
        else:
            self._positions[watch_id] = request.start_revision or self.revision + 1
            self._send_events([watch_id])

    def _send_events(self, watch_ids=()):
        for watch_id in watch_ids or self._positions:
            watch, position = self.watches[watch_id], self._positions[watch_id]
            key, end = watch.key, watch.range_end or watch.key + b"\0"
            first = bisect_left(self.history, position, key=lambda e: e.kv.mod_revision)
            events = [e for e in self.history[first:] if key <= e.kv.key < end]
            # Older releases also compact a deletion at the compaction revision (etcd#18089)
            events = [e for e in events if e.type == e.PUT or e.kv.mod_revision > self.compacted]
            self._positions[watch_id] = max(position, self.revision + 1)
            if (key, watch.range_end) in self.shared_ranges:
                events = events[:BATCH_REVISIONS]
            if len(events[:BATCH_REVISIONS]) > self.max_events:
                self._positions[watch_id], events = inf, []
            for first in range(0, len(events), BATCH_REVISIONS):
                self._respond(watch_id, events=events[first : first + BATCH_REVISIONS])

    def _respond(self, watch_id, **fields):
        header = ResponseHeader(revision=self.revision, cluster_id=7, member_id=MEMBER_ID)
        if "cancel_reason" in fields and not self.uses_requested_ids:
            header.Clear()  # grpc-proxy makes its own rejections
        self.responses.append(WatchResponse(header=header, watch_id=watch_id, **fields))


class WatchScript:
    """A fake pump. Responses arrive only in :meth:`round_trip` and the methods that call it."""

    def __init__(self):
        self.machine = WatchMachine(Random(1))
        self.member = Member()
        self.now = 100.0
        self.alarm = None
        self.streams = self.version_reads = self.range_reads = self.read_seconds = 0
        self.revision_reads = []
        """The reads that have not been answered."""

    def do(self, actions):
        for action in actions:
            match action:
                case SendMessage(message):
                    self.member.handle(message)
                case SetTimer(time):
                    self.alarm = time
                case CancelStream():
                    self.member.open_stream()
                case ReadRevision():
                    self.revision_reads.append(action)
        for action in actions:
            match action:
                case OpenStream():
                    self.streams += 1
                    self.do(self.machine.opened(self.now))
                case SummarizeRange(key, _, revision):
                    self.range_reads += 1
                    self.pass_time(self.read_seconds)
                    revisions = revision, self.member.revision
                    found = (self.member.summary(key, each) for each in revisions)
                    summaries = Summaries(*found, self.read_seconds)
                    self.do(self.machine.range_summarized(summaries, self.now))
                case ReadVersion(stream):
                    self.version_reads += 1
                    self.do(self.machine.version_read(stream, self.member.version, self.now))

    def add(self, key=b"k", *, start_revision=0, progress_notify=False, **options):
        """Start a watch without waiting for its creation."""
        request = WatchCreateRequest(
            key=key, start_revision=start_revision, progress_notify=progress_notify
        )
        watcher = Watcher(request, **{"buffer_events": 1000, **options})
        self.do(self.machine.add(watcher, self.now))
        return watcher

    def watch(self, key=b"k", **options):
        watcher = self.add(key, **options)
        self.settle()
        return watcher

    def write(self, key=b"k", value=b"", *, times=1, kind=Event.PUT):
        for _ in range(times):
            self.member.write(key, value, kind)
            self.settle()

    def round_trip(self):
        """Deliver the responses that are in flight now."""
        responses = self.member.responses
        for _ in range(len(responses)):
            if responses is self.member.responses:
                self.do(self.machine.received(responses.popleft(), self.now))

    def settle(self):
        """Deliver responses until there are none, and return the number of round trips."""
        round_trips = 0
        while self.member.responses:
            self.round_trip()
            round_trips += 1
        return round_trips

    def disconnect(self, error=None):
        self.member.open_stream()
        self.do(self.machine.on_stream_end(error, self.now))

    def reconnect(self):
        """Advance the time until a new stream opens. No response is delivered."""
        streams, deadline = self.streams, self.now + 60
        while self.streams == streams:
            assert self.now < deadline, "no stream was opened"
            self.wake()

    def wake(self):
        assert self.alarm >= self.now, "a timer in the past is a busy loop"
        self.now, self.alarm = self.alarm, None
        self.do(self.machine.on_timer(self.now))

    def pass_time(self, seconds):
        end = self.now + seconds
        while self.alarm is not None and self.alarm <= end:
            self.wake()
            self.settle()
        self.now = max(self.now, end)

    def answer_read(self, revision):
        self.revision_reads.pop()
        self.do(self.machine.revision_read(ResponseHeader(revision=revision), self.now))

    def sent(self, kind):
        """Return the requests of a kind, such as "create", and forget all requests."""
        requests, self.member.requests = self.member.requests, []
        field = f"{kind}_request"
        return [getattr(each, field) for each in requests if each.HasField(field)]

    def take(self, watcher):
        batch, actions = self.machine.take(watcher, self.now)
        self.do(actions)
        self.settle()
        return batch

    def taken(self, watcher):
        """Consume everything, and return the revisions. Progress notifications are negative."""
        batches = iter(lambda: self.take(watcher), None)
        return [batch.revision if batch.events else -batch.revision for batch in batches]
