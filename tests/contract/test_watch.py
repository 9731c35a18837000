"""Watches: ranges, options, ways to read events, and interruptions."""

from itertools import islice

import pytest

from etcd_pinwheel import (
    Compacted,
    EventType,
    ReplyTooLarge,
    WaitTimedOut,
    WatchFilter,
    WatchInterrupted,
    put,
)
from tests.support.contract import BRIEF, DEADLINE, fill, keys
from tests.support.real_etcds import is_etcd_before
from tests.support.waiting import eventually


def take(watch, count):
    return [watch.next_event(DEADLINE) for _ in range(count)]


@pytest.mark.parametrize("has_start", [False, True])
def test_a_watch_that_has_consumed_nothing_can_be_resumed(etcd, has_start):
    last = fill(etcd, "k", "k")[-1]
    etcd.compact(last)
    with etcd.watch("k", start_revision=last + 1 if has_start else 0) as watch:
        etcd.put("k", "unread")
    assert watch.revision == last
    with etcd.watch("k", start_revision=watch.revision + 1) as resumed:
        assert resumed.next_event(DEADLINE).text == "unread"


def test_put_and_delete_events(etcd):
    with etcd.watch("k") as watch:
        created = etcd.put("k", "1").revision
        etcd.put("k", "2")
        etcd.delete("k")
        events = take(watch, 3)
        assert watch.revision == created + 2
    assert [(e.type, e.value, e.revision, e.is_create, e.prev_kv) for e in events] == [
        (EventType.PUT, b"1", created, True, None),
        (EventType.PUT, b"2", created + 1, False, None),
        (EventType.DELETE, b"", created + 2, False, None),
    ]


@pytest.mark.parametrize(
    ("bounds", "expected"),
    [
        ({}, ["b"]),
        ({"prefix": True}, ["b1", "b"]),
        ({"range_end": "d"}, ["b1", "c", "b"]),
        ({"from_key": True}, ["b1", "c", "d", "b"]),
    ],
)
def test_range_bounds(etcd, bounds, expected):
    with etcd.watch("b", **bounds) as watch:
        fill(etcd, "a", "b1", "c", "d", "b")
        assert keys(take(watch, len(expected))) == expected


def test_start_revision(etcd):
    _, second, third = fill(etcd, "k", "k", "k")
    with etcd.watch("k", start_revision=second) as watch:
        assert [event.revision for event in take(watch, 2)] == [second, third]


def test_compacted_start_revision(etcd):
    first, _, last = fill(etcd, "k", "k", "k")
    etcd.compact(last)
    with pytest.raises(Compacted) as raised, etcd.watch("k", start_revision=first) as watch:
        watch.next_event(DEADLINE)
    assert raised.value.compact_revision == last


def test_prev_kv_is_none_if_it_was_compacted(etcd):
    etcd.put("k", "1")
    revision = etcd.put("k", "2").revision
    etcd.compact(revision)
    with etcd.watch("k", prev_kv=True, start_revision=revision) as watch:
        assert watch.next_event(DEADLINE).prev_kv is None
        etcd.put("k", "3")
        assert watch.next_event(DEADLINE).prev_kv.value == b"2"


def test_prev_kv(etcd):
    etcd.put("k", "old")
    with etcd.watch("k", prev_kv=True) as watch:
        etcd.put("k", "new")
        assert watch.next_event(DEADLINE).prev_kv.value == b"old"


@pytest.mark.parametrize(
    ("dropped", "kept"), [(WatchFilter.NOPUT, EventType.DELETE), ("nodelete", EventType.PUT)]
)
def test_filters(etcd, dropped, kept):
    with etcd.watch("k", filters=[dropped]) as watch:
        for _ in range(2):
            etcd.put("k", "v")
            etcd.delete("k")
        live = take(watch, 2)
        assert [event.type for event in live] == [kept, kept]
    with etcd.watch("k", filters=[dropped], start_revision=live[0].revision) as history:
        assert take(history, 2) == live


