"""A mirror's writes, safety checks and lag, without a server."""

import math
from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel import KeyValue, MirrorLag, MirrorProgress, Txn, put
from etcd_pinwheel.client.recipes.mirroring.copying import (
    PAGE_BYTES,
    PAGE_KEYS,
    READ_BYTES,
    Page,
    RevisionDelta,
    Route,
    Write,
    compare,
    in_parts,
    nested,
    next_page_keys,
    share,
    step,
)
from etcd_pinwheel.client.recipes.mirroring.lag import LagMeter, Question
from etcd_pinwheel.client.recipes.mirroring.progress import UNCOUNTED, overlapping, progress_key
from etcd_pinwheel.client.recipes.mirroring.takeover import Destination, Source, rejection_reason
from etcd_pinwheel.client.results import RangeResult
from etcd_pinwheel.client.sync.recipes.mirror_copy import last_change
from etcd_pinwheel.client.watch.watch import EventType, WatchBatch, WatchEvent
from etcd_pinwheel.protos import etcdserverpb as pb
from tests.support.effort import scaled

ROUTE = Route(b"a/", b"copy/")


def kv(key: bytes, value: bytes = b"", revision: int = 1, lease: int = 0) -> KeyValue:
    return KeyValue(key, value, revision, revision, 1, lease)


def event(key: bytes, value: bytes | None, revision: int, created: int = 0) -> WatchEvent:
    kind = EventType.DELETE if value is None else EventType.PUT
    found = KeyValue(key, value or b"", created or revision, revision, 1, 0)
    return WatchEvent(kind, found, None)


# Pages


def pages_of(keys: dict[bytes, bytes], start: bytes, size: int) -> Page:
    """Return the next page of a store, as a range read with a limit would."""
    found = sorted(key for key in keys if key >= start)
    page = found[:size]
    return Page({key: kv(key, keys[key]) for key in page}, page[-1] if len(found) > size else None)


stores = st.dictionaries(
    st.text("abc", max_size=3).map(str.encode), st.sampled_from([b"1", b"2"]), max_size=12
)


@given(stores, stores, st.integers(1, 5), st.integers(1, 5))
def test_comparing_makes_the_copy_equal(
    source: dict[bytes, bytes], copy: dict[bytes, bytes], size: int, copy_size: int
) -> None:
    """This holds for any contents and page sizes, and equal keys are not rewritten."""
    before, written, keys = dict(copy), [], 0
    start: bytes | None = b""
    while start is not None:
        difference = compare(pages_of(source, start, size), pages_of(before, start, copy_size))
        for key, value, *_ in difference.writes:
            written.append(key)
            if value is None:
                del copy[key]
            else:
                copy[key] = value
        keys += difference.keys
        assert difference.next_key is None or difference.next_key > start
        start = difference.next_key
    assert copy == source
    assert keys == len(source)
    assert written == sorted(
        key for key in {*before, *source} if before.get(key) != source.get(key)
    )


