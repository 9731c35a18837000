"""Local clusters, their faults and their sockets, on every operating system."""

import asyncio
import socket
import subprocess
import sys
import urllib.request
from contextlib import ExitStack, closing

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import ports
from etcd_pinwheel.server_stub.local.loop_thread import LoopThread
from etcd_pinwheel.testing import LocalCluster, LocalMemberError
from tests.support.plugins.skips import not_applicable

SEVEN_MEMBERS = """
import resource
resource.setrlimit(resource.RLIMIT_NOFILE, (256, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
from etcd_pinwheel import Client
from etcd_pinwheel.testing import LocalCluster
with LocalCluster(size=7, partitions=True) as cluster:
    for member in cluster:
        with Client(member.endpoint, timeout=30) as etcd:
            assert etcd.get("key") is None
"""


def read(member, key):
    with Client(member.endpoint, timeout=30) as etcd:
        return etcd.get(key).text


@pytest.mark.timing
@pytest.mark.parametrize("processes", [False, True])
def test_a_cluster_survives_a_partition_and_a_kill(processes):
    with LocalCluster(processes=processes, partitions=True) as cluster:
        isolated = cluster.wait_for_leader()
        cluster.isolate(isolated)
        leader = cluster.wait_for_leader(other_than=isolated)
        with Client(leader.endpoint, timeout=30, retry="at_least_once") as etcd:
            etcd.put("color", "blue")
        cluster.heal()
        leader.kill()
        assert read(isolated, "color") == "blue"
        assert isolated.stop() == 0
    assert not any(member.data_dir.exists() for member in cluster)


@pytest.mark.timing
@not_applicable(sys.platform == "win32", "Windows has no limit on open files")
def test_seven_members_with_partitions_start_with_the_open_file_limit_of_macos():
    subprocess.run([sys.executable, "-c", SEVEN_MEMBERS], check=True)


def test_the_event_loop_handles_more_than_512_sockets():
    async def exchange(opened):
        loop = asyncio.get_running_loop()
        pairs = [[opened.enter_context(end) for end in socket.socketpair()] for _ in range(520)]
        for near, _ in pairs:
            near.setblocking(False)
        reads = asyncio.gather(*(loop.sock_recv(near, 1) for near, _ in pairs))
        await asyncio.sleep(0.05)  # a timer must also fire while all of them wait
        unused = ports.ReservedPorts(1)
        with pytest.raises(ConnectionRefusedError):
            await asyncio.open_connection("127.0.0.1", unused.numbers[0])
        for _, far in pairs:
            far.send(b"x")
        return await reads

    with ExitStack() as opened, closing(LoopThread("sockets")) as thread:
        assert thread.run(exchange(opened), 60) == [b"x"] * 520


def test_a_port_in_use_is_rejected(etcd_member):
    with pytest.raises(LocalMemberError, match="Address already in use"):
        LocalCluster(size=1, client_ports=[etcd_member.client_port])
    second = LocalCluster(f"--listen-client-urls={etcd_member.client_url}", size=1)
    with closing(second), pytest.raises(LocalMemberError, match="Address already in use"):
        second.start()


@pytest.fixture
def only_port(monkeypatch):
    """The one port that can be claimed, on a system without reservations."""
    monkeypatch.setattr(ports, "CAN_RESERVE_PORTS", False)
    found = ports.ReservedPorts(1)
    found.release()
    monkeypatch.setattr(ports, "_CLAIMABLE", found.numbers)
    return found.numbers[0]


@pytest.mark.parametrize("by_number", [False, True])
def test_a_claimed_port_is_usable_and_excludes_other_instances(only_port, by_number):
    assert only_port < 32_768, "an outgoing connection could take it"
    claimed = ports.ReservedPorts(1, only_port if by_number else 0)
    socket.create_server((ports.HOST, only_port)).close()
    with pytest.raises(LocalMemberError, match=r"no free port .*: Address already in use"):
        ports.ReservedPorts(1)
    claimed.release()
    assert ports.ReservedPorts(1).numbers == [only_port]


def test_an_explicit_client_port_is_not_drawn_for_an_earlier_member(monkeypatch):
    monkeypatch.setattr(ports, "CAN_RESERVE_PORTS", False)
    free = ports.ReservedPorts(10)
    free.release()
    draws = iter(free.numbers)
    monkeypatch.setattr(ports.SystemRandom, "choice", lambda *_: next(draws))
    explicit = free.numbers[:2]
    with closing(LocalCluster(client_ports=[0, *explicit])) as cluster:
        assert [member.client_port for member in cluster][1:] == explicit
        assert len({port for each in cluster for port in (each.client_port, each.peer_port)}) == 6


def test_a_port_can_be_requested_by_number_while_its_udp_port_is_in_use(only_port):
    with socket.socket(type=socket.SOCK_DGRAM) as other:
        other.bind((ports.HOST, only_port))
        assert ports.ReservedPorts(1, only_port).numbers == [only_port]


@pytest.mark.parametrize("host", [ports.HOST, ""], ids=["loopback", "wildcard"])
def test_the_port_of_another_program_is_not_claimed(only_port, host):
    with socket.socket() as other:
        other.bind((host, only_port))
        with pytest.raises(LocalMemberError, match="no free port"):
            ports.ReservedPorts(1)


def test_metrics_and_debug_variables_are_served(etcd_member):
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    for path, name in ("metrics", b"os_fd_limit"), ("debug/vars", b"file_descriptor_limit"):
        with direct.open(f"{etcd_member.client_url}/{path}", timeout=30) as response:
            assert name in response.read()


def test_automatic_tls_works_with_a_non_ascii_host_name(monkeypatch):
    monkeypatch.setattr(socket, "gethostname", lambda: "小明的电脑")
    with LocalCluster("--peer-auto-tls", size=2, peer_scheme="https") as cluster:
        assert cluster.wait_for_leader() in cluster


@not_applicable(hasattr(socket, "AF_UNIX"), "this system has Unix sockets")
def test_a_unix_socket_is_rejected_with_a_reason():
    cluster = LocalCluster("--listen-client-urls=unix://etcd.sock:0", size=1)
    with closing(cluster), pytest.raises(LocalMemberError, match="Unix sockets are not available"):
        cluster.start()
