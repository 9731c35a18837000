"""Long operations in slices: what others see of the store in between."""

from random import Random
from unittest.mock import Mock

import pytest

from etcd_pinwheel.protos.errors import COMPACTED, Refused
from etcd_pinwheel.server_stub.lease.lessor import Lessor
from etcd_pinwheel.server_stub.mvcc import index, slices
from etcd_pinwheel.server_stub.mvcc import store as store_module
from etcd_pinwheel.server_stub.mvcc.slices import Work, drain_values, run_to_end
from etcd_pinwheel.server_stub.mvcc.store import RangeResult, Store
from tests.support.server_stub.memory_backend import MemoryBackend

ALL = (b"\0", b"\0")
KEYS = [b"k%02d" % number for number in range(20)]


@pytest.fixture(autouse=True)
def small_slices(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(index, "KEYS_PER_SLICE", 3)


@pytest.fixture
def store() -> Store:
    """A store with twenty keys, put in revisions 2 to 21."""
    store = Store(MemoryBackend(), Lessor(2))
    for key in KEYS:
        put(store, key)
    return store


def put(store: Store, key: bytes, value: bytes = b"v") -> None:
    with store.write() as txn:
        txn.put(key, value)


def deleting(store: Store) -> Work[int]:
    with store.write() as txn:
        return (yield from txn.delete_range_in_slices(*ALL))


def view(store: Store) -> tuple[int, int, int, list[bytes], int]:
    """Return everything that a reader sees of the current state."""
    found = store.range(*ALL)
    counted = store.range(*ALL, count_only=True)
    paged = run_to_end(store.read().range_in_slices(*ALL))
    assert (paged.values, paged.count) == (store.range(*ALL).values, found.count)
    names = [kv.key for kv in found.kvs]
    return found.revision, found.count, counted.count, names, store.hash_by_revision().hash


def test_a_partial_deletion_is_invisible_to_others(store: Store) -> None:
    before = view(store)
    assert before[:3] == (21, 20, 20)
    slices = 0
    for _ in deleting(store):
        slices += 1
        assert view(store) == before
        assert store.range(b"k00", b"").count == 1
        assert store.range(b"k00", b"k05", limit=2).count == 5
    assert slices == len(KEYS) // 3
    assert view(store)[:4] == (22, 0, 0, [])
    assert store.range(*ALL, revision=21).count == 20
    store._check()


def test_a_transaction_sees_its_own_changes_between_slices(store: Store) -> None:
    with store.write() as txn:
        txn.put(b"new", b"1")
        work = txn.delete_range_in_slices(b"k", b"k10")
        next(work)
        next(work)
        assert txn.range(b"k", b"l", count_only=True).count == 20 - 6
        assert run_to_end(txn.range_in_slices(b"k", b"l")).count == 20 - 6
        assert txn.range(b"k", b"l", revision=21).count == 20
        assert (txn.revision, store.revision) == (22, 21)
        assert run_to_end(work) == 10 - 6 + 6
    assert store.range(*ALL).count == 11


def test_an_abandoned_transaction_stays_invisible(store: Store) -> None:
    """This happens if the member stops meanwhile. The next start applies the entry again."""
    before = view(store)
    work = deleting(store)
    next(work)
    work.close()
    assert view(store) == before


@pytest.mark.parametrize("options", [{}, {"limit": 13}, {"revision": 12}, {"count_only": True}])
def test_a_read_in_slices_sees_one_state(store: Store, options: dict[str, int]) -> None:
    wanted = store.range(*ALL, **options)  # type: ignore[arg-type]
    random = Random(1)

    def disturbed() -> Work[RangeResult]:
        """Read, and change the range between slices."""
        work = store.read().range_in_slices(*ALL, **options)  # type: ignore[arg-type]
        found: list[RangeResult] = []

        def reading() -> Work[None]:
            found.append((yield from work))

        for _ in reading():
            for _ in range(3):
                put(store, random.choice([*KEYS, b"a", b"z"]), b"later")
            with store.write() as txn:
                txn.delete_range(random.choice(KEYS), b"")
            yield
        return found[0]

    assert run_to_end(disturbed()) == wanted


def test_a_read_of_a_compacted_revision_is_rejected(store: Store) -> None:
    work = store.read().range_in_slices(*ALL)
    next(work)
    put(store, b"k00")
    store.compact(store.revision)
    with pytest.raises(Refused) as refused:
        next(work)
    assert refused.value.refusal is COMPACTED


def test_a_compaction_during_a_deletion(store: Store) -> None:
    for key in KEYS:
        put(store, key, b"again")
    compaction = store.compact(store.revision)
    for _ in deleting(store):
        compaction.step()
    while compaction.step():
        pass
    store._check()
    assert store.range(*ALL).count == 0
    assert [kv.value for kv in store.range(*ALL, revision=41).kvs] == [b"again"] * 20


def test_a_large_revision_is_published_without_its_changes(
    store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    published: list[object] = []
    monkeypatch.setattr(store_module, "MAX_PUBLISHED_CHANGES", 10)
    monkeypatch.setattr(store, "_publish", lambda changes: published.append(len(changes)))
    monkeypatch.setattr(store, "_publish_large", lambda: published.append("large"))
    with store.write() as txn:
        txn.delete_range(b"k", b"k10")
    with store.write() as txn:
        txn.put(b"k", b"")
        txn.delete_range(*ALL)
    assert published == [10, "large"]


def test_slices_have_fewer_keys_if_values_are_large(
    store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    for key in KEYS:
        put(store, key, bytes(1_000))
    monkeypatch.setattr(index, "KEYS_PER_SLICE", 20)
    monkeypatch.setattr(store_module, "BYTES_PER_SLICE", 3_000)
    get = Mock(wraps=store._backend.get)
    monkeypatch.setattr(store._backend, "get", get)
    read_before_each_pause = [get.call_count for _ in store.read().range_in_slices(*ALL)]
    assert read_before_each_pause == [3, 6, 9, 12, 15, 18]


def test_drained_pages_have_fewer_values_if_they_are_large(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(slices, "BYTES_PER_SLICE", 10)
    values = [b"%d" % number for number in range(9)] + [bytes(20), bytes(20), b"last"]
    expected = list(values)
    pages = list(drain_values(values, 5))
    assert [value for page in pages for value in page] == expected
    assert max(sum(map(len, page)) for page in pages if len(page) > 1) <= 10
    assert values == []
