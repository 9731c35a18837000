"""The cost of store operations, in executed lines and written pages instead of time."""

from functools import cache

import pytest

from etcd_pinwheel.protos.etcdserverpb import RangeRequest
from etcd_pinwheel.server_stub.apply.ranges import read_range_in_slices
from etcd_pinwheel.server_stub.lease.lessor import Lessor
from etcd_pinwheel.server_stub.mvcc.backend import Bucket
from etcd_pinwheel.server_stub.mvcc.revision import revision_key
from etcd_pinwheel.server_stub.mvcc.slices import run_to_end
from etcd_pinwheel.server_stub.mvcc.store import Store
from etcd_pinwheel.server_stub.storage.backend import LmdbBackend
from tests.support.server_stub.memory_backend import MemoryBackend
from tests.support.steps import count_steps

SMALL, LARGE = 600, 6_000


def put_all(store, keys, value=b"v"):
    with store.write() as txn:
        for key in keys:
            txn.put(key, value)


@cache
def store_of(size):
    """Return a store with `size` keys under each of three prefixes; only ``m`` is not deleted."""
    store = Store(MemoryBackend(), Lessor(2))
    put_all(store, (b"%c%05d" % (prefix, n) for prefix in b"amz" for n in range(size)))
    with store.write() as txn:
        txn.delete_range(b"a", b"b")
        txn.delete_range(b"z", b"\0")
    put_all(store, (b"m%05d" % n for n in range(size)))
    return store


def assert_independent_of_size(steps_of):
    assert steps_of(LARGE) < 1.3 * steps_of(SMALL)


@pytest.mark.parametrize("order", [RangeRequest.NONE, RangeRequest.ASCEND, RangeRequest.DESCEND])
@pytest.mark.parametrize("bounds", [(b"m", b"n"), (b"a", b"\0")], ids=["live", "behind-deleted"])
@pytest.mark.parametrize("options", [{}, {"keys_only": True}, {"revision": 3}], ids=str)
@pytest.mark.parametrize("in_txn", [False, True])
def test_a_limited_read_does_not_depend_on_the_size_of_the_range(order, bounds, options, in_txn):
    request = RangeRequest(key=bounds[0], range_end=bounds[1], limit=1, sort_order=order, **options)

    def steps_of(size):
        store = store_of(size)

        def read(view):
            response = run_to_end(read_range_in_slices(view, request)).message()
            expected = b"m%05d" % (size - 1 if order == RangeRequest.DESCEND else 0)
            assert [kv.key for kv in response.kvs] == [expected]
            assert (response.count, response.more) == (size, True)

        if not in_txn:
            return count_steps(lambda: read(store.read()))
        with store.write() as txn:
            return count_steps(lambda: read(txn))

    assert_independent_of_size(steps_of)


def test_deleting_a_range_does_not_examine_the_keys_that_are_already_deleted():
    def steps_of(size):
        with store_of(size).write() as txn:
            return count_steps(lambda: txn.delete_range(b"a", b"b"))

    assert_independent_of_size(steps_of)


def test_an_old_read_does_not_depend_on_how_often_the_key_was_deleted():
    def steps_of(size):
        store = Store(MemoryBackend(), Lessor(2))
        for _ in range(size // 10):
            put_all(store, [b"k"])
            with store.write() as txn:
                txn.delete_range(b"k", b"")
        return count_steps(lambda: store.range(b"k", b"", revision=2))

    assert_independent_of_size(steps_of)


def test_a_page_of_rows_does_not_depend_on_the_number_of_buffered_writes(tmp_path):
    def steps_of(size):
        backend = LmdbBackend(tmp_path / str(size) / "db")
        try:
            for sub in range(size):
                backend.put(Bucket.KEY, revision_key(2, sub), b"v")
            return count_steps(lambda: backend.range(Bucket.KEY, revision_key(2, 100), None, 10))
        finally:
            backend.abandon()
            backend.close()

    assert_independent_of_size(steps_of)


@pytest.mark.parametrize(("keys", "value_bytes"), [(3_500, 1), (100, 100_000)])
def test_a_compaction_deletes_full_batches_of_adjacent_rows(keys, value_bytes):
    """Each batch is one commit, which rewrites every page that the batch touches."""
    backend = MemoryBackend()
    store = Store(backend, Lessor(2))
    scattered = [b"%07d" % (n * 7919 % 1000003) for n in range(keys)]
    put_all(store, scattered, bytes(value_bytes))
    put_all(store, scattered)
    compaction = store.compact(store.revision)
    deleted = []
    backend.delete = lambda bucket, row: bucket is Bucket.KEY and deleted.append(row)
    totals = {0}
    while compaction.step():
        totals.add(len(deleted))
    assert deleted == [revision_key(2, sub) for sub in range(keys)]
    assert totals - {keys} == set(range(0, keys, 1_000))
