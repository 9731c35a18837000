"""Members that are gone, hung, restarted, or no etcd at all: typed errors, in time."""

import socket
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

import grpc
import pytest

from etcd_pinwheel import (
    CallError,
    ConnectionLost,
    Endpoint,
    NotEtcd,
    NotSent,
    OutcomeUnknown,
    ReplyTooLarge,
    TimedOut,
    Tls,
)
from etcd_pinwheel.client.error_handler.classification import Cause, classify
from etcd_pinwheel.client.transport.grpcio.channels import call_failed
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.certificates import Signed, sign
from tests.support.client.failing import wait_for_reason
from tests.support.real_etcds import ETCD
from tests.support.tcp_server import TcpServer
from tests.support.waiting import eventually, wait_until_disconnected

pytestmark = pytest.mark.process

Connect = Callable[..., Any]


@pytest.fixture
def nobody() -> Iterator[str]:
    """An endpoint where connections are refused."""
    with closing(socket.socket()) as bound:
        bound.bind(("127.0.0.1", 0))  # bound, so that the port stays free; never listening
        yield f"127.0.0.1:{bound.getsockname()[1]}"


def serve(answer: Callable[[socket.socket], None]) -> Iterator[str]:
    """A TCP server that does with each connection what it is told."""
    with closing(TcpServer(answer)) as server:
        yield f"127.0.0.1:{server.port}"


@pytest.fixture
def mute() -> Iterator[str]:
    """A server that accepts and says nothing."""
    yield from serve(lambda connection: None)


@pytest.fixture
def chatterer() -> Iterator[str]:
    """A server that speaks another protocol."""
    yield from serve(lambda connection: connection.sendall(b"SSH-2.0-OpenSSH_9.9\r\n"))


@pytest.fixture
def web() -> Iterator[str]:
    """A server of HTTP/1.1."""

    class Quiet(BaseHTTPRequestHandler):
        def log_message(self, *_: Any) -> None: ...

    server = HTTPServer(("127.0.0.1", 0), Quiet)
    thread = threading.Thread(target=server.serve_forever)
    thread.start()
    yield f"127.0.0.1:{server.server_port}"
    server.shutdown()
    thread.join()
    server.server_close()


@pytest.mark.parametrize("who", ["nobody", "mute", "chatterer", "web"])
def test_an_endpoint_without_a_server_raises_not_sent_with_the_cause(
    who: str, request: pytest.FixtureRequest, connect: Connect
) -> None:
    endpoint = request.getfixturevalue(who)
    expected = {
        "nobody": "refused",
        "mute": "settings",
        "chatterer": "http/2",
        "web": "http/2",
    }[who]
    # With health_aware, grpcio would name the cause only after waiting 20 s for the handshake
    strict = {"balancer": "round_robin", "connect_timeout": 0.4}
    settings = strict if who == "mute" else {"connect_timeout": 30}
    with connect([endpoint], timeout=1.0, **settings) as client:
        wait_for_reason(client, expected)
        started = time.monotonic()
        with pytest.raises(NotSent) as caught:
            client.put("k", "v")
        assert 0.9 < time.monotonic() - started < 5
    (reason,) = caught.value.reasons.values()
    assert expected in reason.lower()
    assert endpoint in str(caught.value)
    assert caught.value.attempts == 0


def test_a_name_that_does_not_resolve(connect: Connect) -> None:
    with connect(["no.such.host.invalid:1"], timeout=2.0) as client:
        wait_for_reason(client)
        with pytest.raises(NotSent, match=r"(?i)no\.such\.host\.invalid.*(resol|lookup)"):
            client.get("k")


def test_a_grpc_server_that_is_not_etcd_is_reported(connect: Connect) -> None:
    from concurrent.futures import ThreadPoolExecutor

    server = grpc.server(ThreadPoolExecutor(1))
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    try:
        with pytest.raises(NotEtcd) as caught:
            connect([f"127.0.0.1:{port}"]).get("k")
        assert caught.value.rpc == "/etcdserverpb.KV/Range"
    finally:
        server.stop(None).wait()


