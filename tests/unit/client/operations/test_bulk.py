"""The scheduling of bulk operations, against a model of etcd that responds in any order."""

import itertools
import tracemalloc
from collections import UserDict, deque
from random import Random
from types import MappingProxyType

import pytest

from etcd_pinwheel import (
    AnswerLost,
    BulkWriteError,
    ClientClosed,
    Compacted,
    InvalidArgument,
    NotSent,
    Refused,
    ReplyTooLarge,
    RequestTooLarge,
    TimedOut,
)
from etcd_pinwheel.balancers.api import Consistency
from etcd_pinwheel.client.error_handler.request_kinds import pick_info_of
from etcd_pinwheel.client.operations.batching import MAX_BATCH_BYTES
from etcd_pinwheel.client.operations.bulk import (
    FIRST_READ_KEYS,
    MAX_RESTARTS,
    DeleteMany,
    GetMany,
    PutMany,
)
from etcd_pinwheel.client.operations.bulk_window import Window
from etcd_pinwheel.client.runtime.flow import AttemptFailed
from etcd_pinwheel.protos import errors as table
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import TxnResponse
from etcd_pinwheel.protos.rpcs import KV_TXN
from tests.support.client.harness import A, B, ClientHarness

DEFAULTS = {
    GetMany: {"revision": 0, "serializable": False},
    PutMany: {"lease": None, "retry": None},
    DeleteMany: {"retry": None},
}


def rejection(row):
    return AttemptFailed(row.wire_code, row.text)


class Model:
    """A store with etcd's limits. Each revision is a snapshot of all keys."""

    def __init__(self, contents=(), *, max_ops=128, max_bytes=2**21, max_receive_bytes=2**31):
        self.snapshots = [{}, dict(contents)]
        self.compacted = 0
        self.limits = max_ops, max_bytes, max_receive_bytes
        self.harness = ClientHarness("round_robin", A, B)
        self.harness.channel.sampled_version = "3.7.0"
        self.max_in_flight = 0

    @property
    def requests(self):
        return [step.request for step in self.harness.sent]

    def compact(self):
        """Change every value, and discard the earlier revisions."""
        self.compacted = len(self.snapshots)
        self.snapshots.append(dict.fromkeys(self.snapshots[-1], b"%d" % self.compacted))

    def respond(self, step):
        request, (max_ops, max_bytes, max_receive_bytes) = step.request, self.limits
        if len(request.success) > max_ops:
            return rejection(table.TOO_MANY_OPS)
        if request.ByteSize() > max_bytes:
            return rejection(table.REQUEST_TOO_LARGE)
        response, after = TxnResponse(header={"cluster_id": 1}), dict(self.snapshots[-1])
        for op in request.success:
            if key := op.request_put.key:
                after[key] = op.request_put.value
            elif key := op.request_delete_range.key:
                deleted = after.pop(key, None) is not None
                response.responses.add().response_delete_range.deleted = deleted
            elif 0 < op.request_range.revision < self.compacted:
                return rejection(table.COMPACTED)
            else:
                read, kvs = op.request_range, response.responses.add().response_range.kvs
                if (value := self.snapshots[read.revision or -1].get(read.key)) is not None:
                    kvs.add(key=read.key, value=value)
        if after != self.snapshots[-1]:
            self.snapshots.append(after)
        response.header.revision = len(self.snapshots) - 1
        if response.ByteSize() > max_receive_bytes:
            return AttemptFailed(Code.RESOURCE_EXHAUSTED, "Received message larger than max")
        return response

    def start(self, kind, given, caller=None, **options):
        common = {"batch_size": None, "concurrency": 4, "timeout": None}
        bulk = kind(caller or self.harness.call, given, **common | DEFAULTS[kind] | options)
        bulk.input.open(allow_async=False)
        return bulk

    def send(self, operation, caller=None):
        try:
            return self.harness.run_flow(operation(caller or self.harness.call), self.respond)
        except Exception as error:
            return error

    def run(self, kind, given, *, seed=0, fault=lambda batch: None, caller=None, **options):
        """Run an operation. ``fault`` may return an error in place of a batch's response."""
        bulk, random, in_flight = self.start(kind, given, caller, **options), Random(seed), []
        while not bulk.is_finished:
            if bulk.needs_input:
                bulk.input.fill()
            in_flight += iter(bulk.take, None)
            self.max_in_flight = max(self.max_in_flight, len(in_flight))
            if bulk.must_wait:
                batch, operation = in_flight.pop(random.randrange(len(in_flight)))
                bulk.settle(batch, fault(batch) or self.send(operation, caller))
        return bulk.result()


