"""Closing a client releases its locks and leases on the server."""

import os
import re
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from etcd_pinwheel import (
    Client,
    ClientClosed,
    InvalidArgument,
    LeaseNotFound,
    LossReason,
)
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember
from tests.support.paths import ROOT
from tests.support.waiting import eventually

PAGE = ROOT / "docs" / "client" / "processes.md"
NEVER = 600.0
"""A timeout that no test survives waiting for."""


# Against servers


def program_of_the_page(name: str) -> str:
    """Return an example program from the docs page."""
    block = re.search(rf"^```python\n# {name}\n(.*?)^```$", PAGE.read_text(), re.M | re.S)
    assert block is not None
    return block[1]


@contextmanager
def at_work(example: str, endpoint: str) -> Iterator[subprocess.Popen[str]]:
    """Run an example program. Enter the block once it is working, and stop it afterward."""
    settings = {"ETCD_PINWHEEL_ENDPOINTS": endpoint, "ETCD_PINWHEEL_TIMEOUT": str(NEVER)}
    with subprocess.Popen(
        [sys.executable, "-W", "error", "-c", program_of_the_page(example)],
        env={**os.environ, **settings},
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    ) as service:
        assert service.stdout is not None
        assert service.stdout.readline() == "at work\n"
        yield service
        _, complaints = service.communicate(timeout=60)
    assert (complaints, service.returncode) == ("", 0)


each_example = pytest.mark.parametrize(
    "example", ["stop_on_sigterm.py", "stop_on_sigterm_asyncio.py"]
)


@pytest.mark.sampled(cases=1)
@pytest.mark.process
@each_example
def test_sigterm_releases_everything_at_once(
    example: str, server: LocalMember, direct: Client
) -> None:
    """Otherwise it would live for 30 more seconds."""
    with at_work(example, server.endpoint) as service:
        assert direct.count("", prefix=True) == 2
        service.send_signal(signal.SIGTERM)
    assert direct.count("", prefix=True) == 0


@pytest.mark.sampled(cases=1)
@pytest.mark.process
@each_example
def test_sigterm_ends_a_program_whose_etcd_is_unresponsive(example: str, proxy: FaultProxy) -> None:
    """The program exits even though its calls have a ten-minute timeout."""
    with at_work(example, proxy.endpoint) as service:
        proxy.stall()
        service.send_signal(signal.SIGTERM)


@pytest.mark.process
def test_closing_releases_the_clients_leases_and_locks(
    server: LocalMember, connect: Callable[..., Any], direct: Client
) -> None:
    given = direct.leases.grant(60)
    client = connect([server.endpoint], timeout=NEVER)
    made = client.lease(ttl=60).open()
    client.put("registered", "here", lease=made.id)
    lock = client.lock("own", ttl=60).open()
    kept = client.leases.keep_alive(given.id).open()
    client.put("of another", "program", lease=kept.id)
    leadership = client.election("on a lease that lives on").campaign(lease=inner(kept)).open()
    left = client.lease(ttl=60).open()
    client.put("left", "to expire", lease=left.id)
    left.close()
    client.close(timeout=60)
    assert {kv.key for kv in direct.get_prefix("")} == {b"of another", b"left"}
    assert set(direct.leases.list()) >= {given.id, left.id}
    assert made.id not in direct.leases.list()
    for each in (made, lock, leadership):
        assert each.lost.reason is LossReason.CLOSED
    for lease_id in (given.id, left.id):
        direct.leases.revoke(lease_id)


def inner(lease: Any) -> Any:
    """Return the asyncio lease behind the blocking wrapper of the tests."""
    return getattr(lease, "_inner", lease)


@pytest.mark.process
def test_closing_releases_what_other_threads_hold(server: LocalMember, direct: Client) -> None:
    client = Client(server.endpoint)
    held, ended = threading.Event(), threading.Event()

    def work() -> None:
        with client.lock("job", ttl=60) as lock:
            held.set()
            lock.lost.wait()
        ended.set()

    thread = threading.Thread(target=work)
    thread.start()
    assert held.wait(60)
    client.close(timeout=60)
    with direct.lock("job", ttl=60, timeout=0):
        assert ended.wait(60), "its block ends without an error"
    thread.join()


