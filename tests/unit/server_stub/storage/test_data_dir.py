"""The data directory: created, locked, and refused with its path if it is not ours."""

import os
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.storage import data_dir as data_dir_module
from etcd_pinwheel.server_stub.storage.data_dir import DataDir, DataDirError
from etcd_pinwheel.server_stub.storage.segment import SegmentName, segments_of
from etcd_pinwheel.server_stub.storage.wal import Wal, WalCorrupt
from tests.support.permissions import enforced_permissions
from tests.support.plugins.skips import not_applicable

BBOLT_META_PAGE = bytes(16) + bytes.fromhex("edda0ced02000000001000000000000004")


def test_a_new_directory_gets_etcds_layout(tmp_path: Path) -> None:
    directory = DataDir.open(tmp_path / "a" / "data")
    assert directory.snap_path.is_dir()
    assert directory.store_path == tmp_path / "a" / "data" / "member" / "snap" / "db"
    assert directory.wal_path == tmp_path / "a" / "data" / "member" / "wal"
    assert not directory.has_wal
    assert (tmp_path / "a" / "data").stat().st_mode & 0o777 == 0o700
    Wal.create(directory.wal_path, b"").close()
    assert directory.has_wal
    directory.close()
    directory.close()


def test_locking_leaves_no_files(tmp_path: Path) -> None:
    DataDir.open(tmp_path / "data").close()
    DataDir.open(tmp_path / "data").close()
    assert [path.name for path in (tmp_path / "data").rglob("*")] == ["member", "snap"]


def test_a_log_in_another_directory(tmp_path: Path) -> None:
    directory = DataDir.open(tmp_path / "data", tmp_path / "logs" / "wal")
    assert directory.wal_path == tmp_path / "logs" / "wal"
    Wal.create(directory.wal_path, b"").close()
    directory.close()
    inside = tmp_path / "other"
    for _ in range(2):
        directory = DataDir.open(inside, inside / "log")
        if not directory.has_wal:
            Wal.create(directory.wal_path, b"").close()
        directory.close()


@pytest.mark.parametrize("inner", ["log", "logs/wal", "logs/a/b/wal", "member/log", "member/a/b"])
def test_a_log_anywhere_inside(tmp_path: Path, inner: str) -> None:
    data = tmp_path / "data"
    for number in range(2):
        with closing(DataDir.open(data, data / inner)) as directory:
            assert directory.has_wal == bool(number)
            if not directory.has_wal:
                Wal.create(directory.wal_path, b"").close()
    (tmp_path / "link").symlink_to(data)
    DataDir.open(tmp_path / "link", data / inner).close()


def refusal(path: Path, wal_path: Path | None = None) -> str:
    with pytest.raises(DataDirError) as caught:
        DataDir.open(path, wal_path)
    return str(caught.value)


def test_locked_by_this_process(tmp_path: Path) -> None:
    directory = DataDir.open(tmp_path / "data")
    assert "another process is using it" in refusal(tmp_path / "data")
    directory.close()
    DataDir.open(tmp_path / "data").close()


def test_a_log_is_locked_against_other_data_directories(tmp_path: Path) -> None:
    log = tmp_path / "log"
    in_use = f"cannot use {log}: another process is using it"
    with closing(DataDir.open(tmp_path / "a", log)) as directory:
        directory.lock_log()
        assert refusal(tmp_path / "b", log) == in_use
        with closing(Wal.create(log, b"", segment_bytes=8192)) as wal:
            assert refusal(tmp_path / "b", log) == in_use
            while len(segments_of(log)) < 3:
                wal.save(None, [raftpb.Entry(Term=1, Index=1, Data=bytes(9000))])
            wal.release_to(1, keep=1)
        assert refusal(tmp_path / "b", log) == in_use
    for _ in range(2):
        with closing(DataDir.open(tmp_path / "b", log)):
            assert refusal(tmp_path / "a", log) == in_use
    assert refusal(tmp_path / "c", tmp_path / "c" / "member" / "snap").endswith(
        "the write-ahead log needs its own directory"
    )


def test_a_log_inside_is_locked_against_other_data_directories(tmp_path: Path) -> None:
    with closing(DataDir.open(tmp_path / "a")) as directory:
        directory.lock_log()
        assert "another process is using it" in refusal(tmp_path / "b", directory.wal_path)


def test_only_one_of_two_members_creates_a_missing_log(tmp_path: Path) -> None:
    log = tmp_path / "log"
    one, other = DataDir.open(tmp_path / "a", log), DataDir.open(tmp_path / "b", log)
    with closing(one), closing(other):
        one.lock_log()
        with pytest.raises(DataDirError, match="another process is using it"):
            other.lock_log()
        one.close()
        other.lock_log()


@pytest.mark.process
def test_locked_by_another_process_until_it_is_killed(tmp_path: Path) -> None:
    program = (
        "import sys, pathlib\n"
        "from etcd_pinwheel.server_stub.storage.data_dir import DataDir\n"
        "directory = DataDir.open(pathlib.Path(sys.argv[1]))\n"
        "print('held', flush=True)\n"
        "sys.stdin.read()\n"
    )
    with subprocess.Popen(
        [sys.executable, "-c", program, str(tmp_path / "data")],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    ) as holder:
        assert holder.stdout is not None
        assert holder.stdout.readline() == b"held\n"
        message = refusal(tmp_path / "data")
        assert str(tmp_path / "data") in message
        assert "another process is using it" in message
        holder.kill()
        holder.wait()
    DataDir.open(tmp_path / "data").close()