def pairs(count, value=b"v"):
    return [(b"%04d" % number, value) for number in range(count)]


def test_batches_fill_the_default_limit_and_overlap():
    model = Model()
    result = model.run(PutMany, iter(pairs(700)))
    assert sorted(len(request.success) for request in model.requests) == [60, *[128] * 5]
    assert (model.max_in_flight, result.count, result.revision) == (4, 700, 7)


def test_exactly_once_leaves_room_for_the_marker():
    batch, _ = Model().start(PutMany, pairs(128), retry="exactly_once").take()
    assert len(batch.items) == 127


def test_batch_size_includes_the_namespace_prefix():
    model = Model(max_bytes=MAX_BATCH_BYTES)
    model.run(PutMany, pairs(30), caller=model.harness.call.within(b"p" * 100_000))
    assert max(len(request.success) for request in model.requests) == 10


@pytest.mark.parametrize("limits", [{"max_ops": 10}, {"max_bytes": 200}])
def test_lower_limits_are_learned_once(limits):
    model = Model(**limits)
    model.run(PutMany, pairs(400), concurrency=1)
    assert model.snapshots[-1] == dict(pairs(400))
    assert len(model.requests) - (len(model.snapshots) - 2) == 4  # 128, 64, 32 and 16 keys


def test_an_oversized_item_fails_alone():
    model = Model(max_bytes=200)
    with pytest.raises(BulkWriteError) as raised:
        model.run(PutMany, [("a", "1"), ("b", "2" * 200), ("c", "3")], concurrency=1)
    assert isinstance(raised.value.__cause__, RequestTooLarge)
    assert (raised.value.written, raised.value.not_written) == ((b"a",), (b"b", b"c"))


@pytest.mark.parametrize("seed", range(10))
def test_last_value_wins_in_any_order_of_responses(seed):
    random, model = Random(seed), Model(max_ops=3)
    items = [(b"%d" % random.randrange(30), b"%d" % number) for number in range(60)]
    assert model.run(PutMany, iter(items), seed=seed, batch_size=8).count == 60
    assert model.snapshots[-1] == dict(items)
    assert model.max_in_flight > 1


@pytest.mark.parametrize(
    ("error", "outcome"),
    [
        (NotSent("", code=Code.UNAVAILABLE), "not_written"),
        (Refused("", code=Code.INVALID_ARGUMENT), "not_written"),
        (TimedOut("", code=Code.DEADLINE_EXCEEDED), "unknown"),
        (ClientClosed(""), "unknown"),
        (RuntimeError("from an interceptor"), "unknown"),
        (AnswerLost(5, "", rpc=""), "written"),
    ],
)
@pytest.mark.parametrize("seed", range(3))
def test_every_key_has_one_outcome(error, outcome, seed):
    model, items = Model(), pairs(40)
    with pytest.raises(BulkWriteError) as raised:
        model.run(PutMany, items, seed=seed, batch_size=2, fault=lambda b: b.start == 6 and error)
    report, failed = raised.value, {b"0006", b"0007"}
    assert report.__cause__ is error
    assert failed <= set(getattr(report, outcome))
    assert set(report.unknown) <= failed
    assert set(report.written) - failed == model.snapshots[-1].keys()
    assert sorted(report.written + report.not_written + report.unknown) == list(dict(items))
    assert list(report.unfinished) == [item for item in items if item[0] not in report.written]
    assert report.exhausted


class Rows:
    """A collection that implements no abstract base class beyond Sized and Iterable."""

    def __init__(self, items):
        self._items = list(items.items())

    def __len__(self):
        return len(self._items)

    def __iter__(self):
        return iter(self._items)


@pytest.mark.parametrize(
    "collect",
    [MappingProxyType, UserDict, Rows, lambda d: deque(d.items()), lambda d: UserDict(d).items()],
)
def test_every_item_of_a_collection_is_reported(collect):
    items, refused = pairs(40), Refused("", code=Code.INVALID_ARGUMENT)
    with pytest.raises(BulkWriteError) as raised:
        Model().run(PutMany, collect(dict(items)), batch_size=2, fault=lambda _: refused)
    report = raised.value
    assert (list(report.unfinished), report.exhausted, report.unread) == (items, True, ())


