"""Local members: start, stop, restart, errors, ports and cleaning up."""

import pickle
import signal
import socket
import sys
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

import grpc
import psutil
import pytest

from etcd_pinwheel.protos.etcdserverpb import MemberListRequest, PutRequest
from etcd_pinwheel.protos.rpcs import CLUSTER_MEMBER_LIST, KV_PUT
from etcd_pinwheel.server_stub.local import (
    CallFailed,
    LocalCluster,
    LocalMember,
    LocalMemberError,
    ReservedPorts,
)
from tests.support.plugins.skips import not_applicable
from tests.support.real_etcds import ETCD
from tests.support.waiting import eventually

pytestmark = pytest.mark.process


def put(endpoint: str, timeout: float = 10) -> int:
    with grpc.insecure_channel(endpoint) as channel:
        stub = channel.unary_unary(
            KV_PUT.path, PutRequest.SerializeToString, KV_PUT.reply.FromString
        )
        return int(stub(PutRequest(key=b"k", value=b"v"), timeout=timeout).header.revision)


def put_with_retries(endpoint: str) -> int:
    """Put, and retry while the cluster elects a leader."""
    return eventually(lambda: put(endpoint), 60, ignoring=grpc.RpcError)


@pytest.fixture(params=["bundled", "etcd"])
def binary(request: pytest.FixtureRequest) -> Path | None:
    return ETCD if request.param == "etcd" else None


@pytest.mark.sampled(cases=1)
def test_start_kill_stop_and_restart(binary: Path | None) -> None:
    threads = set(threading.enumerate())
    with LocalMember(binary=binary) as member:
        endpoint, pid = member.endpoint, member.pid
        assert put(endpoint) == 2
        member.kill()
        assert not member.is_alive
        assert member.exit_code == -signal.SIGKILL
        member.restart()
        assert member.endpoint == endpoint
        assert member.pid != pid
        assert put(endpoint) == 3
        member.stop()
        member.restart()
        assert put(endpoint) == 4
    assert not psutil.pid_exists(member.pid)
    assert not member.data_dir.exists()
    assert set(threading.enumerate()) <= threads
    with socket.socket() as again:
        again.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        again.bind(("127.0.0.1", member.client_port))


def test_pause_and_resume(binary: Path | None) -> None:
    with LocalMember(binary=binary) as member:
        put(member.endpoint)
        member.pause()
        threads = psutil.Process(member.pid).threads()
        states = {psutil.Process(thread.id).status() for thread in threads}
        assert states == {psutil.STATUS_STOPPED}, "it returns when all of it stands still"
        with pytest.raises(grpc.RpcError):
            put(member.endpoint, timeout=0.5)
        assert member.is_alive
        member.resume()
        assert put(member.endpoint) > 2
        member.pause()
        member.stop()


def test_a_given_directory_is_kept(tmp_path: Path) -> None:
    with LocalMember(data_dir=str(tmp_path)):
        pass
    assert (tmp_path / "data" / "member").is_dir()


@pytest.mark.parametrize("kind", [LocalMember, LocalCluster])
def test_an_unknown_argument_is_rejected(kind: Callable[..., Any]) -> None:
    with pytest.raises(TypeError, match="max_txn_ops"):
        kind(max_txn_ops=10)


def test_a_frozen_program_does_not_start_itself_as_a_member(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(sys, "frozen", True, raising=False)
    with pytest.raises(LocalMemberError, match=r"pass binary=, or use LocalCluster\(size=1\)"):
        LocalMember()


def test_a_failed_call_can_be_pickled() -> None:
    with LocalMember() as member:
        member.kill()
        with pytest.raises(CallFailed) as caught:
            member.status()
    again = pickle.loads(pickle.dumps(caught.value))
    assert (str(again), vars(again)) == (str(caught.value), vars(caught.value))


def test_waiting_for_a_member_that_was_never_started() -> None:
    member = LocalMember()
    with pytest.raises(LocalMemberError, match="was never started"):
        member.wait_until_ready()
    member.close()


def test_a_flag_is_a_string() -> None:
    with pytest.raises(TypeError, match="got 10"):
        LocalMember(10)  # type: ignore[arg-type]


def test_a_failed_start_includes_the_output(binary: Path | None) -> None:
    member = LocalMember("--bogus", binary=binary)
    with pytest.raises(LocalMemberError, match="exited with code 2") as caught, member:
        pass
    assert "flag provided but not defined: -bogus" in str(caught.value)
    assert not member.data_dir.exists()


def test_a_member_that_is_never_ready_is_killed() -> None:
    member = LocalMember(binary="/bin/sleep")
    member.command = ["/bin/sh", "-c", "echo waiting; exec sleep 60", "--"]
    member.launch()
    eventually(lambda: "waiting" in member.output)
    with pytest.raises(LocalMemberError, match=r"not ready within 0\.5 s.*\n.*waiting"):
        member.wait_until_ready(timeout_seconds=0.5)
    assert not member.is_alive
    member.close()


@not_applicable(sys.platform != "linux", "ports can be reserved on Linux only")
def test_the_ports_of_a_member_stay_reserved() -> None:
    with LocalMember(binary=ETCD) as member:
        for reuse in (0, 1):
            with socket.socket() as thief:
                thief.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, reuse)
                with pytest.raises(OSError, match="in use"):
                    thief.bind(("127.0.0.1", member.client_port))
        member.kill()
        with socket.socket() as thief, pytest.raises(OSError, match="in use"):
            thief.bind(("127.0.0.1", member.client_port))


def test_a_new_member_tries_other_ports() -> None:
    member = LocalMember()
    assert member._reserved is not None
    member._reserved.release()  # as on systems that cannot reserve them
    with socket.socket() as thief:
        thief.bind(("127.0.0.1", member.client_port))
        thief.listen()
        with member:
            assert member.client_port != thief.getsockname()[1]
            put(member.endpoint)


def test_etcd_variables_are_not_inherited(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ETCD_MAX_TXN_OPS", "nonsense")
    with LocalMember() as member:
        put(member.endpoint)
    wrong = LocalMember(environment={"ETCD_MAX_TXN_OPS": "nonsense"})
    with pytest.raises(LocalMemberError, match="ETCD_MAX_TXN_OPS"), wrong:
        pass


def test_ports_are_all_different() -> None:
    assert len(set(ReservedPorts(20).numbers)) == 20


@pytest.mark.real_etcd
def test_a_cluster_of_a_real_etcd() -> None:
    with LocalCluster(binary=ETCD) as cluster:
        assert len(cluster) == 3
        with grpc.insecure_channel(cluster.endpoints[0]) as channel:
            stub = channel.unary_unary(
                CLUSTER_MEMBER_LIST.path,
                MemberListRequest.SerializeToString,
                CLUSTER_MEMBER_LIST.reply.FromString,
            )
            members = stub(MemberListRequest(linearizable=True), timeout=10).members
        assert {member.name for member in members} == {"m1", "m2", "m3"}
        cluster[1].kill()
        before = put_with_retries(cluster.endpoints[2])
        cluster[1].restart()
        assert put_with_retries(cluster.endpoints[1]) > before
    assert not any(member.is_alive or member.data_dir.exists() for member in cluster)
