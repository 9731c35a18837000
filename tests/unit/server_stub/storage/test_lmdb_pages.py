"""Damaged pages are found before LMDB can abort the process."""

from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import pytest

from etcd_pinwheel.server_stub.storage.backend import BackendDamaged, LmdbBackend
from etcd_pinwheel.server_stub.storage.lmdb_pages import PageDamaged, check_pages
from tests.support.server_stub.lmdb_file import PAGE

BRANCH, LEAF, OVERFLOW = 1, 2, 4


def page_in_use(lmdb_file: Path, kind: int) -> int:
    """Return a page whose damage is detected."""
    data = lmdb_file.read_bytes()
    for page in range(2, len(data) // PAGE):
        at = page * PAGE
        if data[at + 10] & 7 != kind or int.from_bytes(data[at : at + 8], "little") != page:
            continue
        lmdb_file.write_bytes(data[:at] + bytes(16) + data[at + 16 :])
        with suppress(PageDamaged):
            check_pages(lmdb_file)
            continue
        lmdb_file.write_bytes(data)
        return page
    raise AssertionError(f"no page of kind {kind} is in use")


def test_intact_files_pass(lmdb_file: Path) -> None:
    check_pages(lmdb_file)
    for kind in (BRANCH, LEAF, OVERFLOW):
        assert page_in_use(lmdb_file, kind)
    check_pages(lmdb_file)


@pytest.mark.parametrize("size", [0, 100, PAGE, 3 * PAGE])
def test_other_files_are_left_to_lmdb(tmp_path: Path, size: int) -> None:
    (tmp_path / "db").write_bytes(b"x" * size)
    check_pages(tmp_path / "db")


def other_number(page: bytearray) -> None:
    page[0] ^= 1


def no_free_space(page: bytearray) -> None:
    page[12:16] = b"\xff\xff\x10\x00"


def entry_outside(page: bytearray) -> None:
    page[16:18] = (PAGE - 2).to_bytes(2, "little")


def entry_too_long(page: bytearray) -> None:
    at = int.from_bytes(page[16:18], "little")
    page[at + 6 : at + 8] = PAGE.to_bytes(2, "little")


@pytest.mark.parametrize("kind", [BRANCH, LEAF])
@pytest.mark.parametrize("damage", [other_number, no_free_space, entry_outside, entry_too_long])
def test_damage_is_reported_with_its_page(
    lmdb_file: Path, kind: int, damage: Callable[[bytearray], None]
) -> None:
    number = page_in_use(lmdb_file, kind)
    data = bytearray(lmdb_file.read_bytes())
    page = data[number * PAGE : (number + 1) * PAGE]
    damage(page)
    data[number * PAGE : (number + 1) * PAGE] = page
    lmdb_file.write_bytes(data)
    with pytest.raises(BackendDamaged, match=f"{lmdb_file}: is damaged: page {number} "):
        LmdbBackend(lmdb_file)
    assert lmdb_file.read_bytes() == data, "the file was changed"