def test_a_repeated_key_is_not_written_after_an_unknown_outcome():
    lost = TimedOut("", code=Code.DEADLINE_EXCEEDED)
    with pytest.raises(BulkWriteError) as raised:
        Model().run(PutMany, [("k", "1"), ("k", "2")], batch_size=1, fault=lambda _: lost)
    assert (raised.value.unknown, raised.value.not_written) == ((b"k",), (b"k",))
    assert raised.value.unfinished == ((b"k", b"1"), (b"k", b"2"))


def test_an_endless_iterator_is_read_one_batch_ahead():
    numbers = itertools.count()
    bulk = Model().start(DeleteMany, map(str, numbers), batch_size=10, concurrency=3)
    while bulk.needs_input:
        bulk.input.fill()
        bulk.take()
    assert next(numbers) == 40


def test_values_are_released_once_written():
    model = Model()
    tracemalloc.start()
    try:
        bulk = model.start(PutMany, ((b"%d" % n, bytes(2**19)) for n in range(100)))
        while not bulk.is_finished:
            bulk.input.fill()
            for batch, _ in iter(bulk.take, None):
                bulk.settle(batch, TxnResponse())
        _, peak_bytes = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert bulk.done == 100
    assert peak_bytes < 10 * 2**20  # of 50 MiB


def test_each_batch_has_its_own_timeout():
    model = Model()
    model.harness.attempt_seconds = 1.5
    model.run(PutMany, pairs(3), batch_size=1, timeout=2.0)
    assert [step.timeout_seconds for step in model.harness.sent] == [2.0] * 3


@pytest.mark.parametrize(
    ("kind", "given", "options", "message"),
    [
        (GetMany, "key", {}, "keys must be an iterable of keys; got str.*wrap a single key"),
        (DeleteMany, b"key", {}, "keys must be an iterable of keys; got bytes"),
        (DeleteMany, None, {}, "keys must be an iterable of keys; got NoneType"),
        (DeleteMany, ["a", ""], {}, r"keys\[1\]: key must not be empty"),
        (GetMany, {7}, {}, r"keys\[0\]: key must be str or bytes"),
        (PutMany, "kv", {}, "items must be a mapping or"),
        (PutMany, ("ab", "cd"), {}, r"items\[0\]: item must be a \(key, value\) pair"),
        (PutMany, [{"key": "k", "value": "v"}], {}, "item must be"),
        (PutMany, [("k", "v", 60)], {}, "item must be"),
        (PutMany, [], {"lease": "7"}, "lease must be"),
        (PutMany, [], {"retry": True}, "retry must be"),
        (PutMany, [], {"timeout": 0}, "timeout must be"),
        (DeleteMany, [], {"batch_size": 0}, "batch_size must be"),
        (GetMany, [], {"concurrency": 0}, "concurrency must be"),
        (GetMany, [], {"revision": -1}, "revision must be"),
        (GetMany, [], {"serializable": "yes"}, "serializable must be"),
    ],
)
def test_invalid_arguments(kind, given, options, message):
    with pytest.raises(InvalidArgument, match=message):
        Model().start(kind, given, **options)


# Slow links


class Link:
    """A model behind a link whose bandwidth the batches in flight share equally."""

    def __init__(self, bytes_per_second, contents=()):
        self.model = Model(contents)
        self.model.harness.attempt_seconds = 0
        self.bytes_per_second = bytes_per_second
        self.timeouts = self.max_bytes = 0

    def run(self, kind, given, **options):
        harness, transfers = self.model.harness, []
        bulk = self.model.start(kind, given, concurrency=8, **options)
        while not bulk.is_finished:
            for batch, operation in iter(bulk.take, None):
                flow = operation(harness.call)
                step = next(flow)
                response = self.model.respond(step)
                size = step.request.ByteSize() + response.ByteSize()
                transfers.append([size, harness.now + 5, batch, flow, response])
            self.max_bytes = max(self.max_bytes, sum(each[0] for each in transfers))
            rate = self.bytes_per_second / len(transfers)
            ends = [min(size / rate, deadline - harness.now) for size, deadline, *_ in transfers]
            seconds = min(ends)
            harness.now += seconds
            for each in transfers:
                each[0] -= seconds * rate
            left, _, batch, flow, response = transfers.pop(ends.index(seconds))
            if left < 1:
                bulk.settle(batch, self._finish(flow.send, response))
            else:
                self.timeouts += 1
                late = AttemptFailed(Code.DEADLINE_EXCEEDED, "Deadline Exceeded")
                bulk.settle(batch, self._finish(flow.throw, late))
        return bulk.result()

    @staticmethod
    def _finish(resume, outcome):
        try:
            resume(outcome)
        except StopIteration as stop:
            return stop.value
        except TimedOut as error:
            return error
        raise AssertionError("unexpected second attempt")


