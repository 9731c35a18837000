"""Watches on a model of etcd with random faults deliver exactly the history.

The model keeps etcd's own rules (reference: etcd's watchable store): synced watchers get one
response for each revision; those that catch up get several at once, with the *current* revision in
the header; only fragments split a revision; the created response comes first. The stream
may break anywhere, which loses what was sent last, and is opened to a member that may lag.
"""

from collections import deque
from dataclasses import dataclass, field
from random import Random
from typing import Any

from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import Bundle, RuleBasedStateMachine, initialize, invariant, rule

from etcd_pinwheel.client.errors import Compacted
from etcd_pinwheel.client.streams.stream import CancelStream, OpenStream, SendMessage, SetTimer
from etcd_pinwheel.client.watch.machine import WatchMachine
from etcd_pinwheel.client.watch.reads import ReadRevision, ReadVersion
from etcd_pinwheel.client.watch.watcher import RawBatch, Watcher, WatcherState
from etcd_pinwheel.protos.etcdserverpb import (
    ResponseHeader,
    WatchCreateRequest,
    WatchRequest,
    WatchResponse,
)
from etcd_pinwheel.protos.mvccpb import Event, KeyValue
from tests.support.effort import scaled

KEYS = (b"a", b"a\0", b"c")
Change = tuple[int, bytes]


@dataclass
class ServerWatcher:
    key: bytes
    range_end: bytes
    next_revision: int

    def wants(self, key: bytes) -> bool:
        end = self.range_end or self.key + b"\0"
        return self.key <= key and (end == b"\0" or key < end)


@dataclass
class FakeEtcd:
    """A cluster's history, and the one stream that the client has open, to one member."""

    random: Random
    uses_requested_ids: bool
    revision: int = 1
    applied: int = 1
    """The revision that the member has applied. Invariant: compacted <= applied <= revision."""
    compacted: int = 0
    history: list[Change] = field(default_factory=list)
    watchers: dict[int, ServerWatcher] | None = None
    """None: there is no stream."""
    wire: deque[WatchResponse] = field(default_factory=deque)
    next_id: int = 0

    def header(self) -> ResponseHeader:
        return ResponseHeader(revision=self.applied, cluster_id=7)

    def commit(self, keys: list[bytes]) -> None:
        self.applied += self.applied == self.revision
        self.revision += 1
        self.history += [(self.revision, key) for key in keys]

    def open(self, lag: int = 0) -> None:
        self.watchers, self.next_id = {}, 0
        self.wire.clear()
        self.applied = max(self.revision - lag, self.compacted, 1)

    def catch_up(self) -> None:
        self.applied = self.revision

    def cut(self) -> None:
        self.watchers = None
        self.wire.clear()

    def handle(self, request: WatchRequest) -> None:
        assert self.watchers is not None
        if request.HasField("create_request"):
            self._create(request.create_request)
        elif request.HasField("cancel_request"):
            watch_id = request.cancel_request.watch_id
            if self.watchers.pop(watch_id, None):
                reply = WatchResponse(header=self.header(), watch_id=watch_id, canceled=True)
                self.wire.append(reply)
        elif all(w.next_revision > self.applied for w in self.watchers.values()):
            self.wire.append(WatchResponse(header=self.header(), watch_id=-1))

    def _create(self, request: WatchCreateRequest) -> None:
        assert self.watchers is not None
        if not (watch_id := self.uses_requested_ids and request.watch_id):
            watch_id, self.next_id = self.next_id, self.next_id + 1
        start = request.start_revision or self.applied + 1
        self.watchers[watch_id] = ServerWatcher(request.key, request.range_end, start)
        self.wire.append(WatchResponse(header=self.header(), watch_id=watch_id, created=True))

    def serve(self) -> None:
        """Send the next response to a random watcher."""
        if not self.watchers:
            return
        watch_id, watcher = self.random.choice(sorted(self.watchers.items()))
        if watcher.next_revision < self.compacted:
            del self.watchers[watch_id]
            self.wire.append(
                WatchResponse(watch_id=watch_id, canceled=True, compact_revision=self.compacted)
            )
        elif watcher.next_revision > self.applied:
            self.wire.append(WatchResponse(header=self.header(), watch_id=watch_id))
        else:
            self._send_events(watch_id, watcher)

    def _send_events(self, watch_id: int, watcher: ServerWatcher) -> None:
        limit = self.random.choice([1, 2, 5, 1000])
        revisions = range(watcher.next_revision, self.applied + 1)[:limit]
        watcher.next_revision = revisions[-1] + 1
        changes = [c for c in self.history if c[0] in revisions and watcher.wants(c[1])]
        pieces = self._cut_into_fragments(changes)
        for number, piece in enumerate(pieces, 1):
            self.wire.append(
                WatchResponse(
                    header=self.header(),
                    watch_id=watch_id,
                    fragment=number < len(pieces),
                    events=[Event(kv=KeyValue(key=k, mod_revision=r)) for r, k in piece],
                )
            )

    def _cut_into_fragments(self, changes: list[Change]) -> list[list[Change]]:
        if not changes:
            return []
        size = self.random.choice([1, 2, 3, 1000])
        return [changes[i : i + size] for i in range(0, len(changes), size)]


