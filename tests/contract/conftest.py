"""Fixtures for the contract tier: the public API, sync and async, against the bundled server.

``--variant=etcd`` runs the same tests against a real etcd, and ``--variant=grpcio`` over grpcio.
"""

import socket
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import cache

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalCluster, LocalMember
from tests.support.contract import DEADLINE
from tests.support.no_tools import no_outside_programs
from tests.support.plugins.servers import BINARIES, QUICK, empty
from tests.support.real_etcds import progress_interval_flag

__all__ = ["no_outside_programs"]


@pytest.fixture
def server_kind(pytestconfig):
    return "etcd" if "etcd" in pytestconfig.getoption("variant") else "bundled"


@pytest.fixture(params=["sync", "async"])
def api(request):
    return request.param


@pytest.fixture
def transport(pytestconfig, monkeypatch):
    only_grpcio = sys.platform == "win32"
    name = "grpcio" if only_grpcio or "grpcio" in pytestconfig.getoption("variant") else "http2"
    monkeypatch.setenv("ETCD_PINWHEEL_TRANSPORT", name)
    return name


@pytest.fixture(autouse=True)
def generous_timeout(monkeypatch):
    """Raise the default timeout of every client, so that a busy machine fails no test."""
    monkeypatch.setenv("ETCD_PINWHEEL_TIMEOUT", str(DEADLINE))


@pytest.fixture
def background():
    """Run a blocking call in a thread: ``background(function, *args)`` returns a future."""
    pool = ThreadPoolExecutor()
    yield pool.submit
    pool.shutdown(wait=False)  # After a failure, a call may block until its client closes.


@pytest.fixture
def unused_urls():
    """Two loopback URLs whose ports are reserved but accept no connections.

    Each test gets new ones. etcd derives a member's ID from its URL and the current second, and
    rejects the ID of a removed member.
    """
    with socket.socket() as first, socket.socket() as second:
        for each in (first, second):
            each.bind(("127.0.0.1", 0))
        yield [f"http://127.0.0.1:{each.getsockname()[1]}" for each in (first, second)]


@pytest.fixture(scope="session")
def second_servers():
    with ExitStack() as stack:

        @cache
        def start(server_kind):
            flags = (QUICK, "--bcrypt-cost=4", progress_interval_flag(server_kind, "100ms"))
            return stack.enter_context(LocalMember(*flags, binary=BINARIES[server_kind]))

        yield start


@pytest.fixture
def second_server(second_servers, server_kind):
    """Another shared, empty server, with cheap password hashing and frequent progress reports."""
    member = second_servers(server_kind)
    with Client([member.endpoint]) as client:
        empty(client)
    return member


@pytest.fixture(scope="module")
def clusters():
    # The strict check rejects membership changes until all members have been connected for 5 s.
    flags = (QUICK, "--strict-reconfig-check=false")
    with ExitStack() as stack:

        @cache
        def start(server_kind):
            cluster = LocalCluster(*flags, size=3, processes=True, binary=BINARIES[server_kind])
            return stack.enter_context(cluster)

        yield start


@pytest.fixture
def cluster(clusters, server_kind):
    """A three-process cluster that a module's tests share. Killed members are restarted."""
    return clusters(server_kind).start()
