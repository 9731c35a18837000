"""Restoring snapshots: what is kept, what is new, and what cannot be restored."""

import asyncio
import hashlib
import os
import shutil
import signal
import tempfile
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

import lmdb
import pytest

from etcd_pinwheel.protos import raftpb, rpcs, snappb
from etcd_pinwheel.protos.authpb import User
from etcd_pinwheel.protos.etcdserverpb import Metadata
from etcd_pinwheel.server_stub.__main__ import main
from etcd_pinwheel.server_stub.bbolt.writer import BboltWriter
from etcd_pinwheel.server_stub.cluster.membership import (
    Cluster,
    load_members,
    remove_member,
    removed_members,
)
from etcd_pinwheel.server_stub.config import FlagError, HelpRequested, Settings
from etcd_pinwheel.server_stub.config.restore_command import RestoreRequest, parse_restore
from etcd_pinwheel.server_stub.member.joining import JoinRefused
from etcd_pinwheel.server_stub.member.restore import RestoreError, restore
from etcd_pinwheel.server_stub.mvcc.backend import Bucket
from etcd_pinwheel.server_stub.storage.backend import BackendError, LmdbBackend
from etcd_pinwheel.server_stub.storage.data_dir import DataDir, DataDirError, locked_directory
from etcd_pinwheel.server_stub.storage.lmdb_file import LmdbFile
from etcd_pinwheel.server_stub.storage.position import position_of
from etcd_pinwheel.server_stub.storage.wal import Wal, read_whole_wal
from tests.support.permissions import enforced_permissions, private_parent
from tests.support.plugins.skips import not_applicable
from tests.support.server_stub.full_disk import file_size_limit
from tests.support.server_stub.inprocess.served import Served

THREE = tuple((name, (f"http://127.0.0.1:{port}",)) for port, name in enumerate("abc", 1))


@pytest.fixture
async def snapshot(tmp_path: Path) -> Path:
    """A file as ``etcdctl snapshot save`` writes it: some keys, a lease, a compaction."""
    path = tmp_path / "backup.db"
    async with Served(tmp_path / "old") as served:
        await served(rpcs.LEASE_LEASE_GRANT, ID=7, TTL=600)
        await served.put(b"leased", b"1", lease=7)
        for number in range(5):
            await served.put(b"counted", b"%d" % number)
        await served(rpcs.KV_COMPACT, revision=4)
        replies = await served.replies(rpcs.MAINTENANCE_SNAPSHOT)
        path.write_bytes(b"".join(reply.blob for reply in replies))
    return path


def order(file: Path, data_dir: Path, **settings: Any) -> RestoreRequest:
    skip = settings.pop("skip_hash_check", False)
    bump = settings.pop("bump_revision", 0)
    return RestoreRequest(file, Settings(data_dir=data_dir, **settings), skip, bump)


async def test_one_member(snapshot: Path, tmp_path: Path) -> None:
    """Keys, revisions, versions and leases are those of before; the member is another."""
    new = {
        "name": "b",
        "initial_advertise_peer_urls": ("http://127.0.0.1:2",),
        "initial_cluster_token": "again",
    }
    own = await restore(order(snapshot, tmp_path / "new", **new))
    async with Served(tmp_path / "new", **new) as served:
        cluster = Cluster.initial(served.settings)
        listed = await served(rpcs.CLUSTER_MEMBER_LIST)
        assert (listed.header.member_id, listed.header.cluster_id) == (own.id, cluster.id)
        assert [(each.ID, each.name) for each in listed.members] == [(own.id, "b")]
        found = await served(rpcs.KV_RANGE, key=b"counted")
        assert found.header.revision == 7
        assert (found.kvs[0].value, found.kvs[0].version, found.kvs[0].mod_revision) == (b"4", 5, 7)
        old = await served(rpcs.KV_RANGE, key=b"counted", revision=5)
        assert old.kvs[0].value == b"2"
        await served.refusal(rpcs.KV_RANGE, key=b"counted", revision=3)
        lease = await served(rpcs.LEASE_LEASE_TIME_TO_LIVE, ID=7, keys=True)
        assert (lease.grantedTTL, list(lease.keys)) == (600, [b"leased"])
        assert await served.put(b"more") == 8
        await served.restart()
        assert (await served(rpcs.KV_RANGE, key=b"more")).count == 1


