"""A written file can be read, and has the form that bbolt relies on when it changes a file."""

import struct
import tracemalloc
from collections.abc import Iterator
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.server_stub.bbolt.writer import BboltWriter
from tests.support.server_stub.bbolt import Buckets, read, write

PAGE_SIZES = (512, 4096, 16384)
BRANCH, LEAF, FREELIST = 1, 2, 16
sizes = st.one_of(st.integers(0, 40), st.integers(400, 600), st.sampled_from([4064, 4065, 40_000]))


@st.composite
def rows(draw: st.DrawFn) -> dict[bytes, bytes]:
    """Keys and values of many sizes; a few bytes of each are random, so that examples are small."""
    keys = draw(st.dictionaries(st.binary(min_size=1, max_size=3), st.tuples(sizes, sizes)))
    return {key + b"k" * more: b"v" * size for key, (more, size) in keys.items()}


@given(
    buckets=st.dictionaries(st.binary(min_size=1, max_size=9), rows(), max_size=4),
    page_bytes=st.sampled_from(PAGE_SIZES),
)
def test_round_trip(
    tmp_path_factory: pytest.TempPathFactory, buckets: Buckets, page_bytes: int
) -> None:
    path = tmp_path_factory.getbasetemp() / "round-trip"
    write(path, buckets, page_bytes)
    assert read(path) == buckets
    assert list(read(path)) == sorted(buckets)


def pages_below(data: bytes, page_bytes: int, number: int) -> Iterator[tuple[int, int]]:
    """Yield the numbers of all pages of a tree, each with its level, from the root on."""
    start = number * page_bytes
    own_number, kind, count, more = struct.unpack_from("<QHHI", data, start)
    assert own_number == number
    for extra in range(more + 1):
        yield number + extra, 0
    if kind == LEAF:
        assert count >= 1
        return
    assert (kind, count >= 2) == (BRANCH, True), "bbolt panics when it merges an only child"
    for place in range(count):
        at = start + 16 + 16 * place
        key_at, key_bytes, child = struct.unpack_from("<IIQ", data, at)
        below = child * page_bytes + 16
        first_at, first_bytes = struct.unpack_from("<II", data, below)
        if struct.unpack_from("<H", data, below - 8) == (LEAF,):
            first_at, first_bytes = struct.unpack_from("<II", data, below + 4)
        first = data[below + first_at : below + first_at + first_bytes]
        assert data[at + key_at : at + key_at + key_bytes] == first
        for page, level in pages_below(data, page_bytes, child):
            yield page, level + 1


@pytest.mark.parametrize(
    ("page_bytes", "keys", "key_bytes", "levels"),
    [
        (4096, 1, 20, 1),
        (4096, 40_000, 20, 3),
        (16384, 40_000, 20, 2),
        (512, 4_000, 20, 4),
        (4096, 9, 3_000, 4),  # two pages fit below each, and one is left over
        (4096, 33, 3_000, 6),
    ],
)
def test_each_page_is_referenced_once(
    tmp_path: Path, page_bytes: int, keys: int, key_bytes: int, levels: int
) -> None:
    write(
        tmp_path / "db",
        {b"key": {b"%0*d" % (key_bytes, number): b"" for number in range(keys)}},
        page_bytes,
    )
    data = (tmp_path / "db").read_bytes()
    main, freelist, count = struct.unpack_from("<Q8xQQ", data, 32)
    root_at = main * page_bytes + 16
    (value_at,) = struct.unpack_from("<I", data, root_at + 4)
    (root,) = struct.unpack_from("<Q", data, root_at + value_at + len(b"key"))
    found = list(pages_below(data, page_bytes, root))
    assert max(level for _, level in found) + 1 == levels
    assert sorted([0, 1, main, freelist, *(page for page, _ in found)]) == list(range(count))
    assert len(data) == count * page_bytes


def test_memory_does_not_grow_with_the_file(tmp_path: Path) -> None:
    rows = ((b"%08d" % number, bytes(1_500)) for number in range(10_000))
    with (tmp_path / "db").open("wb") as file:
        tracemalloc.start()
        try:
            BboltWriter(file).add_bucket(b"key", rows)
            _, max_bytes = tracemalloc.get_traced_memory()
        finally:
            tracemalloc.stop()
    assert (tmp_path / "db").stat().st_size > 15_000_000
    assert max_bytes < 200_000