@dataclass(eq=False)
class Client:
    """The consumer of a watch, with its request and the events it received."""

    watcher: Watcher
    key: bytes
    every_key: bool
    start: int
    """The first expected revision. 0 until the created response resolves "from now on"."""
    got: list[RawBatch] = field(default_factory=list)

    def changes(self) -> list[Change]:
        return [(e.kv.mod_revision, e.kv.key) for taken in self.got for e in taken.events]


class Resumption(RuleBasedStateMachine):
    clients = Bundle("clients")

    @initialize(seed=st.integers(0, 2**32), is_proxied=st.booleans())
    def begin(self, seed: int, is_proxied: bool) -> None:
        self.now = 0.0
        self.alarm: float | None = None
        self.opening = False
        self.read_from: int | None = None
        """The revision at which the read in flight was requested, or None if there is none."""
        self.etcd = FakeEtcd(Random(seed), uses_requested_ids=not is_proxied)
        self.machine = WatchMachine(Random(seed))
        self.everyone: list[Client] = []
        self.largest = 1
        """The number of events in the largest message."""

    # The server and the connection

    @rule(keys=st.lists(st.sampled_from(KEYS), min_size=1, max_size=5, unique=True))
    def commit(self, keys: list[bytes]) -> None:
        self.etcd.commit(keys)

    @rule(times=st.integers(1, 6))
    def serve(self, times: int) -> None:
        for _ in range(times):
            self.etcd.serve()

    @rule(count=st.integers(1, 8))
    def deliver(self, count: int) -> None:
        for _ in range(min(count, len(self.etcd.wire))):
            message = self.etcd.wire.popleft()
            self.largest = max(self.largest, len(message.events))
            unpinned = [c for c in self.everyone if c.watcher.next_revision == 0]
            self.perform(self.machine.received(message, self.now))
            for client in unpinned:
                if client.watcher.created:
                    client.start = message.header.revision + 1

    @rule(error=st.sampled_from([None, ConnectionError("reset")]))
    def cut(self, error: Exception | None) -> None:
        if self.etcd.watchers is not None:
            self.etcd.cut()
            self.perform(self.machine.on_stream_end(error, self.now))

    @rule(works=st.booleans())
    def connect(self, works: bool, lag: int = 0) -> None:
        if not self.opening:
            return
        self.opening = False
        if works:
            self.etcd.open(lag)
            self.perform(self.machine.opened(self.now))
        else:
            self.perform(self.machine.on_stream_end(ConnectionError("refused"), self.now))

    @rule(lag=st.integers(0, 3))
    def fail_over(self, lag: int) -> None:
        self.cut(None)
        self.time_passes(3.0)
        self.connect(True, lag)
        self.deliver(1)

    @rule()
    def catch_up(self) -> None:
        self.etcd.catch_up()

    @rule(works=st.booleans(), share=st.floats(0, 1))
    def answer_read(self, works: bool, share: float = 0.0) -> None:
        """Complete the read with any revision since it was requested."""
        if self.read_from is None:
            return
        gained = round(share * (self.etcd.revision - self.read_from))
        header = ResponseHeader(revision=self.read_from + gained) if works else None
        self.read_from = None
        self.perform(self.machine.revision_read(header, self.now))

    @rule(seconds=st.sampled_from([0.0, 0.01, 0.5, 3.0, 10.0]))
    def time_passes(self, seconds: float) -> None:
        self.now += seconds
        if self.alarm is not None and self.alarm <= self.now:
            self.alarm = None
            self.perform(self.machine.on_timer(self.now))

    @rule(share=st.floats(0, 1))
    def compact(self, share: float) -> None:
        self.etcd.compacted = max(self.etcd.compacted, int(self.etcd.applied * share))

    # The users

    @rule(
        target=clients,
        key=st.sampled_from(KEYS),
        every_key=st.booleans(),
        ahead=st.integers(-3, 3),
        buffer_events=st.sampled_from([1, 3, 1000]),
    )
    def watch(self, key: bytes, every_key: bool, ahead: int, buffer_events: int) -> Client:
        start = 0 if ahead == 0 else max(self.etcd.compacted + 1, self.etcd.revision + ahead)
        key, range_end = (b"\0", b"\0") if every_key else (key, b"")
        request = WatchCreateRequest(
            key=key, range_end=range_end, start_revision=start, fragment=True
        )
        watcher = Watcher(request, buffer_events=buffer_events)
        client = Client(watcher, key, every_key, start)
        self.everyone.append(client)
        self.perform(self.machine.add(watcher, self.now))
        return client

    @rule(client=clients, count=st.integers(1, 5))
    def take(self, client: Client, count: int) -> None:
        for _ in range(count):
            taken, actions = self.machine.take(client.watcher, self.now)
            self.perform(actions)
            if taken is not None:
                client.got.append(taken)

    @rule(client=clients)
    def ask_progress(self, client: Client) -> None:
        self.perform(self.machine.ask_progress(client.watcher, self.now))

    @rule(client=clients)
    def leave(self, client: Client) -> None:
        self.perform(self.machine.remove(client.watcher, self.now))
        if client in self.everyone:
            self.everyone.remove(client)

    # Invariants

    @invariant()
    def buffers_are_bounded(self) -> None:
        for client in getattr(self, "everyone", ()):
            held = client.watcher._buffered + len(client.watcher._incomplete)
            assert held < client.watcher.buffer_events + self.largest + len(KEYS)

    def teardown(self) -> None:
        if hasattr(self, "etcd"):
            self.heal()
            for client in self.everyone:
                self.take(client, 1000)
            for client in self.everyone:
                self.check(client)

    def heal(self) -> None:
        """Let everything arrive that was not delivered yet."""
        for _ in range(1000):
            if self.at_rest():
                return
            self.connect(True)
            self.catch_up()
            self.answer_read(True)
            self.serve(3)
            self.deliver(1000)
            for client in self.everyone:
                self.take(client, 20)
            self.time_passes(3.0)

    def at_rest(self) -> bool:
        idle = self.read_from is None and all(
            w.next_revision > self.etcd.revision for w in (self.etcd.watchers or {}).values()
        )
        states = {client.watcher.state for client in self.everyone}
        return idle and not self.etcd.wire and states <= {WatcherState.LIVE, WatcherState.ENDED}

    def check(self, client: Client) -> None:
        watcher, got = client.watcher, client.changes()
        expected = [
            (revision, key)
            for revision, key in self.etcd.history
            if revision >= client.start and (client.every_key or key == client.key)
        ]
        if watcher.state is WatcherState.ENDED:
            assert isinstance(watcher.error, Compacted), watcher.error
            assert got == expected[: len(got)]
            assert watcher.next_revision < self.etcd.compacted
        else:
            assert watcher.state is WatcherState.LIVE
            assert got == expected
        revisions = [taken.revision for taken in client.got if taken.events]
        assert revisions == sorted(set(revisions)), "a revision was split or repeated"

    def perform(self, actions: Any) -> None:
        for action in actions:
            match action:
                case OpenStream():
                    assert not self.opening
                    self.opening = True
                case SendMessage(message):
                    self.etcd.handle(message)
                case CancelStream():
                    self.opening = False
                    self.etcd.cut()
                case SetTimer(time):
                    self.alarm = time
                case ReadRevision():
                    assert self.read_from is None
                    self.read_from = self.etcd.revision
                case _:
                    pass
        for action in actions:
            if isinstance(action, ReadVersion):
                self.perform(self.machine.version_read(action.stream, "3.7.0", self.now))


Resumption.TestCase.settings = settings(max_examples=scaled(15, 100), stateful_step_count=60)
test_resumption = Resumption.TestCase
