"""Hashes and compactions of a revision that deletes a key and puts it again."""

import pytest

from etcd_pinwheel.protos.mvccpb import Event
from etcd_pinwheel.server_stub.lease.lessor import Lessor
from etcd_pinwheel.server_stub.mvcc.backend import UNHASHED_KEY, Bucket
from etcd_pinwheel.server_stub.mvcc.watchable import WatchableStore
from tests.support.server_stub.memory_backend import MemoryBackend

HASH_OF_NO_ROWS = 1084519789


def put(store, key, value=b"v"):
    with store.write() as txn:
        txn.put(key, value)


def compact(store, **options):
    compaction = store.compact(store.revision, **options)
    while compaction.step():
        pass


def restarted(store):
    return WatchableStore(store._backend, Lessor(2))


@pytest.fixture
def store():
    """A store compacted to revision 3, whose revision 4 deletes all keys and puts `k` again."""
    store = WatchableStore(MemoryBackend(), Lessor(2))
    put(store, b"k", b"old")
    put(store, b"other")
    compact(store)
    with store.write() as txn:
        txn.delete_range(b"\0", b"\0")
        txn.put(b"k", b"new")
    return store


def test_the_hash_is_etcds_when_only_recreated_keys_are_visible(store):
    """The constant comes from etcd 3.7.4."""
    for each in (store, restarted(store)):
        found = each.hash_by_revision()
        assert (found.hash, found.has_only_recreated_keys) == (1261644816, True)
    put(store, b"later")
    assert not store.hash_by_revision().has_only_recreated_keys


def test_a_compaction_keeps_the_value_that_etcd_loses_but_does_not_hash_it(store):
    compact(store)
    for each in (store, restarted(store)):
        assert each.range(b"k", b"").kvs[0].value == b"new"
        assert each.hash_by_revision().hash == HASH_OF_NO_ROWS


def test_the_value_is_hashed_after_a_legacy_compaction(store):
    compact(store, is_legacy=True)
    assert store.hash_by_revision().hash == 3780395885


def test_the_record_of_an_unhashed_value_is_deleted_with_the_value(store):
    compact(store)
    put(store, b"k")
    compact(store)
    assert store._backend.get(Bucket.META, UNHASHED_KEY) is None
    assert store._index._recreated == {}


def test_a_watch_from_the_compacted_revision_gets_both_events(store):
    compact(store)
    stream = store.watch_stream(lambda: None)
    stream.watch(b"k", start_revision=4)
    store.sync_watchers()
    assert [event.type for event in stream.take()[0].events] == [Event.DELETE, Event.PUT]
