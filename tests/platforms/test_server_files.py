"""Everything that renames, replaces or deletes a member's files, on every operating system."""

import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.__main__ import main
from etcd_pinwheel.server_stub.storage.wal import Wal, read_whole_wal
from etcd_pinwheel.testing import LocalCluster
from tests.support.waiting import eventually

MIB = 2**20


def snap_directory(member):
    return member.data_dir / "data" / "member" / "snap"


def test_a_member_stays_small_across_restarts(etcd_member):
    for _ in range(3):
        etcd_member.kill()
        etcd_member.start()
    assert sum(path.stat().st_size for path in etcd_member.data_dir.rglob("*")) < 100 * MIB
    etcd_member.stop()
    assert (snap_directory(etcd_member) / "db").stat().st_size < MIB


def test_the_store_grows_and_defragments(etcd_member):
    with Client(etcd_member.endpoint, timeout=60) as etcd:
        for _ in range(40):
            etcd.put("key", bytes(MIB))
        etcd.maintenance.hash()  # commits and copies the store
        assert (snap_directory(etcd_member) / "db").stat().st_size > 40 * MIB
        etcd.compact(etcd.get("key").mod_revision, physical=True)
        etcd.maintenance.defragment(etcd_member.endpoint)
        assert etcd.get("key").value == bytes(MIB)
    etcd_member.stop()
    assert (snap_directory(etcd_member) / "db").stat().st_size < 2 * MIB


def test_a_snapshot_is_saved_and_restored(etcd_member, tmp_path, monkeypatch):
    backup, flag = tmp_path / "备份.db", f"--data-dir={tmp_path / 'restored'}"
    with Client(etcd_member.endpoint, timeout=30) as etcd:
        etcd.put("color", "blue")
        etcd.maintenance.snapshot(backup)
    eventually(lambda: not list(snap_directory(etcd_member).glob("*.tmp")))
    monkeypatch.setenv("PYTHONIOENCODING", "cp1252")
    command = [sys.executable, "-m", "etcd_pinwheel.server_stub", "restore", backup, flag]
    subprocess.run(command, check=True)
    with LocalCluster(flag, size=1) as cluster, Client(cluster.endpoints, timeout=30) as etcd:
        assert etcd.get("color").text == "blue"


def test_a_failed_restore_leaves_no_directory(tmp_path):
    backup = tmp_path / "backup.db"
    backup.write_bytes(bytes(8192))
    assert main(["restore", str(backup), "--skip-hash-check", f"--data-dir={tmp_path}/new"]) == 1
    assert list(tmp_path.iterdir()) == [backup]


@pytest.mark.etcd_options("--snapshot-count=5", "--snapshot-catchup-entries=1", size=1)
def test_a_new_member_receives_a_snapshot(etcd_cluster, caplog):
    caplog.set_level("INFO", "etcd_pinwheel.server_stub")
    with Client(etcd_cluster.endpoints, timeout=30) as etcd:
        for number in range(10):
            etcd.put("count", str(number))
    eventually(lambda: "saved snapshot to disk" in caplog.text)
    learner = etcd_cluster.add_learner()
    etcd_cluster.promote(learner)
    assert "installed a snapshot from another member" in caplog.text
    learner.kill()
    learner.start()
    with Client(learner.endpoint, timeout=30) as etcd:
        assert etcd.get("count").text == "9"


@pytest.mark.etcd_options("--snapshot-count=2", "--max-snapshots=1")
def test_a_file_that_cannot_be_deleted_is_purged_later(etcd_member, monkeypatch, caplog):
    def in_use(path, missing_ok=False):
        raise PermissionError(f"{path} is being used by another process")

    with Client(etcd_member.endpoint, timeout=30) as etcd:
        with monkeypatch.context() as patch:
            patch.setattr(Path, "unlink", in_use)
            eventually(lambda: etcd.put("key", "value") and "cannot purge" in caplog.text)
            oldest = min(snap_directory(etcd_member).glob("*.snap"))
        eventually(lambda: etcd.put("key", "value") and not oldest.exists())


def test_the_wal_rolls_over_and_is_purged(tmp_path):
    entries = [raftpb.Entry(Term=1, Index=index, Data=b"\n" * 3000) for index in range(1, 10)]
    with closing(Wal.create(tmp_path, b"metadata", segment_bytes=4096)) as wal:
        for entry in entries:
            wal.save(raftpb.HardState(term=1, commit=entry.Index), [entry])
        assert list(read_whole_wal(tmp_path)[0].entries) == entries
        assert len(wal.release_to(9, 1)) == 4
    assert len(list(tmp_path.iterdir())) == 1
