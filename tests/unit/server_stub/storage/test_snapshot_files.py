"""Snapshot files: complete or absent, with etcd's names and format."""

import errno
import os
from pathlib import Path

import pytest

from etcd_pinwheel.base import environment
from etcd_pinwheel.protos import raftpb, snappb
from etcd_pinwheel.server_stub.storage.record import extend_crc
from etcd_pinwheel.server_stub.storage.snapshot import SnapshotFailed, SnapshotFiles


def snapshot(index: int, term: int = 2) -> raftpb.Snapshot:
    return raftpb.Snapshot(
        data=b"data",
        metadata=raftpb.SnapshotMetadata(
            index=index, term=term, conf_state=raftpb.ConfState(voters=[7])
        ),
    )


def read_snapshot(path: Path) -> raftpb.Snapshot:
    return raftpb.Snapshot.FromString(snappb.snapshot.FromString(path.read_bytes()).data)


def test_saved_and_read_back(tmp_path: Path) -> None:
    files = SnapshotFiles(tmp_path / "snap")
    path = files.save(snapshot(0xAB))
    assert path.name == "0000000000000002-00000000000000ab.snap"
    assert read_snapshot(path) == snapshot(0xAB)
    assert [each.name for each in path.parent.iterdir()] == [path.name]


def test_the_checksum_is_etcds(tmp_path: Path) -> None:
    path = SnapshotFiles(tmp_path).save(snapshot(1))
    framed = snappb.snapshot.FromString(path.read_bytes())
    assert framed.crc == extend_crc(0, framed.data)


def test_release_keeps_the_newest(tmp_path: Path) -> None:
    files = SnapshotFiles(tmp_path)
    paths = [files.save(snapshot(index)) for index in range(1, 8)]
    (tmp_path / "db").write_bytes(b"the store")
    (tmp_path / ".1a2b3c4d.0000000000000002-0000000000000009.snap.tmp").write_bytes(b"half")
    assert len(files.release(keep=5)) == 3
    assert sorted(tmp_path.iterdir()) == sorted([*paths[2:], tmp_path / "db"])
    assert files.release(keep=0) == []


def test_a_full_disk_leaves_nothing_half_written(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def full(descriptor: int) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    files = SnapshotFiles(tmp_path)
    path = files.save(snapshot(1))
    monkeypatch.setattr(environment.REAL, "fsync", full)
    with pytest.raises(SnapshotFailed, match=rf"{tmp_path}.*\.snap: No space left"):
        files.save(snapshot(2))
    assert list(tmp_path.iterdir()) == [path]
    assert read_snapshot(path) == snapshot(1)