@pytest.mark.parametrize("bytes_per_second", [50_000, 1_000_000])
@pytest.mark.parametrize("kind", [PutMany, GetMany])
def test_no_batch_times_out_on_a_slow_link(kind, bytes_per_second):
    contents = dict(pairs(1000, bytes(10_000)))
    link = Link(bytes_per_second, contents)
    link.run(kind, contents)
    assert link.timeouts == 0


def test_the_window_opens_on_a_fast_link():
    link = Link(10**9)
    link.run(PutMany, pairs(60, bytes(500_000)))
    assert link.max_bytes > 7 * 10**6


def test_the_window_shrinks_when_the_link_slows_down():
    window = Window(timeout_seconds=8)
    limits = []
    for seconds in (0.1, 0.1, 0.1, 0.1, 1.0, 4.0, 7.0):
        window.start("batch", window.limit_bytes).seconds = seconds
        window.delivered("batch", window.limit_bytes)
        window.end("batch")
        limits.append(window.limit_bytes // 1024)
    assert limits == [128, 256, 512, 1024, 1024, 256, 64]


def test_a_read_recovers_from_unexpectedly_large_values():
    contents = dict(pairs(400)) | dict(pairs(400, bytes(100_000))[100:])
    link = Link(1_000_000, contents)
    assert list(link.run(GetMany, contents)) == list(contents)
    assert 0 < link.timeouts < 10


def test_a_timeout_names_the_arguments_that_help():
    contents = dict(pairs(100, bytes(10_000)))
    link = Link(100, contents)
    with pytest.raises(TimedOut, match="each batch has 5 s, so on a slow link raise timeout"):
        link.run(GetMany, contents)
    assert link.timeouts == 2  # the first batch, and a single key
    with pytest.raises(BulkWriteError, match="raise timeout, or lower batch_size and concurrency"):
        link.run(PutMany, contents)


# Reads


def test_read_batches_shrink_for_large_values_and_grow_again():
    contents = dict(pairs(300)) | dict(pairs(32, bytes(2**19)))
    model = Model(contents)
    assert len(model.run(GetMany, contents.keys(), batch_size=16, concurrency=1)) == 300
    assert [len(request.success) for request in model.requests[:6]] == [16, 7, 7, 7, 16, 16]


def test_an_oversized_response_is_split():
    contents = dict(pairs(40)) | {b"0020": bytes(900), b"0021": bytes(900)}
    found = Model(contents, max_receive_bytes=1000).run(GetMany, contents.keys())
    assert [(key, kv.value) for key, kv in found.items()] == list(contents.items())
    with pytest.raises(ReplyTooLarge):
        Model(contents, max_receive_bytes=800).run(GetMany, contents.keys())


@pytest.mark.parametrize("seed", range(5))
def test_a_read_starts_over_after_a_compaction(seed):
    model, responses = Model(pairs(30)), itertools.count()

    def compact(_):
        if next(responses) == 5:
            model.compact()

    keys = [*dict(pairs(30)), b"absent"]
    found = model.run(GetMany, iter(keys), seed=seed, batch_size=2, fault=compact)
    assert [*found, *found.missing] == keys
    assert {(kv.value, kv.revision) for kv in found.values()} == {(b"2", 2)}


@pytest.mark.parametrize(("revision", "attempts"), [(0, MAX_RESTARTS + 1), (1, 1)])
def test_restarts_are_limited(revision, attempts):
    model = Model(pairs(2))

    def compact(batch):
        if batch.start:
            model.compact()

    with pytest.raises(Compacted):
        model.run(GetMany, ["0000", "0001"], revision=revision, batch_size=1, fault=compact)
    assert len(model.requests) == 2 * attempts


def test_a_lagging_member_gets_a_linearizable_read():
    model = Model(pairs(2))
    respond = model.respond

    def lag(step):
        read = step.request.success[0].request_range
        is_behind = read.revision and read.serializable
        return rejection(table.FUTURE_REVISION) if is_behind else respond(step)

    model.respond = lag
    assert len(model.run(GetMany, ["0000", "0001"], serializable=True, batch_size=1)) == 2


@pytest.mark.parametrize(("count", "is_small"), [(16, True), (17, False)])
def test_long_read_batches_are_not_hedged(count, is_small):
    model = Model()
    model.run(GetMany, dict(pairs(FIRST_READ_KEYS + count)))
    assert pick_info_of(KV_TXN, model.requests[1], Consistency.QUORUM).is_small is is_small
