"""Fixtures for single-member servers: the bundled server and a real etcd."""

import signal
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress

import pytest

from etcd_pinwheel import Client, LeaseNotFound
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember
from tests.support.real_etcds import ETCD

BINARIES = {"etcd": ETCD, "bundled": None}
QUICK = "--unsafe-no-fsync"


def empty(client: Client) -> None:
    """Delete all keys of a shared member, and make sure that it has stored one before.

    Clients treat a member at revision 1 as possibly wiped. Without the write, a test's result could
    depend on whether it is the first to use the member.
    """
    if client.delete("", prefix=True).revision == 1:
        client.put("history", "")
        client.delete("history")


@pytest.fixture(scope="session")
def _shared_members() -> Iterator[dict[str, LocalMember]]:
    started: dict[str, LocalMember] = {}
    yield started
    for member in started.values():
        member.close()


@pytest.fixture(scope="session")
def members(_shared_members: dict[str, LocalMember]) -> Callable[[str], LocalMember]:
    """Provide a function that returns the shared member of each kind, restarting a dead one."""

    def running(server_kind: str) -> LocalMember:
        if server_kind not in _shared_members:
            _shared_members[server_kind] = LocalMember(QUICK, binary=BINARIES[server_kind])
        member = _shared_members[server_kind]
        member.resume()
        return member if member.is_alive else member.start()

    return running


@pytest.fixture(autouse=True)
def _pause_unused_members(
    request: pytest.FixtureRequest, _shared_members: dict[str, LocalMember]
) -> None:
    """Pause the shared members while no test needs them. Each idle one takes 1% of a core."""
    if "members" not in request.fixturenames and hasattr(signal, "SIGSTOP"):
        for member in _shared_members.values():
            if member.is_alive:
                member.pause()


@pytest.fixture(params=list(BINARIES))
def server_kind(request: pytest.FixtureRequest) -> str:
    """The kind of server under test."""
    return str(request.param)


@pytest.fixture(scope="session")
def sweepers() -> Iterator[Callable[[LocalMember], Client]]:
    """A client for each long-lived member, to clean it between tests."""
    with ExitStack() as stack:
        clients: dict[str, Client] = {}

        def sweeper(member: LocalMember) -> Client:
            url = member.endpoint
            if url not in clients:
                # No probes and no pings, because the member may be paused
                client = Client([url], balancer="round_robin", keepalive_time=None, timeout=30)
                clients[url] = stack.enter_context(client)
            return clients[url]

        yield sweeper


@pytest.fixture
def server(
    server_kind: str,
    members: Callable[[str], LocalMember],
    sweepers: Callable[[LocalMember], Client],
) -> LocalMember:
    """A shared member that has a history, but no keys and no leases."""
    member = members(server_kind)
    sweeper = sweepers(member)
    for lease_id in sweeper.leases.list():
        with suppress(LeaseNotFound):
            sweeper.leases.revoke(lease_id)
    empty(sweeper)
    return member


@pytest.fixture
def own_server(server_kind: str) -> Iterator[LocalMember]:
    """A dedicated member that the test may kill, stop or fill."""
    with LocalMember(QUICK, binary=BINARIES[server_kind]) as member:
        yield member


@pytest.fixture
def paused() -> Callable[[LocalMember], AbstractContextManager[None]]:
    """Provide a context manager that pauses a member and leaves its connections open."""

    @contextmanager
    def hold(member: LocalMember) -> Iterator[None]:
        member.pause()
        try:
            yield
        finally:
            member.resume()

    return hold


@pytest.fixture
def proxy(server: LocalMember) -> Iterator[FaultProxy]:
    """A proxy for injecting faults between a client and the server."""
    with FaultProxy(server.endpoint) as proxy:
        yield proxy


@pytest.fixture
def direct(server: LocalMember) -> Iterator[Client]:
    """A client that bypasses the proxy and its faults.

    Its policy sets no timers, because some tests count threads.
    """
    with Client([server.endpoint], balancer="round_robin") as client:
        yield client