@pytest.mark.process
def test_a_lost_lease_is_forgotten(server: LocalMember, direct: Client) -> None:
    """An application may run for years, and grant a new lease whenever one is lost."""
    with Client(server.endpoint) as client:
        lease = client.lease(ttl=60).open()
        direct.leases.revoke(lease.id)
        with pytest.raises(LeaseNotFound):
            client.leases.keep_alive_once(lease)
        assert lease.lost.is_set()
        _, pump = client._core.for_leases()
        eventually(lambda: not client._core.shared.leases and list(pump._callbacks) == ["history"])


@pytest.mark.process
def test_closing_does_not_wait_for_an_unresponsive_etcd(
    proxy: FaultProxy, connect: Callable[..., Any]
) -> None:
    client = connect([proxy.endpoint], timeout=NEVER)
    client.lock("job", ttl=60).open()
    client.lease(ttl=60).open()
    proxy.stall()
    client.close()


@pytest.mark.process
def test_no_lease_is_granted_while_the_client_closes(
    server: LocalMember, connect: Callable[..., Any], direct: Client
) -> None:
    """Its keys would outlive the client."""
    client = connect([server.endpoint])
    client.lease(ttl=60).open()
    before = set(direct.leases.list())
    client._core.close(ClientClosed("..."))  # as closing does, before it revokes the leases
    with pytest.raises(ClientClosed):
        client.lease(ttl=60).open()
    with pytest.raises(ClientClosed):
        client.lock("job", ttl=60).open()
    assert set(direct.leases.list()) <= before


@pytest.mark.process
def test_closing_can_let_everything_expire(
    server: LocalMember, connect: Callable[..., Any], direct: Client
) -> None:
    client = connect([server.endpoint])
    lease = client.lease(ttl=60).open()
    with pytest.raises(InvalidArgument, match="timeout"):
        client.close(timeout="soon")
    client.close(timeout=0)
    assert lease.lost.is_set()
    direct.leases.revoke(lease.id)


@pytest.mark.process
def test_an_unfinished_release_continues_in_the_background(
    proxy: FaultProxy, connect: Callable[..., Any], direct: Client
) -> None:
    client = connect([proxy.endpoint], timeout=NEVER)
    with client.lease(ttl=60) as lease, client.lock("job", ttl=60):
        client.put("registered", "here", lease=lease.id)
        proxy.refuse()
    assert direct.count("", prefix=True) == 2
    proxy.heal()
    eventually(lambda: direct.count("", prefix=True) == 0)


PROGRAM = """
import atexit, sys
from etcd_pinwheel import Client

etcd = Client(sys.argv[1])
atexit.register(etcd.close)
etcd.lock("job", ttl=60).open()
etcd.put("registered", "here", lease=etcd.lease(ttl=60).open())
sys.exit()
"""


@pytest.mark.process
def test_an_unclosed_client_is_closed_at_exit(server: LocalMember, direct: Client) -> None:
    program = [sys.executable, "-W", "error", "-c", PROGRAM, server.endpoint]
    done = subprocess.run(program, capture_output=True, text=True, timeout=60, check=False)
    assert (done.stderr, done.returncode) == ("", 0)
    assert direct.count("", prefix=True) == 0


CLOSES_IN_ITS_HANDLER = """
import signal, sys
from etcd_pinwheel import Client

etcd = Client(sys.argv[1])
signal.signal(signal.SIGTERM, lambda *_: etcd.close())
with etcd.lock("job", ttl=60) as lock:
    print("at work", flush=True)
    lock.lost.wait()
print(lock.lost.reason.value)
"""


@pytest.mark.process
def test_a_signal_handler_may_close_the_client(server: LocalMember, direct: Client) -> None:
    """The application continues without its lock."""
    program = [sys.executable, "-W", "error", "-c", CLOSES_IN_ITS_HANDLER, server.endpoint]
    with subprocess.Popen(program, stdout=subprocess.PIPE, text=True) as service:
        assert service.stdout is not None
        assert service.stdout.readline() == "at work\n"
        service.send_signal(signal.SIGTERM)
        assert service.communicate(timeout=60) == ("closed\n", None)
    assert direct.count("", prefix=True) == 0
