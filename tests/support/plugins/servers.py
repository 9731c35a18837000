"""Fixtures for single-member servers: the bundled server and a real etcd."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress

import pytest

from etcd_pinwheel import Client, LeaseNotFound
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember
from tests.support.real_etcds import ETCD

BINARIES = {"etcd": ETCD, "ours": None}
QUICK = "--unsafe-no-fsync"


@pytest.fixture(scope="session")
def members() -> Iterator[Callable[[str], LocalMember]]:
    """The long-lived member of each make; a dead one is started again."""
    alive: dict[str, LocalMember] = {}

    def living(make: str) -> LocalMember:
        if make not in alive:
            alive[make] = LocalMember(QUICK, binary=BINARIES[make])
        if not alive[make].is_alive:
            alive[make].start()
        return alive[make]

    yield living
    for member in alive.values():
        member.close()


@pytest.fixture(params=list(BINARIES))
def make(request: pytest.FixtureRequest) -> str:
    """Which server a test is about."""
    return str(request.param)


@pytest.fixture(scope="session")
def sweepers() -> Iterator[Callable[[LocalMember], Client]]:
    """A client for each long-lived member, to clean it between tests."""
    with ExitStack() as stack:
        clients: dict[str, Client] = {}

        def sweeper(member: LocalMember) -> Client:
            url = member.endpoint
            if url not in clients:
                client = Client([url], balancer="round_robin")  # nothing of it in the background
                clients[url] = stack.enter_context(client)
            return clients[url]

        yield sweeper


@pytest.fixture
def server(
    make: str,
    members: Callable[[str], LocalMember],
    sweepers: Callable[[LocalMember], Client],
) -> LocalMember:
    """A shared member, without the keys and leases of earlier tests."""
    member = members(make)
    sweeper = sweepers(member)
    for lease_id in sweeper.leases.list():
        with suppress(LeaseNotFound):
            sweeper.leases.revoke(lease_id)
    sweeper.delete("", prefix=True)
    return member


@pytest.fixture
def own_server(make: str) -> Iterator[LocalMember]:
    """A member of the test's own, to be killed, stopped and filled as it likes."""
    with LocalMember(QUICK, binary=BINARIES[make]) as member:
        yield member


@pytest.fixture
def paused() -> Callable[[LocalMember], AbstractContextManager[None]]:
    """Hold a member still within a ``with``: connected, and deaf."""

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
    """A connection to the server that can be made to fail."""
    with FaultProxy(server.endpoint) as proxy:
        yield proxy


@pytest.fixture
def direct(server: LocalMember) -> Iterator[Client]:
    """A client that reads and writes beside the proxy, whatever the proxy does.

    Its policy sets no timers, for some tests count threads.
    """
    with Client([server.endpoint], balancer="round_robin") as client:
        yield client
