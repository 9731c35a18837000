"""Damaged files are refused with what is wrong, and where."""

import re
import struct
from pathlib import Path
from random import Random

import pytest

from etcd_pinwheel.server_stub.bbolt.pages import checksum_of
from etcd_pinwheel.server_stub.bbolt.reader import BboltDamaged, BboltReader
from tests.support.server_stub.bbolt import read, write

PAGE = 512
ROWS = {b"%02d" % number: bytes([number]) * 100 for number in range(12)}
FIRST, SECOND, THIRD, BRANCH, ROOT = range(2, 7)
"""The pages: three leaves with four keys each, the branch above them, and the list of buckets."""
METAS = (0, PAGE)
ELEMENTS = 16
"""The offset of a page's elements."""


@pytest.fixture
def path(tmp_path: Path) -> Path:
    write(tmp_path / "db", {b"empty": {}, b"key": ROWS}, PAGE)
    return tmp_path / "db"


def change(path: Path, at: int, new: bytes) -> None:
    data = path.read_bytes()
    path.write_bytes(data[:at] + new + data[at + len(new) :])


def number(value: int, size: int = 4) -> bytes:
    return value.to_bytes(size, "little")


def child(place: int) -> int:
    """Return where the branch says which page is below."""
    return ELEMENTS + 16 * place + 8


def test_a_missing_bucket_has_no_rows(path: Path) -> None:
    with BboltReader(path) as file:
        assert file.buckets == (b"empty", b"key")
        assert dict(file.rows(b"key")) == ROWS
        assert list(file.rows(b"another")) == []


@pytest.mark.parametrize(
    ("page", "at", "new", "reason"),
    [
        (SECOND, 0, number(9), "page 3 is not a valid branch or leaf page"),
        (SECOND, 8, number(4, 2), "page 3 is not a valid branch or leaf page"),
        (SECOND, 12, number(100), "page 3 is not a valid branch or leaf page"),
        (SECOND, 0, bytes(PAGE), "page 3 is not a valid branch or leaf page"),
        (SECOND, 10, number(0, 2), "page 3 is empty"),
        (SECOND, 10, number(0xFFFF, 2), "page 3 is truncated"),
        (SECOND, 10, number(20, 2), "page 3 has a truncated value"),
        (SECOND, ELEMENTS + 12, number(2**32 - 1), "page 3 has a truncated value"),
        (SECOND, ELEMENTS, number(1), "page 3 has an element with unexpected flags"),
        (SECOND, ELEMENTS + 8, number(0), "bucket b'key' has key b'' after b'03'"),
        (BRANCH, 10, number(0, 2), "page 5 is empty"),
        (BRANCH, 10, number(999, 2), "page 5 has more elements than fit in it"),
        (BRANCH, child(0), number(99), "page 99 is outside the file"),
        (BRANCH, child(0), number(2**63, 8), f"page {2**63} is outside the file"),
        (BRANCH, child(0), number(BRANCH), "page 5 is part of a cycle"),
        (BRANCH, child(1), number(FIRST), "bucket b'key' has key b'00' after b'03'"),
        (ROOT, ELEMENTS + 16 + 12, number(15), "bucket b'key' has no root"),
        (ROOT, ELEMENTS + 12, number(20), "bucket b'empty' is truncated"),
        (ROOT, ELEMENTS, number(0), "page 6 has an element with unexpected flags"),
    ],
)
def test_damage(path: Path, page: int, at: int, new: bytes, reason: str) -> None:
    change(path, page * PAGE + at, new)
    with pytest.raises(BboltDamaged, match=f"^{re.escape(reason)}$"):
        read(path)


@pytest.mark.parametrize(
    ("kept_bytes", "reason"),
    [
        (0, "it is empty"),
        (50, "it has no valid meta page"),
        (PAGE, "page 6 is outside the file"),
        (ROOT * PAGE + 100, "page 6 is outside the file"),
    ],
)
def test_a_truncated_file_is_rejected(path: Path, kept_bytes: int, reason: str) -> None:
    path.write_bytes(path.read_bytes()[:kept_bytes])
    with pytest.raises(BboltDamaged, match=f"^{reason}$"):
        read(path)


def set_in_meta(path: Path, page: int, at: int, new: bytes) -> None:
    """Change a first page, and its checksum accordingly."""
    change(path, page + ELEMENTS + at, new)
    content = path.read_bytes()[page + ELEMENTS :][:56]
    change(path, page + ELEMENTS + 56, struct.pack("<Q", checksum_of(content)))


def test_the_last_complete_transaction_counts(path: Path) -> None:
    """Its first page is the one of the two that a crash may have spoiled."""
    set_in_meta(path, METAS[0], 16, number(99))
    assert read(path)[b"key"] == ROWS
    change(path, METAS[1] + ELEMENTS + 50, b"x")
    with pytest.raises(BboltDamaged, match="page 99 is outside the file"):
        read(path)
    change(path, METAS[0] + ELEMENTS + 50, b"x")
    with pytest.raises(BboltDamaged, match="no valid meta page"):
        read(path)


@pytest.mark.parametrize(
    ("at", "new", "reason"),
    [(4, number(3), "version 3 of the format, not 2"), (8, number(8), "pages of 8 bytes")],
)
def test_unknown_formats_are_rejected(path: Path, at: int, new: bytes, reason: str) -> None:
    set_in_meta(path, METAS[0], at, new)
    with pytest.raises(BboltDamaged, match=reason):
        read(path)


def test_pages_with_many_paths_between_them_terminate(tmp_path: Path) -> None:
    """Each of forty branches has the next one twice, so there are 2**40 ways down."""
    path, top, depth = tmp_path / "db", 10, 40
    write(path, {b"key": {b"%04d" % each: bytes(200) for each in range(200)}}, PAGE)
    for page in range(top, top + depth):
        below = struct.pack("<IIQ", 0, 0, page + 1)
        change(path, page * PAGE, struct.pack("<QHHI", page, 1, 2, 0) + 2 * below)
    data = path.read_bytes()
    (root,) = struct.unpack_from("<Q", data, METAS[1] + ELEMENTS + 16)
    change(path, root * PAGE + ELEMENTS + 16 + len(b"key"), number(top))
    with pytest.raises(BboltDamaged, match="after"):
        read(path)


def test_any_damage_is_found_or_harmless(path: Path) -> None:
    """A file is read, perhaps with other keys and values, or refused; there is no other error."""
    data, refused = path.read_bytes(), 0
    for seed in range(300):
        chance = Random(seed)
        at = chance.randrange(len(data))
        new = chance.choice([bytes(16), chance.randbytes(1), chance.randbytes(8), b"\xff" * 4])
        path.write_bytes(data[:at] + new + data[at + len(new) :])
        try:
            read(path)
        except BboltDamaged:
            refused += 1
    assert 0 < refused < 300
