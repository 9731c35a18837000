"""The generations of one key, as text: numbers are main revisions, and ``x`` ends a generation."""

import pytest

from etcd_pinwheel.server_stub.mvcc.index import Index
from etcd_pinwheel.server_stub.mvcc.key_index import KeyIndex
from etcd_pinwheel.server_stub.mvcc.revision import main_of, revision_key


def build(history: str) -> KeyIndex:
    """Build an index from "2 5 6x 9": puts at 2, 5 and 9, a deletion at 6."""
    index = KeyIndex()
    for word in history.split():
        revision = revision_key(int(word.rstrip("x")))
        if word.endswith("x"):
            index.end_generation(revision)
        else:
            index.put(revision)
        index._check()
    return index


def written(index: KeyIndex) -> str:
    """Return an index in the notation of :func:`build`, with ``|`` between generations."""
    generations = [" ".join(str(main_of(key)) for key in one) for one in index.generations]
    return " | ".join([f"{one}x" for one in generations[:-1]] + generations[-1:])


HISTORY = "2 5 6x 9 12 13x 15"


@pytest.mark.parametrize(
    ("at", "seen"),
    [
        (1, None),
        (2, 2),
        (4, 2),
        (5, 5),
        (6, None),
        (8, None),
        (9, 9),
        (12, 12),
        (13, None),
        (15, 15),
        (99, 15),
    ],
)
def test_past_revisions_are_read(at: int, seen: int | None) -> None:
    found = build(HISTORY).newest_before(revision_key(at + 1))
    assert (None if found is None else main_of(found)) == seen


@pytest.mark.parametrize(
    ("at", "left", "kept"),
    [
        (1, "2 5 6x | 9 12 13x | 15", []),
        (2, "2 5 6x | 9 12 13x | 15", [2]),
        (5, "5 6x | 9 12 13x | 15", [5]),
        (6, "6x | 9 12 13x | 15", [6]),
        (7, "9 12 13x | 15", []),
        (9, "9 12 13x | 15", [9]),
        (12, "12 13x | 15", [12]),
        (13, "13x | 15", [13]),
        (14, "15", []),
        (99, "15", [15]),
    ],
)
def test_compacting(at: int, left: str, kept: list[int]) -> None:
    index = build(HISTORY)
    for _ in range(2):
        assert [main_of(revision) for revision in index.compact(at)] == kept
        assert written(index) == left
        index._check()


@pytest.mark.parametrize(("at", "is_empty"), [(6, False), (7, True)])
def test_a_deleted_key_is_dropped_after_its_tombstone(at: int, is_empty: bool) -> None:
    index = build("2 5 6x")
    index.compact(at)
    assert index.is_empty is is_empty


def test_create_revision_and_version() -> None:
    index = build("2 5")
    assert index.put(revision_key(7)) == (2, 3)
    index.end_generation(revision_key(8))
    assert index.put(revision_key(9)) == (9, 1)


def test_create_revision_and_version_after_compaction_and_restoring() -> None:
    index = build("2 5 7")
    index.compact(7)
    assert index.put(revision_key(8)) == (2, 4)
    restored = KeyIndex.restored(revision_key(7), created=2, version=3)
    assert restored.put(revision_key(8)) == (2, 4)


def test_a_single_tombstone_is_restored_as_a_generation() -> None:
    index = KeyIndex.restored_tombstone(revision_key(6))
    index._check()
    assert written(index) == "6x | "
    assert index.newest() is None
    assert index.compact(7) == []
    assert index.is_empty


def test_keys_with_one_version_need_no_object() -> None:
    """This also holds after compaction and restoring. The memory of a large store depends on it."""
    index = Index()
    index.put(b"once", revision_key(2))
    index.restore_put(b"restored", revision_key(3), 3, 1)
    index.put(b"deleted", revision_key(4))
    index.add_tombstones((b"deleted",), (revision_key(5),))
    index.put(b"deleted", revision_key(6))
    assert isinstance(index._tree[b"deleted"], KeyIndex)
    assert not index.compact_key(b"deleted", 7, revision_key(4))
    assert [type(entry) for entry in index._tree.values()] == [bytes, bytes, bytes]
    index._check()
