"""The client against the oldest supported etcd release: Debian's etcd 3.4."""

import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel import EventType, delete, value
from etcd_pinwheel.server_stub.local import LocalMember

pytestmark = pytest.mark.process

WAIT_SECONDS = 20.0


@pytest.fixture(scope="module")
def older() -> Iterator[LocalMember]:
    program = shutil.which("etcd", path="/usr/bin")
    if program is None:
        pytest.skip("Debian's package etcd-server is not installed")
    said = subprocess.run([program, "--version"], capture_output=True, text=True).stdout
    if "etcd Version: 3.4." not in said:
        pytest.skip(f"/usr/bin/etcd is another release: {said.splitlines()[0]}")
    with LocalMember(binary=Path(program)) as member:
        yield member


def test_calls_and_streams_work(
    older: LocalMember, connect: Callable[..., Any], tmp_path: Path
) -> None:
    client = connect([older.endpoint], timeout=WAIT_SECONDS)
    with client.watch("k") as watch, client.lock("l", ttl=10), client.lease(10) as lease:
        written = client.put("k", "v", lease=lease)
        assert watch.next_event(timeout=WAIT_SECONDS).revision == written.revision
        assert client.txn().when(value("k") == "v").then(delete("k")).commit().succeeded
        assert watch.next_event(timeout=WAIT_SECONDS).type is EventType.DELETE
        assert client.leases.time_to_live(lease.id).ttl > 0
    assert client.get("k") is None
    assert client.maintenance.snapshot(tmp_path / "copy.db").size_bytes > 0