def test_iteration(etcd):
    with etcd.watch("", prefix=True) as watch:
        fill(etcd, "a", "b")
        assert keys(islice(watch, 2)) == ["a", "b"]


def test_batches_are_whole_revisions(etcd):
    with etcd.watch("", prefix=True) as watch:
        revision = etcd.txn().then(put("a"), put("b")).commit().revision
        etcd.txn().then(put("c"), put("d")).commit()
        batch = watch.next_batch(DEADLINE)
        assert (batch.revision, keys(batch.events)) == (revision, ["a", "b"])
        assert keys(next(iter(watch.batches())).events) == ["c", "d"]


def test_wait_timeout_leaves_the_watch_open(etcd):
    with etcd.watch("k") as watch:
        with pytest.raises(WaitTimedOut):
            watch.next_event(BRIEF)
        with pytest.raises(WaitTimedOut):
            watch.next_batch(BRIEF)
        etcd.put("k", "v")
        assert watch.next_event(DEADLINE).value == b"v"


def test_close_and_cancel_end_iteration(etcd):
    closed, canceled = etcd.watch("k").open(), etcd.watch("k").open()
    assert closed.established
    closed.close()
    canceled.cancel()
    for watch in (closed, canceled):
        assert not watch.established
        assert watch.next_event(DEADLINE) is None
        assert list(watch) == []


def test_request_progress(etcd, server_kind):
    with etcd.watch("k") as watch:
        revision = etcd.put("other", "").revision
        watch.request_progress()
        batch = watch.next_batch(DEADLINE)
    if is_etcd_before(
        server_kind, "3.4.25"
    ):  # its response proves nothing beyond the watch's start
        revision -= 1
    assert (batch.is_progress, batch.revision) == (True, revision)


def test_progress_notify(connect, second_server):
    with connect([second_server.endpoint]).watch("k", progress_notify=True) as watch:
        assert watch.next_batch(DEADLINE).is_progress


def test_named_streams(etcd):
    def streams():
        return sum(view.streams for view in etcd.endpoints.values())

    with etcd.watch("a"), etcd.watch("b"):
        assert streams() == 1
        with etcd.watch("c", stream="separate"):
            assert streams() == 2


def test_fragment(connect, second_server):
    etcd = connect([second_server.endpoint], max_receive_bytes=2_500_000)
    for key in "abc":
        etcd.put(key, bytes(1_000_000))
    revision = etcd.delete_prefix("").revision
    options = {"prefix": True, "prev_kv": True, "start_revision": revision}
    with etcd.watch("", fragment=True, **options) as watch:
        assert keys(watch.next_batch(DEADLINE).events) == ["a", "b", "c"]
    with pytest.raises(ReplyTooLarge), etcd.watch("", fragment=False, **options) as watch:
        watch.next_batch(DEADLINE)


def test_full_buffer_pauses_without_losing_events(etcd):
    with etcd.watch("k", buffer_events=2) as watch:
        revisions = fill(etcd, *"k" * 8)
        assert [event.revision for event in take(watch, 8)] == revisions


def test_paused_watch_can_fall_behind_compaction(etcd):
    with etcd.watch("k", buffer_events=2) as paused, etcd.watch("k") as reader:
        for _ in range(8):
            revision = etcd.put("k", "").revision
            reader.next_event(DEADLINE)
        etcd.compact(revision)
        with pytest.raises(Compacted):
            take(paused, 8)


def test_resumes_after_a_disconnect(connect, proxy, direct):
    with connect([proxy.endpoint]).watch("", prefix=True) as watch:
        fill(direct, "before")
        assert keys(take(watch, 1)) == ["before"]
        proxy.refuse()
        eventually(lambda: not watch.established)
        fill(direct, "during")
        proxy.heal()
        fill(direct, "after")
        assert keys(take(watch, 2)) == ["during", "after"]


def test_max_outage(connect, proxy):
    etcd = connect([proxy.endpoint])
    with pytest.raises(WatchInterrupted), etcd.watch("k", max_outage=0.2) as watch:  # noqa: PT012
        proxy.refuse()
        watch.next_event(DEADLINE)
