"""A write succeeds although its connection ended while the event loop was stopped or blocked.

Serverless handlers and notebooks run the loop only during an invocation or a cell.
"""

import asyncio
import time

import pytest

from etcd_pinwheel import AsyncClient, Client
from etcd_pinwheel.client.transport.http2 import async_socket
from etcd_pinwheel.server_stub.local import LocalCluster
from tests.support.client.blocking import LOOPS
from tests.support.client.time_limits import WAIT_SECONDS
from tests.support.plugins.servers import BINARIES, QUICK

pytestmark = [pytest.mark.process, pytest.mark.release_independent]


@pytest.fixture(params=LOOPS)
def run(request):
    """Run a coroutine on a loop that is stopped in between."""
    with asyncio.Runner(loop_factory=LOOPS[request.param]) as runner:
        yield runner.run


@pytest.fixture
def connect(run):
    clients = []

    def connected(endpoints, transport="http2", **settings):
        etcd = AsyncClient(endpoints, transport=transport, timeout=WAIT_SECONDS, **settings)
        clients.append(etcd)
        run(etcd.put("warm", "up"))
        return etcd

    yield connected
    for etcd in clients:
        run(etcd.close())


async def put_after(etcd, iterations):
    """Write a new key after some iterations of the loop, and return its version."""
    for _ in range(iterations):
        await asyncio.sleep(0)
    await etcd.put(f"after/{iterations}", "v")
    return (await etcd.get(f"after/{iterations}")).version


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(
    ("end", "transport", "tls"),
    [("kill", "http2", False), ("stop", "http2", True), ("kill", "grpcio", False)],
    ids=["closed", "GOAWAY and TLS", "grpcio"],
)
def test_the_first_write_after_a_restart_succeeds(run, connect, server_kind, end, transport, tls):
    with LocalCluster(QUICK, size=1, binary=BINARIES[server_kind], tls=tls, processes=True) as one:
        etcd = connect(one.endpoints, transport, **one.client_settings)
        getattr(one[0], end)()
        one[0].start()
        assert run(put_after(etcd, 0)) == 1


def cut(proxy):
    proxy.cut()
    time.sleep(5 * async_socket.QUIET_SECONDS)


def test_a_write_succeeds_at_each_stage_of_noticing_a_reset(run, connect, proxy):
    etcd = connect(proxy.endpoint)
    for iterations in range(5):
        cut(proxy)
        assert run(put_after(etcd, iterations)) == 1


def test_a_write_succeeds_after_the_loop_was_blocked(run, connect, proxy):
    etcd = connect(proxy.endpoint)

    async def block_and_put():
        await etcd.get("warm")
        cut(proxy)
        return await put_after(etcd, 0)

    assert run(block_and_put()) == 1


def test_a_write_succeeds_if_unread_events_precede_the_end(run, connect, own_server):
    etcd = connect(own_server.endpoint)
    watch = run(etcd.watch("event").open())
    with Client(own_server.endpoint, timeout=WAIT_SECONDS) as other, other.watch("event") as seen:
        other.put("event", "unread")
        seen.next_event(timeout=WAIT_SECONDS)
    own_server.kill()
    own_server.start()
    assert run(put_after(etcd, 0)) == 1
    assert run(watch.next_event(timeout=WAIT_SECONDS)).kv.text == "unread"


def test_endless_input_does_not_hold_back_a_write(run, connect, server, monkeypatch):
    monkeypatch.setattr(async_socket, "QUIET_SECONDS", -1)
    monkeypatch.setattr(async_socket.Wire, "_has_unread_input", lambda _: True)
    assert run(put_after(connect(server.endpoint), 0)) == 1


@pytest.mark.parametrize(("quiet_seconds", "checks"), [(-1, True), (WAIT_SECONDS, False)])
def test_only_a_quiet_connection_is_checked(
    run, connect, server, monkeypatch, quiet_seconds, checks
):
    check, found = async_socket.Wire._has_unread_input, []
    monkeypatch.setattr(async_socket, "QUIET_SECONDS", quiet_seconds)
    monkeypatch.setattr(
        async_socket.Wire, "_has_unread_input", lambda wire: found.append(check(wire)) or found[-1]
    )
    run(put_after(connect(server.endpoint), 0))
    assert (bool(found), False in found) == (checks, checks)