async def test_restored_revisions_can_be_bumped(snapshot: Path, tmp_path: Path) -> None:
    """A client that has seen revision 50 of the lost store learns that it must read again."""
    await restore(order(snapshot, tmp_path / "new", bump_revision=1000))
    async with Served(tmp_path / "new") as served:
        found = await served(rpcs.KV_RANGE, key=b"counted")
        assert (found.header.revision, found.kvs[0].value, found.kvs[0].mod_revision) == (
            1007,
            b"4",
            7,
        )
        for revision in (5, 50):
            await served.refusal(rpcs.KV_RANGE, key=b"counted", revision=revision)
        assert await served.put(b"more") == 1008
        await served.restart()
        assert (await served(rpcs.KV_RANGE, key=b"leased")).header.revision == 1008


async def test_three_members(snapshot: Path, tmp_path: Path) -> None:
    """Each directory is complete, and they differ only in the member."""
    cluster = Cluster.initial(Settings(initial_cluster=THREE))
    for name, urls in THREE:
        settings = {
            "name": name,
            "initial_cluster": THREE,
            "initial_advertise_peer_urls": urls,
        }
        own = await restore(order(snapshot, tmp_path / name, **settings))
        assert cluster.named(name) == own
        snap_path = tmp_path / name / "member" / "snap"
        position = position_of(snap_path / "db")
        assert (position.index, position.term) == (3, 1)
        assert position.conf_state == cluster.conf_state()
        backend = LmdbBackend(snap_path / "db")
        assert load_members(backend) == cluster.members
        assert removed_members(backend) == frozenset()
        backend.close()
        wal_path = tmp_path / name / "member" / "wal"
        assert list(read_whole_wal(wal_path)[0].committed_snapshots()) == [(0, 0), (3, 1)]
        (path,) = snap_path.glob("*.snap")
        newest = raftpb.Snapshot.FromString(snappb.snapshot.FromString(path.read_bytes()).data)
        assert newest.metadata == position
        wal, contents = Wal.open(wal_path, (3, 1))
        wal.close()
        assert Metadata.FromString(contents.metadata) == Metadata(
            NodeID=own.id, ClusterID=cluster.id
        )
        assert (contents.hard_state.term, contents.hard_state.commit) == (1, 3)
        wal, contents = Wal.open(wal_path)
        wal.close()
        assert contents.entries == cluster.bootstrap_entries()


async def test_the_members_of_the_old_cluster_are_forgotten(snapshot: Path, tmp_path: Path) -> None:
    """A removed member of the old cluster is no obstacle to a new one of the same id."""
    backend = LmdbBackend(tmp_path / "old" / "member" / "snap" / "db")
    cluster = Cluster.initial(Settings())
    remove_member(backend, cluster.members[0].id)
    backend.put(Bucket.CLUSTER, b"clusterVersion", b"3.6.0")
    backend.put(Bucket.CLUSTER, b"downgrade", b'{"target-version": "3.5.0", "enabled": true}')
    backend.close()
    store = tmp_path / "old" / "member" / "snap" / "db"
    await restore(order(store, tmp_path / "new", skip_hash_check=True))
    backend = LmdbBackend(tmp_path / "new" / "member" / "snap" / "db")
    assert load_members(backend) == cluster.members
    assert removed_members(backend) == frozenset()
    assert not backend.range(Bucket.CLUSTER, b"")
    backend.close()


async def test_the_log_may_be_in_another_directory(snapshot: Path, tmp_path: Path) -> None:
    settings = {"wal_dir": tmp_path / "log"}
    await restore(order(snapshot, tmp_path / "new", **settings))
    assert not (tmp_path / "new" / "member" / "wal").exists()
    async with Served(tmp_path / "new", **settings) as served:
        assert (await served(rpcs.KV_RANGE, key=b"counted")).count == 1


# What cannot be restored


def content(path: Path) -> bytes:
    return path.read_bytes()


def names_in(path: Path) -> set[str]:
    return {each.name for each in path.iterdir()}


def cut(data: bytes) -> bytes:
    return data[:-100]


