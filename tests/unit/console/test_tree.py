"""The tree of keys, read one level at a time."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.console.key_range import ALL_KEYS, KeyRange
from etcd_pinwheel.console.names import key_of
from etcd_pinwheel.console.tree import MAX_DELETED, PAGE_KEYS, child_of, level
from tests.support.console.keys_in_memory import KeysInMemory


async def whole_level(etcd, prefix=b"", readable=(ALL_KEYS,), deleted=(), **options):
    """Read all pages of a level, as scrolling does."""
    entries, begin = [], b""
    while True:
        found = await level(etcd, prefix, readable, dict(deleted), begin=begin, **options)
        entries += found.entries
        if not found.next:
            return [(each.name, each.count, each.is_gone) for each in entries]
        begin = key_of(found.next)


def existing(*entries):
    return [(name, count, False) for name, count in entries]


async def test_a_level_has_keys_and_prefixes_with_their_counts():
    etcd = KeysInMemory([b"a", b"b/1", b"b/2/3", b"c/", b"c/1", b"/x", b"//y", b"\xff/1", b"b"])
    assert await whole_level(etcd) == existing(
        ("/", 2), ("a", 1), ("b", 1), ("b/", 2), ("c/", 2), (r"\xff/", 1)
    )
    assert await whole_level(etcd, b"b/") == existing(("b/1", 1), ("b/2/", 1))
    assert await whole_level(etcd, b"c/") == existing((r"c\x2f", 1), ("c/1", 1))
    assert await whole_level(etcd, b"/") == existing(("//", 1), ("/x", 1))


SOME_KEYS = st.lists(st.text("ab/", min_size=1, max_size=6).map(str.encode), unique=True)


@given(SOME_KEYS, st.integers(1, 5))
async def test_every_key_is_in_the_tree_once(keys, limit):
    etcd = KeysInMemory(keys)
    found, prefixes = [], [b""]
    while prefixes:
        for name, count, _ in await whole_level(etcd, prefixes.pop(), limit=limit):
            if name.endswith("/"):
                prefixes.append(key_of(name))
                assert count == sum(key.startswith(key_of(name)) for key in keys)
            else:
                found.append(key_of(name))
    assert sorted(found) == sorted(keys)


async def test_a_prefix_costs_two_reads_however_large_it_is():
    keys = [f"prefix-{n:03}/{k:05}".encode() for n in range(100) for k in range(2 * PAGE_KEYS)]
    etcd = KeysInMemory(keys)
    assert len(await whole_level(etcd)) == 100
    assert etcd.reads <= 2 * 100 + 1


async def test_a_hundred_thousand_keys_are_read_in_pages():
    etcd = KeysInMemory(f"carts/{n:06}".encode() for n in range(100_000))
    first = await level(etcd, b"carts/", [ALL_KEYS], {})
    assert len(first.entries) < 1_000
    assert first.next
    assert etcd.reads < 5


async def test_only_readable_keys_are_listed():
    etcd = KeysInMemory([b"a/1", b"a/2", b"b/1", b"c", b"d/1"])
    readable = [KeyRange.one(b"a/2"), KeyRange.prefix(b"b/"), KeyRange.one(b"c")]
    for limit in (1, 200):
        found = await whole_level(etcd, readable=readable, limit=limit)
        assert found == existing(("a/", 1), ("b/", 1), ("c", 1))


async def test_deleted_entries_are_listed_unless_they_were_recreated():
    etcd = KeysInMemory([b"a", b"b/1", b"d"])
    deleted = {b"a": 3, b"b/2": 4, b"c/1": 5, b"c/2": 6, b"e": 7}
    for limit in (1, 2, 200):
        assert await whole_level(etcd, deleted=deleted, limit=limit) == [
            ("a", 1, False),
            ("b/", 1, False),
            ("c/", 2, True),
            ("d", 1, False),
            ("e", 1, True),
        ]


async def test_only_the_latest_deleted_entries_are_listed():
    deleted = {f"jobs/{n:05}".encode(): n for n in range(10_000)}
    found = await whole_level(KeysInMemory([]), b"jobs/", deleted=deleted)
    assert [name for name, _, _ in found] == [f"jobs/{n:05}" for n in range(10_000)][-MAX_DELETED:]


@pytest.mark.parametrize(
    ("prefix", "key", "child"),
    [
        (b"", b"a/b/c", b"a/"),
        (b"a/", b"a/b/c", b"a/b/"),
        (b"a/", b"a/b", b"a/b"),
        (b"", b"a", b"a"),
    ],
)
def test_a_key_belongs_to_one_entry(prefix, key, child):
    assert child_of(prefix, key) == child
