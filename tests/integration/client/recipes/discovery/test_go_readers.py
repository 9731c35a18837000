"""Interoperability of discovery, barriers and locks with etcd's Go packages.

These tests require Go and etcd's Go sources (Debian: golang-go and golang-etcd-server-dev).
"""

import subprocess
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import grpc
import pytest
from grpc_health.v1 import health, health_pb2_grpc

from etcd_pinwheel import Client, WaitTimedOut
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.go_programs import needs_etcd_for_go
from tests.support.waiting import eventually

WAIT_SECONDS = 30.0

pytestmark = [
    pytest.mark.process,
    needs_etcd_for_go,
]


@pytest.fixture
def go(go_reader: Path, server: LocalMember) -> Callable[..., subprocess.Popen[str]]:
    def start(*arguments: str) -> subprocess.Popen[str]:
        what, name = arguments
        command = [str(go_reader), what, server.endpoint, name]
        pipe = subprocess.PIPE
        return subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True)

    return start


@pytest.mark.slow
def test_grpc_go_resolves_registered_services(go: Any, direct: Client) -> None:
    served = grpc.server(ThreadPoolExecutor(2))
    health_pb2_grpc.add_HealthServicer_to_server(health.HealthServicer(), served)
    address = f"127.0.0.1:{served.add_insecure_port('127.0.0.1:0')}"
    served.start()
    with direct.register("health", address, metadata={"zone": "a"}, drain=0):
        assert go("list", "services/health").communicate(timeout=WAIT_SECONDS) == (
            f"[{address}]\n",
            "",
        )
        expected = f"SERVING at {address}\n"
        assert go("call", "services/health").communicate(timeout=WAIT_SECONDS) == (expected, "")
    assert go("list", "services/health").communicate(timeout=WAIT_SECONDS) == ("[]\n", "")
    served.stop(None).wait()


@pytest.mark.slow
def test_barriers_interoperate_with_go(go: Any, direct: Client) -> None:
    barrier = direct.barrier("b")
    barrier.hold()
    waiting = go("barrier", "b")
    with pytest.raises(subprocess.TimeoutExpired):
        waiting.communicate(timeout=1)
    barrier.release()
    assert waiting.communicate(timeout=WAIT_SECONDS)[0] == "open\n"


@pytest.mark.slow
def test_shared_locks_exclude_the_go_mutex(go: Any, direct: Client) -> None:
    with direct.lock("door", ttl=60, shared=True) as lock:
        waiting = go("lock", "door")
        eventually(lambda: direct.count("door/", prefix=True) == 2, WAIT_SECONDS)
        assert direct.lock("door", ttl=60).holder().key == lock.key
    assert waiting.stdout.readline() == "locked\n"
    with pytest.raises(WaitTimedOut):
        direct.lock("door", ttl=60, shared=True, timeout=0.2).open()
    assert waiting.communicate("done\n", timeout=WAIT_SECONDS)[1] == ""
    with direct.lock("door", ttl=60, shared=True, timeout=WAIT_SECONDS):
        pass
