"""Snapshots are complete and verified, or leave no file."""

import errno
import fcntl
import os
import stat
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel import (
    SnapshotCorrupt,
)
from etcd_pinwheel.base import environment
from etcd_pinwheel.client.operations.partial_file import PartialFile
from etcd_pinwheel.client.operations.snapshot import SnapshotReceiver
from etcd_pinwheel.protos.etcdserverpb import SnapshotResponse
from tests.support.client.forged_snapshots import signed


def receive(data: bytes, sizes: list[int]) -> SnapshotReceiver:
    """Receive the data in messages, cycling through these sizes."""
    receiver, taken, start = SnapshotReceiver(), b"", 0
    while start < len(data):
        size = sizes[len(taken) % len(sizes)]
        taken += receiver.receive(SnapshotResponse(blob=data[start : start + size]))
        start += size
    assert taken == data
    return receiver


@given(pages=st.integers(1, 6), sizes=st.lists(st.integers(1, 700), min_size=1, max_size=5))
def test_the_digest_is_found_for_any_size_of_messages(pages: int, sizes: list[int]) -> None:
    data = signed(bytes(range(256)) * 2 * pages)
    snapshot = receive(data, sizes).finish()
    assert (snapshot.size_bytes, snapshot.sha256) == (len(data), data[-32:])


@given(position=st.integers(0, 1055), bit=st.integers(0, 7))
def test_a_flipped_bit_is_detected(position: int, bit: int) -> None:
    data = bytearray(signed(b"d" * 1024))
    data[position] ^= 1 << bit
    with pytest.raises(SnapshotCorrupt, match="checksum mismatch"):
        receive(bytes(data), [100]).finish()


@pytest.mark.parametrize("length", [0, 1, 31, 32 + 511, 1024, 1055])
def test_a_wrong_size_is_detected(length: int) -> None:
    data = signed(b"d" * 1024)[:length]
    with pytest.raises(SnapshotCorrupt, match="truncated"):
        receive(data, [100]).finish()


def test_a_partial_file_is_private_and_removed_unless_committed(tmp_path: Path) -> None:
    path = tmp_path / "s.db"
    path.write_bytes(b"older")
    with PartialFile(path) as part:
        part.write(b"new")
        partial = tmp_path / "s.db.part"
        assert stat.S_IMODE(partial.stat().st_mode) == 0o600
        assert path.read_bytes() == b"older"
    assert os.listdir(tmp_path) == ["s.db"]
    with PartialFile(path) as part:
        part.write(b"new")
        part.commit()
    assert os.listdir(tmp_path) == ["s.db"]
    assert path.read_bytes() == b"new"


def test_a_full_disk_raises_with_the_path_and_leaves_no_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def full(_descriptor: int) -> None:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(environment.REAL, "fsync", full)
    with PartialFile(tmp_path / "s.db") as part:
        part.write(b"new")
        with pytest.raises(OSError, match=r"No space left.*s\.db\.part"):
            part.commit()
    assert os.listdir(tmp_path) == []


def test_a_path_has_one_writer_at_a_time(tmp_path: Path) -> None:
    path = tmp_path / "s.db"
    with PartialFile(path) as first:
        first.write(b"first")
        with pytest.raises(FileExistsError, match=r"another snapshot.*s\.db\.part"):
            PartialFile(path)
        first.commit()
    assert path.read_bytes() == b"first"
    with PartialFile(path) as second:
        second.write(b"second")
        second.commit()
    assert path.read_bytes() == b"second"
    assert os.listdir(tmp_path) == ["s.db"]


@pytest.mark.parametrize("left", ["file", "link", "unreadable"])
def test_a_file_left_by_a_dead_writer_is_replaced(tmp_path: Path, left: str) -> None:
    path, partial, elsewhere = tmp_path / "s.db", tmp_path / "s.db.part", tmp_path / "elsewhere"
    elsewhere.write_bytes(b"not ours")
    if left == "link":
        partial.symlink_to(elsewhere)
    else:
        partial.write_bytes(b"left over, and longer")
        partial.chmod(0o644 if left == "file" else 0)
    with PartialFile(path) as part:
        assert stat.S_IMODE(partial.lstat().st_mode) == 0o600
        part.write(b"new")
        part.commit()
    assert path.read_bytes() == b"new"
    assert elsewhere.read_bytes() == b"not ours"
    assert sorted(os.listdir(tmp_path)) == ["elsewhere", "s.db"]


def test_the_file_of_another_writer_is_neither_renamed_nor_removed(tmp_path: Path) -> None:
    partial = tmp_path / "s.db.part"
    with PartialFile(tmp_path / "s.db") as part:
        part.write(b"ours")
        partial.unlink()
        partial.write_bytes(b"theirs")
        with pytest.raises(FileNotFoundError, match=r"removed by another process.*s\.db\.part"):
            part.commit()
    assert os.listdir(tmp_path) == ["s.db.part"]
    assert partial.read_bytes() == b"theirs"


def test_without_locks_the_latest_writer_wins(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def no_locks(_descriptor: int, _how: int) -> None:
        raise OSError(errno.ENOLCK, "No locks available")

    monkeypatch.setattr(fcntl, "flock", no_locks)
    with PartialFile(tmp_path / "s.db") as first, PartialFile(tmp_path / "s.db") as second:
        second.write(b"second")
        with pytest.raises(FileNotFoundError):
            first.commit()
        second.commit()
    assert os.listdir(tmp_path) == ["s.db"]
    assert (tmp_path / "s.db").read_bytes() == b"second"


def test_a_file_removed_before_it_was_locked_is_created_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    locked: list[int] = []

    def meanwhile(descriptor: int, how: int) -> None:
        if not locked:
            (tmp_path / "s.db.part").unlink()
        locked.append(descriptor)
        flock(descriptor, how)

    flock = fcntl.flock
    monkeypatch.setattr(fcntl, "flock", meanwhile)
    with PartialFile(tmp_path / "s.db") as part:
        part.write(b"new")
        part.commit()
    assert (tmp_path / "s.db").read_bytes() == b"new"
    assert len(locked) == 2


def test_a_corrupt_stream_leaves_no_file(forge: Callable[..., Any], tmp_path: Path) -> None:
    good = signed(b"d" * 1024)
    for blobs in ([b"e" + good[1:]], [good[:512]], [], [good[:-32], b"0" * 32]):
        client = forge(*blobs)
        with pytest.raises(SnapshotCorrupt):
            client.maintenance.snapshot(tmp_path / "s.db")
        with pytest.raises(SnapshotCorrupt):
            list(client.maintenance.snapshot_chunks())
    assert os.listdir(tmp_path) == []
    forge(good).maintenance.snapshot(tmp_path / "s.db")
    assert (tmp_path / "s.db").read_bytes() == good
