"""Connecting to real servers over the built-in HTTP/2 transport."""

import socket
import subprocess
import sys
import textwrap
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import uvloop
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    PrivateFormat,
)

from etcd_pinwheel import Client, NotSent
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.certificates import sign
from tests.support.client.failing import wait_for_reason
from tests.support.client.forwarder import Forwarder
from tests.support.faults.scripted_server import black_hole, frame
from tests.support.plugins.servers import BINARIES, QUICK
from tests.support.plugins.skips import skip_as_not_applicable

Connect = Callable[..., Any]
WAIT_SECONDS = 20.0


@pytest.mark.process
def test_an_unresponsive_address_delays_no_call(
    server: LocalMember, connect: Connect, monkeypatch: pytest.MonkeyPatch, transport: str
) -> None:
    if transport == "grpcio":
        skip_as_not_applicable("grpcio resolves names by itself")
    look_up = socket.getaddrinfo
    with black_hole() as dead:

        def both(host: str, *rest: Any, **named: Any) -> Any:
            if host != "etcd.example":
                return look_up(host, *rest, **named)
            if named.get("flags", 0) & socket.AI_NUMERICHOST:
                raise socket.gaierror
            places = [each.rpartition(":") for each in (dead, server.endpoint)]
            return [(socket.AF_INET, 1, 6, "", (ip, int(port))) for ip, _, port in places]

        async def both_on_uvloop(_: uvloop.Loop, *rest: Any, **named: Any) -> Any:
            return both(*rest, **named)

        monkeypatch.setattr(socket, "getaddrinfo", both)
        monkeypatch.setattr(uvloop.Loop, "getaddrinfo", both_on_uvloop)
        client = connect(["etcd.example:1"], connect_timeout=30.0)
        client.put("k", "v", timeout=WAIT_SECONDS)
        client.close()


@pytest.mark.process
@pytest.mark.parametrize("family", ["unix", "IPv6"])
def test_other_address_families_connect(
    family: str, server: LocalMember, connect: Connect, tmp_path: Path
) -> None:
    if family == "unix":
        listener = socket.socket(socket.AF_UNIX)
        listener.bind(str(tmp_path / "etcd"))
        listener.listen()
        endpoint = f"unix://{tmp_path}/etcd"
    else:
        listener = socket.create_server(("::1", 0), family=socket.AF_INET6)
        endpoint = f"[::1]:{listener.getsockname()[1]}"
    with Forwarder(server.endpoint, listener=listener):
        client = connect([endpoint], timeout=WAIT_SECONDS)
        client.put("k", family)
        assert client.get("k").text == family
        client.close()


@pytest.mark.process
@pytest.mark.parametrize("folder", ["run", "50% #1?", "deep" * 30])
def test_a_relative_socket_is_found_after_chdir(server, connect, tmp_path, monkeypatch, folder):
    (tmp_path / folder / "below").mkdir(parents=True)
    monkeypatch.chdir(tmp_path / folder)
    listener = socket.socket(socket.AF_UNIX)
    listener.bind("localhost:2379")
    listener.listen()
    with Forwarder(server.endpoint, listener=listener):
        client = connect(["unix://localhost:2379"], timeout=WAIT_SECONDS)
        monkeypatch.chdir("below")
        client.put("k", "v")
        assert list(client.endpoints) == ["unix://localhost:2379"]
        client.close()


# TLS


@pytest.mark.process
def test_a_rejected_client_certificate_is_reported_as_the_cause(
    tmp_path: Path, connect: Connect, server_kind: str
) -> None:
    """In TLS 1.3 the client's handshake succeeds before the server rejects its certificate."""
    authority = sign(tmp_path, "authority")
    own, mine = sign(tmp_path, "own", authority), sign(tmp_path, "mine", authority)
    flags = (
        f"--cert-file={own.certificate_file}",
        f"--key-file={own.key_file}",
        f"--trusted-ca-file={authority.certificate_file}",
        "--client-cert-auth",
    )
    with LocalMember(QUICK, *flags, binary=BINARIES[server_kind], client_scheme="https") as member:
        url, ca = f"https://{member.endpoint}", authority.certificate_file
        with connect([url], ca=ca, timeout=1.0) as client:
            wait_for_reason(client)
            with pytest.raises(NotSent) as caught:
                client.put("k", "v")
        assert "no reason known" not in caught.value.reasons[url]
        own_files = {"cert": mine.certificate_file, "key": mine.key_file}
        connect([url], ca=ca, **own_files).put("k", "v", timeout=WAIT_SECONDS)
        locked = mine.key.private_bytes(
            Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(b"sesame")
        )
        texts = {"ca": ca.read_text(), "cert": mine.pems[1].decode(), "key": locked.decode()}
        connect([url], **texts, key_password="sesame").put("k", "v", timeout=WAIT_SECONDS)


@pytest.mark.process
def test_the_built_in_transport_does_not_import_grpc(server: LocalMember) -> None:
    program = """
        import sys, threading
        from etcd_pinwheel import AsyncClient, Client
        client = Client([sys.argv[1]], transport="http2")
        AsyncClient([sys.argv[1]], transport="http2")
        assert threading.active_count() == 1
        client.put("k", "v")
        assert "grpc" not in sys.modules
        client.close()
        assert threading.active_count() == 1
    """
    command = [sys.executable, "-W", "error", "-c", textwrap.dedent(program), server.endpoint]
    subprocess.run(command, check=True, timeout=60)


# Unresponsive servers


@pytest.mark.process
def test_a_call_waits_for_a_server_that_allows_no_streams_yet(connect: Connect) -> None:
    """The call fails at its deadline."""
    settings = frame(4, 0, b"\0\x03\0\0\0\0")  # MAX_CONCURRENT_STREAMS: 0
    with socket.create_server(("127.0.0.1", 0)) as listener:
        client = connect([f"127.0.0.1:{listener.getsockname()[1]}"], timeout=1.0)

        def serve() -> None:
            taken, _ = listener.accept()
            taken.sendall(settings)
            with taken:
                while taken.recv(65_536):
                    pass

        thread = threading.Thread(target=serve, daemon=True)
        thread.start()
        started = time.monotonic()
        with pytest.raises((NotSent, TimeoutError)):
            client.put("k", "v")
        assert time.monotonic() - started < WAIT_SECONDS
        client.close()
        thread.join(WAIT_SECONDS)


@pytest.mark.process
def test_closing_a_connection_does_not_wait_for_its_server(server: LocalMember) -> None:
    client = Client([server.endpoint])
    client.put("k", "v")
    server.pause()
    try:
        started = time.monotonic()
        client.close(timeout=0)
        assert time.monotonic() - started < 5
    finally:
        server.resume()