def test_a_file_where_the_directory_should_be(tmp_path: Path) -> None:
    (tmp_path / "file").write_bytes(b"")
    assert refusal(tmp_path / "file") == f"cannot use {tmp_path}/file: it is not a directory"
    assert "not a directory" in refusal(tmp_path / "file" / "below")


@pytest.mark.parametrize("name", ["member", "member/snap"])
def test_a_file_where_a_part_of_the_layout_should_be(tmp_path: Path, name: str) -> None:
    (tmp_path / name).parent.mkdir(exist_ok=True)
    (tmp_path / name).write_bytes(b"")
    assert "not a directory" in refusal(tmp_path)


def test_unrelated_files_are_logged_and_left_alone(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    """At every level, on the first start and on a restart."""
    levels = [tmp_path / name for name in ("", "member", "member/wal", "member/snap")]
    strays = [level / name for level in levels for name in ("backup.db", "notes.tmp")]
    for stray in strays:
        stray.parent.mkdir(exist_ok=True)
        stray.write_bytes(b"mine")
    with closing(DataDir.open(tmp_path)) as directory:
        Wal.create(directory.wal_path, b"").close()
    caplog.clear()
    with closing(DataDir.open(tmp_path)) as directory:
        Wal.open(directory.wal_path)[0].close()
    assert [(vars(each)["path"], vars(each)["files"]) for each in caplog.records] == [
        (str(level), ["backup.db", "notes.tmp"]) for level in levels[:3]
    ]
    assert {stray.read_bytes() for stray in strays} == {b"mine"}


def test_expected_files_are_not_logged(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    wal_path = tmp_path / "log"
    for level in (tmp_path, wal_path):
        (level / "lost+found").mkdir(parents=True)
        (level / ".keep").touch()
    (wal_path / "0.tmp").write_bytes(b"half a file")
    with closing(DataDir.open(tmp_path, wal_path)):
        Wal.create(wal_path, b"").close()
    DataDir.open(tmp_path, wal_path).close()
    assert set(os.listdir(wal_path)) == {str(SegmentName(0, 0)), "lost+found", ".keep"}
    assert not caplog.records


def test_the_member_directory_is_not_a_data_directory(tmp_path: Path) -> None:
    """Starting there would silently create an empty cluster."""
    with closing(DataDir.open(tmp_path)) as directory:
        directory.store_path.touch()
    assert "set --data-dir to its parent" in refusal(tmp_path / "member")


def test_a_dangling_symlink(tmp_path: Path) -> None:
    (tmp_path / "data").symlink_to(tmp_path / "unmounted")
    assert f"symlink to {tmp_path}/unmounted, which does not exist" in refusal(tmp_path / "data")


def test_a_damaged_wal_names_the_safe_ways_to_recover(tmp_path: Path) -> None:
    (tmp_path / str(SegmentName(0, 0))).write_bytes(b"garbage" * 100)
    with pytest.raises(WalCorrupt, match=r"Do not truncate.*replace this member.*restore a snap"):
        Wal.open(tmp_path)


@pytest.mark.parametrize("page", [0, 1])
def test_a_directory_written_by_etcd(tmp_path: Path, page: int) -> None:
    store = tmp_path / "member" / "snap" / "db"
    store.parent.mkdir(parents=True)
    content = bytes(4096 * page) + BBOLT_META_PAGE.ljust(4096, b"\0")
    store.write_bytes(content)
    message = refusal(tmp_path)
    assert str(store) in message
    assert "etcd itself wrote" in message
    assert store.read_bytes() == content


def test_a_directory_without_write_permission(tmp_path: Path) -> None:
    DataDir.open(tmp_path / "data").close()
    (tmp_path / "data" / "member" / "snap").chmod(0o500)
    try:
        with enforced_permissions():
            assert "cannot write to it: Permission denied" in refusal(tmp_path / "data")
    finally:
        (tmp_path / "data" / "member" / "snap").chmod(0o700)


@not_applicable(not os.path.isdir("/proc/sys"), "needs a read-only file system")
def test_a_file_system_that_cannot_be_written() -> None:
    message = refusal(Path("/proc/sys/etcd"))
    assert message.startswith("cannot use /proc/sys/etcd: cannot create it: ")


@not_applicable(not os.path.isdir("/proc/self/fdinfo"), "needs procfs")
def test_an_existing_directory_that_cannot_be_written() -> None:
    message = refusal(Path("/proc/self/map_files"))
    assert "/proc/self/map_files" in message


def test_a_member_stays_unconfirmed_until_it_is_confirmed(tmp_path: Path) -> None:
    """Whether the member is a new one."""
    with closing(DataDir.open(tmp_path)) as directory:
        assert not directory.is_unconfirmed
        directory.mark_unconfirmed()
    with closing(DataDir.open(tmp_path)) as directory:
        assert directory.is_unconfirmed
        directory.confirm()
        directory.confirm()
    with closing(DataDir.open(tmp_path)) as directory:
        assert not directory.is_unconfirmed


def test_the_unconfirmed_mark_is_synced(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    synced: list[tuple[Path, bool]] = []
    with closing(DataDir.open(tmp_path)) as directory:

        def sync(path: Path) -> None:
            synced.append((path, directory.is_unconfirmed))

        monkeypatch.setattr(data_dir_module, "sync_directory", sync)
        directory.mark_unconfirmed()
        directory.confirm()
        directory.confirm()
    assert synced == [(tmp_path / "member", True), (tmp_path / "member", False)]
