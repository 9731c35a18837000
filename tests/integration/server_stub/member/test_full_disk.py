"""A member on a full disk logs that, with the file that has no room, and stops."""

import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import grpc
import pytest

from etcd_pinwheel.protos.etcdserverpb import PutRequest
from etcd_pinwheel.protos.rpcs import KV_PUT, MAINTENANCE_SNAPSHOT
from etcd_pinwheel.server_stub.local import LocalMember, LocalMemberError

pytestmark = [
    pytest.mark.process,
    pytest.mark.skipif(
        sys.platform != "linux" or not shutil.which("mount"),
        reason="mounts a file system in memory",
    ),
]


@pytest.fixture
def small_disk(tmp_path: Path) -> Iterator[Callable[[int], Path]]:
    """Mounts a disk of this many megabytes."""
    place = tmp_path / "disk"
    place.mkdir()

    def mounted(size_mb: int) -> Path:
        command = ["mount", "-t", "tmpfs", "-o", f"size={size_mb}m", "tmpfs", str(place)]
        if subprocess.run(command, capture_output=True, check=False).returncode:
            pytest.skip("this user cannot mount a file system")
        return place

    yield mounted
    subprocess.run(["umount", str(place)], capture_output=True, check=False)


def put_until_it_ends(member: LocalMember) -> None:
    with grpc.insecure_channel(member.endpoint) as channel:
        put = channel.unary_unary(KV_PUT.path, PutRequest.SerializeToString, bytes)
        for number in range(200):
            try:
                put(PutRequest(key=b"%d" % number, value=bytes(1_000_000)), timeout=10)
            except grpc.RpcError:
                break
    assert member.wait() == 1


def test_a_full_disk_during_a_log_write_is_handled(small_disk: Callable[[int], Path]) -> None:
    disk = small_disk(10)
    member = LocalMember(data_dir=disk)
    with pytest.raises(LocalMemberError), member:
        pass
    assert member.exit_code == 1
    log = disk / "data" / "member" / "wal"
    last = member.output.splitlines()[-1]
    assert f"cannot write the write-ahead log {log}: No space left on device" in last


def test_a_full_disk_during_log_rotation_is_handled(
    small_disk: Callable[[int], Path], tmp_path: Path
) -> None:
    disk = small_disk(100)
    with LocalMember(f"--wal-dir={disk / 'wal'}", data_dir=tmp_path / "other") as member:
        put_until_it_ends(member)
        last = member.output.splitlines()[-1]
        assert f"cannot write the write-ahead log {disk / 'wal'}" in last
        assert "No space left on device" in last


def test_a_full_disk_during_a_store_write_is_handled(
    small_disk: Callable[[int], Path], tmp_path: Path
) -> None:
    disk = small_disk(5)
    with LocalMember(f"--wal-dir={tmp_path / 'wal'}", data_dir=disk) as member:
        put_until_it_ends(member)
        store = disk / "data" / "member" / "snap" / "db"
        last = member.output.splitlines()[-1]
        assert f"backend {store}: cannot be written: No space left on device" in last


def test_a_full_disk_during_a_snapshot_copy_is_handled(
    small_disk: Callable[[int], Path], tmp_path: Path
) -> None:
    """The call is rejected with the reason, and the member keeps running."""
    disk = small_disk(6)
    with (
        LocalMember(f"--wal-dir={tmp_path / 'wal'}", data_dir=disk) as member,
        grpc.insecure_channel(member.endpoint) as channel,
    ):
        put = channel.unary_unary(KV_PUT.path, PutRequest.SerializeToString, bytes)
        for number in range(4):
            put(PutRequest(key=b"%d" % number, value=bytes(1_000_000)), timeout=10)
        take = channel.unary_stream(MAINTENANCE_SNAPSHOT.path, bytes, bytes)
        snap = disk / "data" / "member" / "snap"
        reason = f"cannot be copied to {re.escape(str(snap))}: .*No space left on device"
        with pytest.raises(grpc.RpcError, match=reason):
            list(take(b"", timeout=10))
        put(PutRequest(key=b"k", value=b"v"), timeout=10)
