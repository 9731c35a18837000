"""Snapshots of real servers are complete and verified, or leave no file."""

import os
import stat
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel import (
    CallError,
    Client,
    ConnectionLost,
    InvalidArgument,
    NotSent,
    TimedOut,
)
from etcd_pinwheel.client.streams import server_stream
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember
from tests.support.client.forged_snapshots import Connect, signed
from tests.support.real_etcds import ETCDUTL, since
from tests.support.waiting import eventually

WAIT_SECONDS = 20.0

# Over the wire


@pytest.fixture
def filled(own_server: LocalMember) -> LocalMember:
    """A member with a few megabytes of data."""
    with Client([own_server.endpoint]) as client:
        for number in range(40):
            client.put(f"s/{number}", os.urandom(200_000))
    return own_server


@pytest.mark.process
def test_saving_a_snapshot(filled: LocalMember, connect: Connect, tmp_path: Path) -> None:
    told: list[tuple[int, int]] = []
    path = tmp_path / "s.db"
    client = connect([filled.endpoint], timeout=WAIT_SECONDS)

    def progress(received: int, remaining: int) -> None:
        told.append((received, remaining))

    snapshot = client.maintenance.snapshot(path, progress=progress)
    data = path.read_bytes()
    assert os.listdir(tmp_path) == ["s.db"]
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert (len(data), data[-32:]) == (snapshot.size_bytes, snapshot.sha256)
    assert signed(data[:-32]) == data
    assert len(data) % 512 == 32
    assert told[-1] == (len(data), 0)
    assert [received for received, _ in told] == sorted({received for received, _ in told})
    named = client.maintenance.snapshot(path, endpoint=filled.endpoint)
    assert named.size_bytes % 512 == 32
    assert sum(map(len, client.maintenance.snapshot_chunks())) % 512 == 32


@pytest.mark.process
@since("3.5")  # the first release with etcdutl
@pytest.mark.parametrize("server_kind", ["etcd"])
def test_etcdutl_accepts_the_file(filled: LocalMember, connect: Connect, tmp_path: Path) -> None:
    path = tmp_path / "s.db"
    connect([filled.endpoint]).maintenance.snapshot(path)
    command = [ETCDUTL, "snapshot", "restore", path, "--data-dir", tmp_path / "restored"]
    subprocess.run(command, check=True, capture_output=True, timeout=60)


@pytest.mark.process
def test_a_compacted_deletion_counts_as_the_latest_revision(own_server, connect):
    client = connect([own_server.endpoint], timeout=WAIT_SECONDS)
    client.put("k", "v")
    client.compact(client.delete("k").revision, physical=True)
    client.maintenance.defragment(own_server.endpoint)
    assert list(client.maintenance.snapshot_chunks())


@pytest.mark.process
def test_a_stream_that_breaks_leaves_no_file(
    filled: LocalMember, connect: Connect, tmp_path: Path
) -> None:
    with FaultProxy(filled.endpoint) as proxy:
        client = connect([proxy.endpoint], timeout=WAIT_SECONDS)
        with pytest.raises(ConnectionLost):
            client.maintenance.snapshot(tmp_path / "s.db", progress=lambda *_: proxy.cut())
        assert os.listdir(tmp_path) == []
        client.get("k")  # reconnect first, or the short timeout may end in NotSent
        with pytest.raises(TimedOut):
            client.maintenance.snapshot(
                tmp_path / "s.db", progress=lambda *_: proxy.stall(), timeout=1.0
            )
        assert os.listdir(tmp_path) == []


@pytest.mark.process
def test_another_endpoint_is_tried_before_the_first_byte(
    server: LocalMember, connect: Connect, tmp_path: Path
) -> None:
    client = connect(["127.0.0.1:1", server.endpoint])
    for _ in range(4):
        client.maintenance.snapshot(tmp_path / "s.db", timeout=WAIT_SECONDS)
    with pytest.raises(NotSent):
        client.maintenance.snapshot(tmp_path / "t.db", endpoint="127.0.0.1:1")
    with pytest.raises(InvalidArgument, match="not among"):
        client.maintenance.snapshot(tmp_path / "t.db", endpoint="127.0.0.1:2")
    assert os.listdir(tmp_path) == ["s.db"]


@pytest.mark.process
def test_a_snapshot_leaves_a_stalled_endpoint_before_the_first_byte(
    server, proxy, connect, tmp_path
):
    endpoints = [proxy.endpoint, server.endpoint]
    client = connect(endpoints, balancer="round_robin", keepalive_time=None, timeout=12)
    eventually(lambda: client.put("k", "v") and all(v.calls for v in client.endpoints.values()))
    proxy.stall()
    for name in ("0.db", "1.db"):  # one of them starts on each endpoint
        client.maintenance.snapshot(tmp_path / name)
    assert sorted(os.listdir(tmp_path)) == ["0.db", "1.db"]


@pytest.mark.process
def test_invalid_paths_raise_invalid_argument(etcd: Any, tmp_path: Path) -> None:
    with pytest.raises(FileNotFoundError, match="nowhere"):
        etcd.maintenance.snapshot(tmp_path / "nowhere" / "s.db")
    (tmp_path / "taken").mkdir()
    with pytest.raises(IsADirectoryError):
        etcd.maintenance.snapshot(tmp_path / "taken")
    assert os.listdir(tmp_path) == ["taken"]


@pytest.mark.sampled(cases=2)
def test_a_rejection_before_the_first_byte_is_retried(
    forge: Callable[..., Any], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # The last attempt may start just before the deadline, and still has to get its response
    monkeypatch.setattr(server_stream, "MIN_BEGIN_SECONDS", WAIT_SECONDS)
    good = signed(b"d" * 1024)
    forge(good, refusals=3, timeout=WAIT_SECONDS).maintenance.snapshot(tmp_path / "s.db")
    with pytest.raises(CallError, match="no leader"):
        forge(good, refusals=10**6, timeout=5.0).maintenance.snapshot(tmp_path / "t.db")
    assert os.listdir(tmp_path) == ["s.db"]
