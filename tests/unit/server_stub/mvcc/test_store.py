"""The store, as seen by clients and after crashes."""

import contextlib
from collections.abc import Callable
from pathlib import Path

import pytest

from etcd_pinwheel.protos.errors import COMPACTED, Refused
from etcd_pinwheel.protos.etcdserverpb import RangeResponse
from etcd_pinwheel.protos.mvccpb import KeyValue
from etcd_pinwheel.server_stub.lease.lessor import Lessor
from etcd_pinwheel.server_stub.mvcc.backend import PAGE_ROWS, Bucket
from etcd_pinwheel.server_stub.mvcc.hashing import hash_buckets
from etcd_pinwheel.server_stub.mvcc.store import Counters, Store
from etcd_pinwheel.server_stub.storage.backend import LmdbBackend
from tests.support.server_stub.memory_backend import MemoryBackend


@pytest.fixture
def store() -> Store:
    return Store(MemoryBackend(), Lessor(2))


def put(store: Store, *keys: bytes, value: bytes = b"v") -> None:
    """Put each key in its own revision."""
    for key in keys:
        with store.write() as txn:
            txn.put(key, value)


def finish(step: Callable[[], bool]) -> int:
    """Run all steps; return their number."""
    steps = 1
    while step():
        steps += 1
    return steps


def test_a_new_store(store: Store) -> None:
    assert (store.revision, store.compacted_revision) == (1, -1)
    assert store.range(b"\0", b"\0").kvs == []


def test_one_transaction_is_one_revision(store: Store) -> None:
    with store.write() as txn:
        assert txn.revision == 1
        txn.put(b"a", b"1")
        assert (txn.revision, store.revision) == (2, 1)
        txn.put(b"b", b"2")
        assert txn.delete_range(b"a", b"") == 1
    assert store.revision == 2
    assert [kv.mod_revision for kv in txn.changes] == [2, 2, 2]
    assert [kv.key for kv in store.range(b"\0", b"\0").kvs] == [b"b"]


def test_a_transaction_without_changes_creates_no_revision(store: Store) -> None:
    with store.write() as txn:
        assert txn.delete_range(b"\0", b"\0") == 0
        txn.range(b"a", b"")
    assert store.revision == 1
    assert txn.changes == []


def test_operations_are_counted_as_etcd_does(store: Store) -> None:
    """A DeleteRange counts once, however many keys it deletes; a single operation is no txn."""
    put(store, b"a", b"b")
    assert store.counters.txns == 0
    with store.write() as txn:
        txn.put(b"c", b"")
        txn.range(b"c", b"")
        txn.delete_range(b"\0", b"\0")
    assert store.counters == Counters(ranges=1, puts=3, put_bytes=5, deletes=1, txns=1)


def test_changes_before_an_error_become_a_revision(store: Store) -> None:
    """There is no rollback, but the store stays consistent."""
    with contextlib.suppress(ZeroDivisionError), store.write() as txn:
        txn.put(b"a", b"1")
        raise ZeroDivisionError
    put(store, b"b")
    assert [kv.mod_revision for kv in store.range(b"\0", b"\0").kvs] == [2, 3]
    store._check()


def test_the_ends_of_ranges(store: Store) -> None:
    put(store, b"a", b"a\0", b"b", b"\xff\xff")

    def keys(key: bytes, end: bytes) -> list[bytes]:
        return [kv.key for kv in store.range(key, end).kvs]

    assert keys(b"a", b"") == [b"a"]
    assert keys(b"a", b"b") == [b"a", b"a\0"]
    assert keys(b"a\0", b"\0") == [b"a\0", b"b", b"\xff\xff"]
    assert keys(b"\0", b"\0") == [b"a", b"a\0", b"b", b"\xff\xff"]
    assert keys(b"b", b"a") == []
    assert keys(b"b", b"b") == []


def test_stored_values_need_only_a_tag_and_length_in_a_response(store: Store) -> None:
    """A RangeResponse adds only a field's tag and length to each value."""
    put(store, b"a", b"b")
    stored = store.range(b"\0", b"\0")
    wire = b"".join(b"\x12" + bytes([len(value)]) + value for value in stored.values)
    assert list(RangeResponse.FromString(wire).kvs) == store.range(b"\0", b"\0").kvs


def test_compaction_deletes_in_batches(store: Store) -> None:
    for _ in range(2_600):
        put(store, b"k")
    compaction = store.compact(store.revision)
    with pytest.raises(Refused) as caught:
        store.range(b"k", b"", revision=store.revision - 1)
    assert caught.value.refusal == COMPACTED
    left = []
    while compaction.step():
        left.append(len(store._backend.range(Bucket.KEY, b"")))
    assert left == [1_600, 600, 600]
    assert compaction.is_done


def test_a_compaction_of_many_keys_pauses_without_deletions(store: Store) -> None:
    for number in range(25_000):
        put(store, b"%05d" % number)
    assert finish(store.compact(store.revision).step) == 25_000 // PAGE_ROWS + 2


def test_a_compaction_hashes_the_store_as_it_was(store: Store) -> None:
    """Ten hashes are kept, and none of a compaction that a crash has interrupted."""
    expected = {}
    for number in range(12):
        put(store, b"k%d" % (number % 3))
        at = store.revision
        expected[at] = store.hash_by_revision(at)
        compaction = store.compact(at)
        assert store.hash_of_compaction(at) is None
        finish(compaction.step)
    current = store.revision
    found = {at: store.hash_of_compaction(at) for at in expected}
    assert list(found.values()) == [
        None,
        None,
        *(each._replace(current_revision=current) for each in list(expected.values())[2:]),
    ]
    put(store, b"k")
    store.compact(store.revision)
    resumed = Store(store._backend, Lessor(2)).unfinished_compaction
    assert resumed is not None
    finish(resumed.step)
    assert store.hash_of_compaction(store.revision) is None