@pytest.mark.parametrize(
    ("limit", "values", "was_quick", "following"),
    [
        (100, [10] * 100, True, 200),
        (100, [10] * 100, False, 100),
        (800, [10] * 800, True, PAGE_KEYS),
        (100, [READ_BYTES // 10] * 20, True, 10),
        (1, [2 * READ_BYTES], True, 1),
        (100, [], True, 200),
    ],
)
def test_a_page_has_as_many_keys_as_fit(
    limit: int, values: list[int], was_quick: bool, following: int
) -> None:
    page = [kv(b"a/x", b"-" * size) for size in values]
    assert next_page_keys(limit, page, was_quick=was_quick) == following


def test_a_copied_key_loses_its_lease() -> None:
    destination = Page({b"a/x": kv(b"a/x", b"1", lease=7)}, None)
    assert compare(Page({b"a/x": kv(b"a/x", b"1")}, None), destination).writes == [
        Write(b"a/x", b"1")
    ]


def test_pages_use_source_key_names() -> None:
    header = pb.ResponseHeader(revision=9)
    found = RangeResult(9, header, (kv(b"copy/x"), kv(b"copy/y")), 3, more=True)
    page = ROUTE.dest_page(found)
    assert (list(page.kvs), page.last) == ([b"a/x", b"a/y"], b"a/y")


def test_internal_keys_are_not_copied() -> None:
    everything = Route(b"", b"")
    header = pb.ResponseHeader(revision=9)
    own = kv(b"__etcd_pinwheel/once/1")
    page = everything.source_page(RangeResult(9, header, (own,), 5, more=True))
    assert (page.kvs, page.last) == ({}, own.key), "and the next page is read"
    batch = WatchBatch(3, (event(own.key, b"1", 3), event(b"x", b"1", 3)))
    assert step([batch], everything) == RevisionDelta(3, [Write(b"x", b"1")], 1, (b"x", 3))
    assert not Route(b"a/", b"").is_copied(b"a/__etcd_pinwheel/mirrors/")


def test_a_key_that_would_become_empty_is_skipped() -> None:
    """A key equal to the prefix has an empty name once the prefix is stripped."""
    assert not Route(b"a/", b"").is_copied(b"a/")
    assert Route(b"a/", b"b/").is_copied(b"a/")


# Revisions


def test_a_revision_is_written_as_it_was() -> None:
    events = (event(b"a/x", b"1", 5), event(b"a/y", None, 5), event(b"a/z", b"2", 5, created=2))
    assert step([WatchBatch(5, events)], ROUTE) == RevisionDelta(
        5,
        [Write(b"a/x", b"1"), Write(b"a/y", None), Write(b"a/z", b"2")],
        0,  # one was created, one deleted
        (b"a/z", 5),
    )
    assert ROUTE.op(Write(b"a/x", b"1")) == put("copy/x", "1")


def test_revisions_are_coalesced() -> None:
    batches = [
        WatchBatch(5, (event(b"a/x", b"1", 5), event(b"a/y", b"1", 5))),
        WatchBatch(7, (event(b"a/x", None, 7),)),
        WatchBatch(8, (event(b"a/y", b"2", 8, created=5),)),
    ]
    writes = [Write(b"a/x", None), Write(b"a/y", b"2")]
    assert step(batches, ROUTE) == RevisionDelta(8, writes, 1, (b"a/y", 8))


def test_uncompared_keys_are_skipped() -> None:
    batch = WatchBatch(5, (event(b"a/x", b"1", 5), event(b"a/y", b"1", 5)))
    assert step([batch], ROUTE, None, b"a/y") == RevisionDelta(
        5, [Write(b"a/x", b"1")], 1, (b"a/x", 5)
    )


def test_a_transaction_is_limited_by_keys_and_bytes() -> None:
    small = tuple(event(b"a/%d" % number, b"", 9) for number in range(PAGE_KEYS // 2))
    assert share(WatchBatch(9, small)) == 0.5
    assert share(WatchBatch(9, (event(b"a/x", b"-" * PAGE_BYTES, 9),))) > 1


def test_the_witness_may_be_deleted() -> None:
    """Otherwise the restore of a source with short-lived keys could go unnoticed."""
    deleted = [WatchBatch(6, (event(b"a/y", None, 6),))]
    assert step(deleted, ROUTE, (b"a/y", 5)).witness == (b"a/y", 5)


class History:
    """A fake store that returns a key's mod_revision as of each revision."""

    def __init__(self, changes: dict[int, int]) -> None:
        self.changes = changes

    def get(self, key: bytes, revision: int) -> KeyValue | None:
        changed_at = self.changes[revision]
        return kv(key, revision=changed_at) if changed_at else None


@pytest.mark.parametrize("changed_at", [0, 2, 5])
def test_witness_revision_is_read_from_the_source(changed_at: int) -> None:
    source: Any = History({5: changed_at})
    assert last_change(source, (b"a/y", 5)) == changed_at


def test_the_witness_is_a_key_that_is_copied() -> None:
    """Deleting an uncopied key writes nothing, so the checkpoint would still name that key."""
    everything = Route(b"", b"")
    slot = event(b"__etcd_pinwheel/once/1", b"", 3)
    assert step([WatchBatch(3, (event(b"x", b"1", 3), slot))], everything).witness == (b"x", 3)


@pytest.mark.parametrize("count", [0, 1, 127, 128, 4000, 5000, *scaled([], [70_000])])
@pytest.mark.scaled
def test_large_revisions_are_nested(count: int) -> None:
    """etcd allows 128 operations, and a nested transaction gets what the outer one leaves."""
    ops = [put(str(number)) for number in range(count)]

    def flat(nodes: Sequence[Any], limit: int) -> list[Any]:
        assert len(nodes) <= limit
        found: list[Any] = []
        for node in nodes:
            found += flat(node.success, limit - len(nodes)) if isinstance(node, Txn) else [node]
        return found

    assert flat([*nested(ops, 127), put("progress")], 128) == [*ops, put("progress")]


def test_non_atomic_writes_are_split() -> None:
    large = Write(b"x", b"-" * (PAGE_BYTES // 2))
    small = Write(b"y", None)
    assert in_parts([large, large, small, small]) == [[large], [large, small, small]]
    assert in_parts([]) == [[]]


# Progress

PROGRESS = MirrorProgress(
    0xCDF8,
    b"a/\xff",
    12,
    datetime(2026, 1, 2, 3, 4, 5, tzinfo=UTC),
    3,
    b"a/\xffk\0",
    datetime(2026, 1, 2, tzinfo=UTC),
    "web-1",
    7,
    (13, 64),
    (b"a/\xffx", 11),
    4,
)


def test_progress_round_trip() -> None:
    assert MirrorProgress.of(PROGRESS.to_bytes()) == PROGRESS
    empty = MirrorProgress(1, b"", 0)
    assert MirrorProgress.of(empty.to_bytes()) == empty


@pytest.mark.parametrize("value", [b"", b"1", b"[]", b"{}", b"null", b"\xff", b'{"cluster": 1}'])
def test_foreign_values_are_not_progress(value: bytes) -> None:
    assert MirrorProgress.of(value) is None


def test_copies_must_not_overlap() -> None:
    others = [progress_key(b"app/"), progress_key(b"b/")]
    assert overlapping(b"app/", others) is None, "the same mirror may resume"
    assert overlapping(b"c/", others) is None
    assert overlapping(b"app/x/", others) == b"app/"
    assert overlapping(b"", others) == b"app/"
    assert overlapping(b"x", [progress_key(b"")]) == b""


DONE = MirrorProgress(1, b"a/", 10, keys=2, witness=(b"a/x", 8))
SOURCE = Source(1, 20, 8)
DESTINATION = Destination(2, kv(b"copy/x", revision=30))


@pytest.mark.parametrize(
    ("found", "source", "destination", "expected"),
    [
        (None, SOURCE, Destination(0, None), ""),
        (None, SOURCE, DESTINATION, "already has 2 keys"),
        (DONE, SOURCE, DESTINATION, ""),
        (DONE, SOURCE._replace(witness_revision=None), DESTINATION, ""),
        (replace(DONE, witness=None), SOURCE, DESTINATION, ""),
        (replace(DONE, prefix=b"b/"), SOURCE, DESTINATION, "mirror of the prefix 'b/'"),
        (
            DONE,
            SOURCE._replace(cluster_id=2),
            DESTINATION,
            "mirror of the cluster 1, but the source is 2",
        ),
        (DONE, SOURCE._replace(revision=9), DESTINATION, "at 9 (the source was restored"),
        (DONE, SOURCE._replace(witness_revision=7), DESTINATION, "history up to revision 10"),
        (DONE, SOURCE._replace(witness_revision=0), DESTINATION, "history up to revision 10"),
        (replace(DONE, term=5), SOURCE._replace(term=5), DESTINATION, ""),
        (replace(DONE, term=5), SOURCE._replace(term=0), DESTINATION, ""),
        (replace(DONE, term=5), SOURCE._replace(term=2), DESTINATION, "history up to revision 10"),
        (DONE, SOURCE, Destination(2, kv(b"copy/y", revision=31)), "changed 'copy/y'"),
        (DONE, SOURCE, DESTINATION._replace(keys=1), "has 1 key, but the mirror wrote 2"),
        (replace(DONE, next_key=b"a/k"), SOURCE, DESTINATION._replace(keys=1), ""),
        (replace(DONE, keys=UNCOUNTED), SOURCE, DESTINATION, ""),
        (
            replace(DONE, keys=UNCOUNTED),
            SOURCE._replace(has_compacted=True),
            DESTINATION,
            "compacted changes made since revision 10",
        ),
        (replace(DONE, part=(11, 5)), SOURCE, DESTINATION._replace(keys=1), ""),
    ],
)
def test_takeover_checks_protect_the_destination(
    found: MirrorProgress | None, source: Source, destination: Destination, expected: str
) -> None:
    reason = rejection_reason(found, 30, b"a/", source, destination)
    assert expected in reason
    assert bool(expected) == bool(reason)


# Lag


def test_the_lag_is_unknown_at_first() -> None:
    assert LagMeter().lag(5.0) == MirrorLag(0, math.inf)


def test_a_restarted_mirror_knows_its_lag() -> None:
    meter = LagMeter()
    meter.complete(5, datetime.fromtimestamp(100, UTC))
    assert (meter.reached, meter.lag(107.0)) == (5, (0, 7.0))
    meter.complete(5, None)
    assert meter.lag(107.0).seconds == 7.0


def test_the_time_of_a_first_copy_is_when_the_source_was_read() -> None:
    now = datetime(2026, 1, 2, tzinfo=UTC)
    begun = replace(MirrorProgress(1, b"", 0), **MirrorProgress.restart(9, now))
    half = replace(begun, **begun.compared(9, 5, b"k", (b"a", 3)))
    assert (half.next_key, half.synced_at, half.witness) == (b"k", None, (b"a", 3))
    whole = replace(half, **half.compared(11, 2, None, (b"z", 2)))
    assert (whole.keys, whole.synced_at, whole.witness) == (7, now, (b"a", 3))
    assert whole.revision == 11


def test_a_part_of_a_revision_counts_until_more_keys_are_compared() -> None:
    """The next page may hold keys of that revision that precede those already written."""
    half = replace(MirrorProgress(1, b"", 9, next_key=b"k"), part=(10, 64))
    assert replace(half, **half.compared(9, 5, b"p", None)).part is None


def test_a_destination_that_was_restored_is_behind_again() -> None:
    meter = LagMeter()
    meter.complete(50, datetime.fromtimestamp(100, UTC))
    meter.complete(5, datetime.fromtimestamp(60, UTC))
    assert (meter.reached, meter.lag(107.0).seconds) == (5, 47.0)


def test_lag_is_the_age_of_the_last_covered_sample() -> None:
    meter = LagMeter()
    meter.ask(Question(1.0, 100))
    meter.answered(100)
    assert meter.lag(1.5) == (0, 0.5)
    meter.ask(Question(2.0, 110))
    assert meter.lag(2.1).revisions == 0, "no notification is due yet"
    meter.ask(Question(3.0, 130))
    assert meter.lag(3.0) == (10, 2.0)
    meter.applied(120)
    assert meter.lag(3.0) == (0, 1.0)
    meter.answered(130)
    assert meter.lag(3.0) == (0, 0.0)


def test_notification_without_a_revision_covers_the_previous_sample() -> None:
    """Before etcd 3.5.8, a progress notification has no usable revision."""
    meter = LagMeter()
    meter.applied(5)
    meter.ask(Question(1.0, 100))
    meter.answered(5)
    assert meter.lag(1.0).seconds == math.inf
    meter.ask(Question(2.0, 110))
    meter.answered(5)
    assert meter.lag(2.0) == (0, 1.0)
    assert meter.reached == 5, "which proves nothing"


def test_a_resumed_watch_has_to_catch_up() -> None:
    meter = LagMeter()
    meter.applied(5)
    meter.ask(Question(1.0, 100))
    meter.ask(Question(2.0, 100))
    meter.forget_questions()
    meter.answered(5)
    assert meter.lag(2.0).seconds == math.inf