@pytest.fixture
def grpc_server() -> Iterator[Callable[[bytes], str]]:
    """A gRPC server that answers every call with the same bytes."""
    from concurrent.futures import ThreadPoolExecutor

    servers = []

    def start(answer: bytes) -> str:
        class Always(grpc.GenericRpcHandler):
            def service(self, details: Any) -> Any:
                return grpc.unary_unary_rpc_method_handler(lambda request, context: answer)

        server = grpc.server(ThreadPoolExecutor(1))
        server.add_generic_rpc_handlers((Always(),))
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        servers.append(server)
        return f"127.0.0.1:{port}"

    yield start
    for server in servers:
        server.stop(None).wait()


def test_a_malformed_response_is_reported(grpc_server: Any, connect: Connect) -> None:
    with pytest.raises(OutcomeUnknown) as caught:
        connect([grpc_server(b"\xff\xff\xff")]).put("k", "v")
    assert isinstance(caught.value, CallError)


def test_a_response_over_the_size_limit_is_rejected(
    etcd: Any, server: LocalMember, connect: Connect
) -> None:
    for number in range(4):
        etcd.put(f"large/{number}", b"x" * 50_000)
    small = connect([server.endpoint], max_receive_bytes=100_000)
    with pytest.raises(ReplyTooLarge, match="larger than max"):
        small.get_prefix("large/")
    pages = list(small.pages("large/", prefix=True, page_size=1))
    assert [len(page) for page in pages] == [1, 1, 1, 1]


def test_one_of_several_endpoints_is_enough(
    server: LocalMember, nobody: str, mute: str, connect: Connect
) -> None:
    client = connect([nobody, mute, server.endpoint])
    for number in range(10):
        client.put("k", str(number))
    assert client.endpoints[f"http://{server.endpoint}"].calls == 10  # a slow read may count twice
    assert client.get("k").version == 10
    states = {url: view.state.value for url, view in client.endpoints.items()}
    assert states[f"http://{server.endpoint}"] == "ready"
    assert states[f"http://{nobody}"] != "ready"


def test_a_member_that_stays_dead(own_server: LocalMember, connect: Connect) -> None:
    client = connect([own_server.endpoint], timeout=1.0)
    client.put("k", "v", timeout=30)
    own_server.kill()
    with pytest.raises((NotSent, ConnectionLost)):
        client.put("k", "w")
    wait_until_disconnected(client)
    with pytest.raises(NotSent, match=own_server.endpoint):
        client.put("k", "w")
    with pytest.raises(NotSent):  # it waits for the next connection attempt, which may be 2 s away
        client.maintenance.status(own_server.endpoint, timeout=30)


@pytest.mark.timing
def test_a_write_to_a_member_that_hangs_has_an_unknown_outcome(
    own_server: LocalMember, connect: Connect, paused: Any
) -> None:
    client = connect([own_server.endpoint])
    client.put("k", "v")
    with paused(own_server):
        started = time.monotonic()
        with pytest.raises(TimedOut) as caught:
            client.put("k", "w", timeout=0.5)
        assert 0.4 < time.monotonic() - started < 5
        assert isinstance(caught.value, TimeoutError)
        assert isinstance(caught.value, OutcomeUnknown)
        assert caught.value.attempts == 1
    assert client.get("k", timeout=30).version <= 2


@pytest.mark.timing
def test_a_write_is_not_resent_when_its_member_is_killed(
    own_server: LocalMember, connect: Connect, paused: Any
) -> None:
    client = connect([own_server.endpoint])
    client.put("k", "v")
    link = getattr(client, "_inner", client)._caller.channel.pool.current[
        f"http://{own_server.endpoint}"
    ]

    def kill_during_the_call() -> None:
        eventually(lambda: link.in_flight > 0)
        time.sleep(0.3)  # a call counts as in flight just before it is written
        own_server.kill()

    with paused(own_server), ThreadPoolExecutor(1) as pool:
        killed = pool.submit(kill_during_the_call)
        with pytest.raises(ConnectionLost) as caught:
            client.put("k", "w", timeout=20)
        killed.result()
    assert caught.value.attempts == 1
    assert isinstance(caught.value, OutcomeUnknown)


