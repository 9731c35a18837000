"""Reconnection after outages, idle periods and certificate renewals, with both clients."""

import shutil
import socket
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel import NotSent
from etcd_pinwheel.client.channel import reconnect_backoff
from etcd_pinwheel.client.channel.channel import Channel
from etcd_pinwheel.client.channel.pool import MAX_IDLE_SECONDS
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.certificates import sign
from tests.support.client.failing import wait_for_reason
from tests.support.client.forwarder import Forwarder
from tests.support.plugins.servers import BINARIES, QUICK
from tests.support.tcp_server import TcpServer
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
WAIT_SECONDS = 20.0


def connections_of(client: Any) -> Channel:
    channel: Channel = getattr(client, "_inner", client)._caller.channel
    return channel


def view_of(client: Any) -> Any:
    (view,) = client.endpoints.values()
    return view


@pytest.fixture
def an_hour(monkeypatch: pytest.MonkeyPatch) -> float:
    """The pause after a failed attempt: nothing but a call brings about another one."""
    monkeypatch.setattr(reconnect_backoff, "FIRST_BACKOFF_SECONDS", 3600.0)
    return 3600.0


@pytest.mark.slow
def test_a_call_connects_to_a_recovered_member(
    own_server: LocalMember, connect: Connect, an_hour: float
) -> None:
    client = connect([own_server.endpoint], reconnect_backoff_max=an_hour, timeout=WAIT_SECONDS)
    client.put("k", "v")
    own_server.kill()
    eventually(lambda: view_of(client).state.value != "ready")
    own_server.start()
    client.put("k", "w")
    own_server.kill()
    eventually(lambda: view_of(client).state.value != "ready")
    own_server.start()
    assert client.maintenance.status(own_server.endpoint).version


def test_the_first_call_after_an_idle_period_succeeds(
    server: LocalMember, connect: Connect
) -> None:
    """What stands between has forgotten the connection, and drops what comes on it."""
    with Forwarder(server.endpoint) as way:
        client = connect([way.endpoint], timeout=WAIT_SECONDS)
        client.put("k", "v")
        for call in (
            lambda: client.put("k", "w"),
            lambda: client.get("k"),
            lambda: client.maintenance.status(way.endpoint),
        ):
            way.forget()
            (url,) = client.endpoints
            connections_of(client).pool.current[url].idle_since -= MAX_IDLE_SECONDS
            before = way.accepted
            assert call()
            assert way.accepted == before + 1
        assert view_of(client).failures == 0


def test_a_connection_that_grpc_drops_is_reopened(server: LocalMember, connect: Connect) -> None:
    with Forwarder(server.endpoint) as way:
        options = {"grpc.client_idle_timeout_ms": 1000}
        client = connect([way.endpoint], timeout=WAIT_SECONDS, grpc_options=options)
        client.put("k", "v")
        eventually(lambda: way.accepted > 1)
        client.put("k", "w")


@pytest.fixture
def dropping() -> Iterator[tuple[str, Callable[[], int]]]:
    """A server that begins to speak HTTP/2, and hangs up; and how often it did."""
    accepted: list[None] = []

    def hang_up(client: socket.socket) -> None:
        accepted.append(None)
        with client:
            client.sendall(b"\0\0\0\4\0\0\0\0\0")  # SETTINGS, none of them

    with closing(TcpServer(hang_up)) as server:
        yield f"127.0.0.1:{server.port}", lambda: len(accepted)


def test_reconnects_to_a_member_that_disconnects_back_off(
    dropping: tuple[str, Callable[[], int]], connect: Connect
) -> None:
    endpoint, count = dropping
    with connect([endpoint]):
        eventually(lambda: count() > 1)
        time.sleep(1.0)
        assert count() < 20  # grpc alone connects 160 times a second


def test_each_connection_reloads_the_certificates(
    server_kind: str, tmp_path: Path, connect: Connect
) -> None:
    """All of them renewed, by another authority; and before that, one half written for a while."""
    names = "ca.pem", "server.pem", "server.key", "own.pem", "own.key"
    ca, server_cert, server_key, own_cert, own_key = files = [tmp_path / name for name in names]

    def renew(generation: str) -> None:
        authority = sign(tmp_path, f"authority-{generation}")
        made = [sign(tmp_path, f"{who}-{generation}", authority) for who in ("server", "own")]
        sources = [authority.certificate_file]
        sources += [file for each in made for file in (each.certificate_file, each.key_file)]
        for source, target in zip(sources, files, strict=True):
            shutil.copy(source, target)

    renew("old")
    flags = f"--cert-file={server_cert}", f"--key-file={server_key}"
    with LocalMember(QUICK, *flags, binary=BINARIES[server_kind], client_scheme="https") as member:
        url = f"https://{member.endpoint}"
        client = connect([url], ca=ca, cert=own_cert, key=own_key, timeout=WAIT_SECONDS)
        client.put("k", "v")
        whole = own_cert.read_bytes()
        own_cert.write_bytes(whole[: len(whole) // 2])
        member.kill()
        member.start()
        client.put("k", "v")
        renew("new")
        member.kill()
        member.start()
        client.put("k", "v")


def test_a_certificate_name_mismatch_names_the_fix(tmp_path: Path, connect: Connect) -> None:
    own = sign(tmp_path, "other.example", dns="other.example")
    flags = f"--cert-file={own.certificate_file}", f"--key-file={own.key_file}"
    with LocalMember(QUICK, *flags, client_scheme="https") as member:
        url = f"https://{member.endpoint}"
        with connect([url], ca=own.certificate_file) as client:
            wait_for_reason(client, "server_name")
            with pytest.raises(NotSent) as caught:
                client.put("k", "v", timeout=0.5)
        assert "'127.0.0.1'" in caught.value.reasons[url]
        assert "server_name" in caught.value.reasons[url]
        connect([url], ca=own.certificate_file, server_name="other.example").put("k", "v")


def test_the_latest_connection_error_is_reported(tmp_path: Path, connect: Connect) -> None:
    own, other = sign(tmp_path, "own"), sign(tmp_path, "other")
    flags = f"--cert-file={own.certificate_file}", f"--key-file={own.key_file}"
    with LocalMember(QUICK, *flags, client_scheme="https") as member:
        url = f"https://{member.endpoint}"
        member.kill()
        with connect([url], ca=other.certificate_file) as client:
            wait_for_reason(client, "refused")
            with pytest.raises(NotSent) as caught:
                client.put("k", "v", timeout=0.5)
            assert "refused" in caught.value.reasons[url]
            member.start()
            wait_for_reason(client, "certificate")
