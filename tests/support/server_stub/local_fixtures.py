"""Fixtures for the tests of local members: an echo server, the etcd binary and clusters."""

import socket
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import psutil
import pytest

from etcd_pinwheel.server_stub.local import LocalCluster
from tests.support.real_etcds import ETCD
from tests.support.tcp_server import TcpServer

from .driving import Start, assert_nothing_is_left


@pytest.fixture(scope="session")
def etcd_binary() -> Path:
    """The path of a real etcd."""
    return ETCD


class Echo(TcpServer):
    """A threaded server that sends back what it receives; ``received`` has all of it."""

    def __init__(self) -> None:
        self.received = b""
        self._connections: list[socket.socket] = []
        super().__init__(self._echo)

    def say(self, data: bytes) -> None:
        """Send data over all connections."""
        for each in self._connections:
            each.sendall(data)

    def _echo(self, connection: socket.socket) -> None:
        self._connections.append(connection)
        while data := connection.recv(1 << 16):
            self.received += data
            connection.sendall(data)
        connection.shutdown(socket.SHUT_WR)


@pytest.fixture
def echo() -> Iterator[Echo]:
    """A server that sends back what it receives."""
    server = Echo()
    yield server
    server.close()


@pytest.fixture(autouse=True)
def _no_process_is_left() -> Iterator[None]:
    """Fail if a test leaks a process, other than the session's shared servers."""
    before = set(psutil.Process().children())
    yield
    assert set(psutil.Process().children()) <= before


@pytest.fixture(
    params=[
        "one process",
        "processes",  # many other tests have these
        pytest.param("etcd", marks=pytest.mark.real_etcd),
    ]
)
def member_kind(request: pytest.FixtureRequest) -> str:
    """The kind of members: in-process, subprocesses or a real etcd."""
    return str(request.param)


def cluster_of(member_kind: str, *flags: str, **options: Any) -> LocalCluster:
    """Create a cluster with that kind of members, without starting it."""
    binary = ETCD if member_kind == "etcd" else None
    return LocalCluster(*flags, binary=binary, processes=member_kind == "processes", **options)


@pytest.fixture
def start(member_kind: str) -> Iterator[Start]:
    """Start a cluster for one test; fail if it leaves anything behind."""
    threads = set(threading.enumerate())
    started: list[LocalCluster] = []

    def start(*flags: str, **options: Any) -> LocalCluster:
        cluster = cluster_of(member_kind, *flags, **options)
        started.append(cluster)
        return cluster.start()

    yield start
    for cluster in started:
        cluster.close()
        assert_nothing_is_left(cluster)
    assert set(threading.enumerate()) <= threads