def test_a_compaction_is_resumed_after_a_crash(tmp_path: Path) -> None:
    """Simulate a crash after any batch, with a copy of the committed data."""
    backend = LmdbBackend(tmp_path / "db")
    store = Store(backend, Lessor(2))
    for number in range(300):
        put(store, b"%d" % (number % 70), value=b"%d" % number)
        if number % 11 == 0:
            with store.write() as txn:
                txn.delete_range(b"%d" % (number % 13), b"")
    backend.commit()
    main = store.revision - 40
    hashes = [store.hash_by_revision(at).hash for at in (main, main + 7, store.revision)]
    compaction = store.compact(main)
    compaction._batch_limit = 20
    expected = [store.hash_by_revision(at).hash for at in (main, main + 7, store.revision)]
    assert hashes != expected
    crashes = 0
    while compaction.step():
        backend.commit()
        crash = tmp_path / f"crash-{crashes}"
        crash.mkdir()
        backend.snapshot(crash).rename(crash / "db")
        check_resumed(LmdbBackend(crash / "db"), main, expected)
        crashes += 1
    assert crashes > 5
    backend.close()


def test_a_compaction_that_deleted_in_key_order_is_resumed() -> None:
    """Release 68782b6 deletes key by key, so its crash leaves gaps all over the revisions."""
    finished, interrupted = (Store(MemoryBackend(), Lessor(2)) for _ in range(2))
    for store in (finished, interrupted):
        for number in range(60):
            put(store, b"%d" % (number * 3 % 7))
            with store.write() as txn:
                txn.delete_range(b"%d" % (number % 11), b"")
    main = finished.revision - 10
    finish(finished.compact(main).step)
    interrupted.compact(main)
    expected, backend = finished._backend.range(Bucket.KEY, b""), interrupted._backend
    obsolete = [row for row in backend.range(Bucket.KEY, b"") if row not in expected]
    obsolete.sort(key=lambda row: KeyValue.FromString(row[1]).key)
    for row, _ in obsolete[: len(obsolete) // 2]:
        backend.delete(Bucket.KEY, row)
    resumed = Store(backend, Lessor(2))
    assert resumed.hash_by_revision() == finished.hash_by_revision()
    assert resumed.unfinished_compaction is not None
    finish(resumed.unfinished_compaction.step)
    assert backend.range(Bucket.KEY, b"") == expected
    resumed._check()


def check_resumed(backend: LmdbBackend, main: int, expected: list[int]) -> None:
    """Open the data after a crash, finish the compaction, and compare hashes before and after."""
    for _ in range(2):
        store = Store(backend, Lessor(2))
        store._check()
        ats = (main, main + 7, store.revision)
        assert [store.hash_by_revision(at).hash for at in ats] == expected
        if store.unfinished_compaction is not None:
            finish(store.unfinished_compaction.step)
            assert [store.hash_by_revision(at).hash for at in ats] == expected
    assert store.unfinished_compaction is None
    assert store.compacted_revision == main
    backend.close()


def test_a_compacted_revision_is_not_reused() -> None:
    """The last revisions may leave no data, but new ones must not reuse their numbers."""
    backend = MemoryBackend()
    store = Store(backend, Lessor(2))
    put(store, b"k")
    with store.write() as txn:
        txn.delete_range(b"k", b"")
    put(store, b"l")
    with store.write() as txn:
        txn.delete_range(b"l", b"")
    finish(store.compact(5).step)
    again = Store(backend, Lessor(2))
    assert (again.revision, again.compacted_revision) == (5, 5)


class TestHashing:
    def test_hashing_runs_in_steps_during_writes(self, store: Store) -> None:
        for number in range(25_000):
            put(store, b"%05d" % number)
        expected = store.hash_by_revision().hash
        hashing = store.hashing()
        steps = 0
        while hashing.step():
            put(store, b"news")
            steps += 1
        assert steps >= 3
        assert hashing.result() == (expected, -1, 25_001, 25_001, False)

    def test_a_compaction_during_the_hashing(self, store: Store) -> None:
        for _ in range(3):
            for number in range(8_000):
                put(store, b"%05d" % number)
        hashing = store.hashing()
        assert hashing.step()
        finish(store.compact(20_000).step)
        finish(hashing.step)
        assert hashing.result() == store.hash_by_revision()

    def test_a_compaction_of_the_hashed_revision_ends_it(self, store: Store) -> None:
        put(store, b"a", b"b")
        hashing = store.hashing(2)
        store.compact(3)
        with pytest.raises(Refused) as caught:
            hashing.step()
        assert caught.value.refusal == COMPACTED

    def test_the_hash_of_all_buckets_is_equal_on_all_members(self, store: Store) -> None:
        put(store, b"a")
        before = hash_buckets(store._backend)
        for name in (b"consistent_index", b"term", b"storageVersion"):
            store._backend.put(Bucket.META, name, b"mine")
        assert hash_buckets(store._backend) == before
        store._backend.put(Bucket.ALARM, b"x", b"")
        assert hash_buckets(store._backend) != before


def test_values_are_etcds_bytes(store: Store) -> None:
    put(store, b"a")
    put(store, b"a", value=b"")
    with store.write() as txn:
        txn.delete_range(b"a", b"")
    rows = store._backend.range(Bucket.KEY, b"")
    assert [KeyValue.FromString(value) for _, value in rows] == [
        KeyValue(key=b"a", create_revision=2, mod_revision=2, version=1, value=b"v"),
        KeyValue(key=b"a", create_revision=2, mod_revision=3, version=2),
        KeyValue(key=b"a"),
    ]
    assert [len(key) for key, _ in rows] == [17, 17, 18]