def test_a_read_fails_over_when_its_member_is_killed(
    own_server: LocalMember, server: LocalMember, connect: Connect, paused: Any
) -> None:
    # The servers are separate clusters, which health_aware would not mix
    client = connect([own_server.endpoint, server.endpoint], balancer="round_robin")
    url = f"http://{own_server.endpoint}"
    while not client.endpoints or client.endpoints[url].calls == 0:
        client.get("k")
    with paused(own_server):
        killer = threading.Timer(0.3, own_server.kill)
        killer.start()
        assert [client.get("k", timeout=20) for _ in range(2)] == [None, None]
        killer.join()


def test_a_connection_failure_is_classified_by_its_text(nobody: str) -> None:
    """Pins the texts that error_handler.py goes by to the grpcio that is installed."""
    for policy in ("round_robin", "pick_first"):
        with grpc.insecure_channel(nobody, [("grpc.lb_policy_name", policy)]) as channel:
            with pytest.raises(grpc.RpcError) as caught:
                channel.unary_unary("/a/b")(b"", timeout=5)
            failed = call_failed(caught.value)
            assert classify(failed, time_left=True).cause is Cause.NOT_SENT


# TLS


@pytest.fixture
def authority(tmp_path: Path) -> Signed:
    return sign(tmp_path, "right")


@pytest.fixture
def tls_member(tmp_path: Path, authority: Signed) -> Iterator[LocalMember]:
    """A real etcd that asks for a client certificate, known by another name than its address."""
    own = sign(tmp_path, "node1", authority, dns="node1.example")
    flags = (
        f"--cert-file={own.certificate_file}",
        f"--key-file={own.key_file}",
        f"--trusted-ca-file={authority.certificate_file}",
        "--client-cert-auth",
        "--unsafe-no-fsync",
    )
    binary = ETCD
    with LocalMember(*flags, binary=binary, client_scheme="https") as member:
        yield member


def test_per_endpoint_tls_uses_its_server_name_and_certificate(
    tmp_path: Path, tls_member: LocalMember, authority: Signed, connect: Connect
) -> None:
    caller = sign(tmp_path, "client", authority, dns="client.example")
    ca, cert, key = authority.certificate_file, caller.certificate_file, caller.key_file
    own = Endpoint(f"https://{tls_member.endpoint}", Tls(ca, cert, key, "node1.example"))
    client = connect([own])
    client.put("k", "v")
    assert client.get("k").value == b"v"
    of_all = connect(
        f"https://{tls_member.endpoint}",
        ca=ca.read_bytes(),
        cert=cert,
        key=str(key),
        server_name="node1.example",
    )
    assert of_all.get("k").value == b"v"


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("wrong", ["name", "authority", "no certificate", "no TLS"])
def test_a_tls_mismatch_is_reported(
    wrong: str, tls_member: LocalMember, authority: Signed, tmp_path: Path, connect: Connect
) -> None:
    caller = sign(tmp_path, "client", authority, dns="client.example")
    ca, cert, key = authority.certificate_file, caller.certificate_file, caller.key_file
    other = sign(tmp_path, "wrong").certificate_file
    tls = {
        "name": Tls(ca, cert, key, "node2.example"),
        "authority": Tls(other, cert, key, "node1.example"),
        "no certificate": Tls(ca, server_name="node1.example"),
        "no TLS": None,
    }[wrong]
    scheme = "https" if tls else "http"
    with connect([Endpoint(f"{scheme}://{tls_member.endpoint}", tls)], timeout=1.5) as client:
        wait_for_reason(client)
        with pytest.raises(NotSent) as caught:
            client.put("k", "v")
    (reason,) = caught.value.reasons.values()
    assert "no reason known" not in reason


def test_a_tls_client_reports_a_plaintext_server(server: LocalMember, connect: Connect) -> None:
    with connect(f"https://{server.endpoint}", timeout=1.0) as client:
        wait_for_reason(client)
        with pytest.raises(NotSent, match=r"(?i)tls|ssl|handshake|https://.*(closed|reset)"):
            client.put("k", "v")