def cut_at_a_page(data: bytes) -> bytes:
    return data[: len(data) // 1024 * 512]


def cut_like_a_digest(data: bytes) -> bytes:
    return data[: len(data) // 1024 * 512 + 32]


def flipped(data: bytes) -> bytes:
    return data[:5000] + bytes([data[5000] ^ 1]) + data[5001:]


def bbolt(data: bytes) -> bytes:
    return with_digest(bytes(16) + (0xED0CDAED).to_bytes(4, "little") + bytes(32768 - 20))


def nonsense(data: bytes) -> bytes:
    return with_digest(b"nonsense" * 4096)


def another_lmdb_file(data: bytes) -> bytes:
    with tempfile.TemporaryDirectory() as directory:
        path = Path(directory, "db")
        lmdb.open(str(path), subdir=False, lock=False).close()
        stored = path.read_bytes()
    return with_digest(stored.ljust(-(-len(stored) // 512) * 512, b"\0"))


def with_digest(data: bytes) -> bytes:
    return data + hashlib.sha256(data).digest()


@pytest.mark.parametrize(
    ("damage", "reason"),
    [
        (lambda _: b"", "is truncated or not a snapshot: its size (0 bytes)"),
        (cut, "is truncated or not a snapshot"),
        (cut_at_a_page, "has no checksum"),
        (cut_like_a_digest, "is damaged: expected sha256"),
        (flipped, "is damaged: expected sha256"),
        (bbolt, "is damaged: it has no valid meta page"),
        (nonsense, "is not a valid snapshot"),
        (another_lmdb_file, "is not a valid snapshot"),
    ],
)
async def test_bad_files(
    snapshot: Path, tmp_path: Path, damage: Callable[[bytes], bytes], reason: str
) -> None:
    bad = tmp_path / "bad.db"
    bad.write_bytes(damage(content(snapshot)))
    with pytest.raises(RestoreError) as caught:
        await restore(order(bad, tmp_path / "new"))
    assert str(caught.value).startswith(str(bad))
    assert reason in str(caught.value)
    assert names_in(tmp_path) == {"old", "backup.db", "bad.db"}, "nothing is left behind"


async def test_files_that_are_not_snapshots_are_rejected(tmp_path: Path) -> None:
    for file, reason in ((tmp_path / "no.db", "No such file"), (tmp_path, "Is a directory")):
        with pytest.raises(RestoreError, match=reason):
            await restore(order(file, tmp_path / "new"))


async def test_a_store_without_a_digest_needs_a_flag(snapshot: Path, tmp_path: Path) -> None:
    bare = tmp_path / "bare.db"
    bare.write_bytes(content(snapshot)[:-32])
    with pytest.raises(RestoreError, match="--skip-hash-check"):
        await restore(order(bare, tmp_path / "new"))
    await restore(order(bare, tmp_path / "new", skip_hash_check=True))
    async with Served(tmp_path / "new") as served:
        assert (await served(rpcs.KV_RANGE, key=b"counted")).count == 1


async def test_no_directory_is_overwritten(snapshot: Path, tmp_path: Path) -> None:
    for settings in (
        {"data_dir": tmp_path / "old"},
        {"data_dir": tmp_path / "new", "wal_dir": tmp_path / "old" / "member" / "wal"},
    ):
        before = sorted((tmp_path / "old").rglob("*"))
        with pytest.raises(RestoreError, match="already holds a member's data"):
            await restore(order(snapshot, **settings))
        assert sorted((tmp_path / "old").rglob("*")) == before
    (tmp_path / "empty").mkdir()
    await restore(order(snapshot, tmp_path / "empty"))


async def test_a_directory_in_use_by_another_process_is_untouched(
    snapshot: Path, tmp_path: Path
) -> None:
    told = order(snapshot, tmp_path / "new", wal_dir=tmp_path / "log")
    for directory in (tmp_path / "new", tmp_path / "log"):
        directory.mkdir()
        (directory / "of another").touch()
        with (
            locked_directory(directory),
            pytest.raises(DataDirError, match="another process is using it"),
        ):
            await restore(told)
        assert [each.name for each in directory.iterdir()] == ["of another"]
        shutil.rmtree(directory)
    assert not (tmp_path / "new").exists()
    await restore(told)


@pytest.mark.parametrize("wal_dir", [None, "log", "volume/log", "volume/member/log"])
async def test_restore_into_a_volume(snapshot: Path, tmp_path: Path, wal_dir: str | None) -> None:
    """The directories are symlinks in a read-only parent, and contain unrelated files."""
    parent = tmp_path / "parent"
    parent.mkdir()
    for name in ("volume", "log"):
        (tmp_path / name / "lost+found").mkdir(parents=True)
        shutil.copy(snapshot, tmp_path / name)
        (parent / name).symlink_to(tmp_path / name)
    settings = {"wal_dir": wal_dir and parent / wal_dir}
    parent.chmod(0o500)
    try:
        with enforced_permissions():
            await restore(order(parent / "volume" / "backup.db", parent / "volume", **settings))
            async with Served(parent / "volume", **settings) as served:
                assert (await served(rpcs.KV_RANGE, key=b"counted")).count == 1
    finally:
        parent.chmod(0o700)
    for name in ("volume", "log"):
        assert (parent / name).is_symlink()
        assert {"lost+found", "backup.db"} <= names_in(tmp_path / name)


async def test_restore_after_a_failed_first_start(snapshot: Path, tmp_path: Path) -> None:
    DataDir.open(tmp_path / "new").close()
    await restore(order(snapshot, tmp_path / "new"))
    assert names_in(tmp_path / "new") == {"member"}


@pytest.mark.parametrize("wal_dir", [None, "log"])
async def test_an_interrupted_restore_blocks_the_server_and_can_be_repeated(
    snapshot: Path, tmp_path: Path, wal_dir: str | None
) -> None:
    new, settings = tmp_path / "new", {"wal_dir": wal_dir and tmp_path / wal_dir}
    await restore(order(snapshot, new, **settings))
    (new / "member").rename(new / "member.restoring")  # as if killed before the last step
    with pytest.raises(DataDirError, match="has not finished; run the restore again"):
        await Served(new, **settings).start()
    await restore(order(snapshot, new, **settings))
    assert names_in(new) == {"member"}
    async with Served(new, **settings) as served:
        assert (await served(rpcs.KV_RANGE, key=b"counted")).count == 1


async def test_an_interrupted_restore_never_discards_a_used_wal(
    snapshot: Path, tmp_path: Path
) -> None:
    """The old member has the same flags, and therefore the same IDs, as the restored one."""
    (tmp_path / "new" / "member.restoring").mkdir(parents=True)
    wal_dir = tmp_path / "old" / "member" / "wal"
    with pytest.raises(RestoreError, match="choose another --wal-dir"):
        await restore(order(snapshot, tmp_path / "new", wal_dir=wal_dir))
    assert read_whole_wal(wal_dir)[0].entries


def test_ctrl_c_stops_a_restore_and_leaves_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(
        "etcd_pinwheel.server_stub.member.restore._build",
        lambda *_: signal.raise_signal(signal.SIGINT),
    )
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        code = main(["restore", str(tmp_path / "backup.db"), f"--data-dir={tmp_path / 'new'}"])
    except KeyboardInterrupt:
        pytest.fail("the command ended with a traceback")
    finally:
        signal.signal(signal.SIGINT, previous)
    assert (code, capsys.readouterr().err) == (1, "restore: interrupted\n")
    assert not (tmp_path / "new").exists()


async def test_a_restored_store_is_never_rebuilt_from_the_log(
    snapshot: Path, tmp_path: Path
) -> None:
    """The log starts at the first entry, but the snapshot's keys are only in the store."""
    await restore(order(snapshot, tmp_path / "new"))
    store = tmp_path / "new" / "member" / "snap" / "db"
    store.write_bytes(content(store)[: 2 * 4096])
    with pytest.raises(BackendError, match="too short to rebuild the store: restore a snapshot"):
        async with Served(tmp_path / "new"):
            pass
    store.unlink()
    for _ in range(2):  # the first attempt leaves an empty store behind
        with pytest.raises(DataDirError, match="the restored store is missing"):
            async with Served(tmp_path / "new"):
                pass


async def test_a_symlink_in_the_member_directory_is_not_mistaken_for_data(
    snapshot: Path, tmp_path: Path
) -> None:
    for name in ("new", "volume"):
        (tmp_path / name).mkdir()
    (tmp_path / "new" / "member").symlink_to(tmp_path / "volume")
    with pytest.raises(RestoreError, match="member is a symlink; remove it"):
        await restore(order(snapshot, tmp_path / "new"))
    assert (tmp_path / "new" / "member").is_symlink()


async def test_a_failure_leaves_nothing(snapshot: Path, tmp_path: Path) -> None:
    """Except a directory for the log that was there before, as it may be a mount."""
    place, damaged = tmp_path / "place", tmp_path / "damaged"
    (place / "log").mkdir(parents=True)
    damaged.write_bytes(content(snapshot)[:-100] + bytes(100))
    with pytest.raises(RestoreError, match="damaged"):
        await restore(order(damaged, place / "new", wal_dir=place / "log"))
    assert list(place.rglob("*")) == [place / "log"]


async def test_a_full_disk_is_not_blamed_on_the_snapshot(
    snapshot: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Neither while it is copied, nor while the copy is converted."""
    with (
        file_size_limit(4096),
        pytest.raises(RestoreError, match=r"cannot write .*/member.restoring/.*: File too large"),
    ):
        await restore(order(snapshot, tmp_path / "new"))

    def full(file: LmdbFile, batch: object) -> None:
        raise BackendError(file.path, "cannot be written: No space left on device")

    monkeypatch.setattr(LmdbFile, "write", full)
    monkeypatch.setattr(LmdbBackend, "start_commit_if_full", LmdbBackend.commit)
    with pytest.raises(BackendError, match="cannot be written: No space left"):
        await restore(order(snapshot, tmp_path / "new"))
    assert names_in(tmp_path) == {"old", "backup.db"}


async def test_users_with_long_and_undecodable_names(tmp_path: Path) -> None:
    names = [b"j\xf6rg", b"u" * 512]
    with (tmp_path / "backup.db").open("wb") as file:
        writer = BboltWriter(file)
        writer.add_bucket(b"authUsers", [(n, User(name=n).SerializeToString()) for n in names])
        writer.finish()
    await restore(order(tmp_path / "backup.db", tmp_path / "new", skip_hash_check=True))
    async with Served(tmp_path / "new") as served:
        assert (await served(rpcs.AUTH_USER_LIST)).users == names


async def test_flags_that_contradict_each_other(snapshot: Path, tmp_path: Path) -> None:
    with pytest.raises(JoinRefused, match="couldn't find local name"):
        await restore(order(snapshot, tmp_path / "new", initial_cluster=THREE))
    with pytest.raises(JoinRefused, match="missing from"):
        await restore(order(snapshot, tmp_path / "new", name="a", initial_cluster=THREE))
    assert not (tmp_path / "new").exists()


# The command line


def test_the_command_line() -> None:
    told = parse_restore(
        [
            "--name=a",
            "backup.db",
            "--initial-cluster",
            "a=http://a:1,b=http://b:1",
            "--initial-advertise-peer-urls=http://a:1",
            "--skip-hash-check",
            "--wal-dir=/w",
        ]
    )
    assert told == RestoreRequest(
        Path("backup.db"),
        Settings(
            name="a",
            data_dir=Path("a.etcd"),
            wal_dir=Path("/w"),
            initial_cluster=(("a", ("http://a:1",)), ("b", ("http://b:1",))),
            initial_advertise_peer_urls=("http://a:1",),
        ),
        True,
    )
    assert parse_restore(["f"]) == RestoreRequest(Path("f"), Settings())
    assert parse_restore(["f", "--bump-revision=9", "--mark-compacted"]).bump_revision == 9


@pytest.mark.parametrize(
    ("argv", "reason"),
    [
        ([], "restore takes exactly one snapshot file; got 0"),
        (["a", "b"], "restore takes exactly one snapshot file; got 2"),
        (["a", "--listen-client-urls=http://127.0.0.1:1"], "flag provided but not defined"),
        (["a", "--bump-revision=9"], "must be set together"),
        (["a", "--mark-compacted"], "must be set together"),
        (["a", "--bump-revision=-9", "--mark-compacted"], 'invalid value "-9" for --bump-revision'),
        (["a", "--initial-cluster=x"], 'invalid value "x" for --initial-cluster'),
    ],
)
def test_wrong_command_lines(argv: list[str], reason: str) -> None:
    with pytest.raises(FlagError) as caught:
        parse_restore(argv)
    assert reason in str(caught.value)


def test_help() -> None:
    with pytest.raises(HelpRequested, match="--skip-hash-check") as asked:
        parse_restore(["--help"])
    assert max(map(len, str(asked.value).splitlines())) <= 80


async def test_as_a_command(
    snapshot: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    argv = ["restore", str(snapshot), f"--data-dir={tmp_path / 'new'}"]
    assert await asyncio.to_thread(main, argv) == 0
    out, _ = capsys.readouterr()
    assert out.strip().endswith("as member 8e9e05c52164694d of cluster cdf818194e3a8c32")
    assert await asyncio.to_thread(main, argv) == 1
    _, err = capsys.readouterr()
    assert err.startswith(f"restore: cannot restore to {tmp_path / 'new'}: it already holds")
    assert main(["restore"]) == 2
    assert main(["restore", "--help"]) == 0


@not_applicable(os.name == "nt", "Windows does not check the directories above a file")
async def test_relative_paths_need_no_permission_above_the_working_directory(
    snapshot: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (work := tmp_path / "home" / "work").mkdir(parents=True)
    monkeypatch.chdir(work)
    file = Path(shutil.copy(snapshot, "backup.db"))
    with private_parent():
        await restore(order(file, Path("new"), wal_dir=Path("wal")))
        with closing(LmdbFile(Path("new/other/data"), 2**20)) as database:
            assert database.copy_to(Path("new")).is_file()
