"""Proxies between the client and etcd: Debian's nginx and haproxy, and an HTTP CONNECT proxy."""

import shutil
import threading
from base64 import b64decode
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel import NotSent, RequestTooLarge
from etcd_pinwheel.server_stub.local import LocalMember
from etcd_pinwheel.server_stub.local.ports import ReservedPorts
from tests.support.client.intermediaries import WAIT_SECONDS, Tunnel, running

pytestmark = pytest.mark.process

Connect = Callable[..., Any]

NGINX = """
daemon off; master_process off; pid {folder}/pid; error_log {folder}/log;
events {{}}
http {{
    access_log off;
    client_body_temp_path {folder}; proxy_temp_path {folder}; fastcgi_temp_path {folder};
    uwsgi_temp_path {folder}; scgi_temp_path {folder};
    server {{
        listen 127.0.0.1:{port} http2;
        http2_body_preread_size 16k;
        keepalive_requests 50;
        keepalive_timeout {idle_seconds}s;
        location / {{ grpc_pass grpc://{endpoint}; }}
    }}
}}
"""
"""nginx sends GOAWAY after 50 requests, and after ``idle_seconds`` without any. With a preread size
below 64k, it refuses the streams that precede the acknowledgment of its SETTINGS."""

HAPROXY = """
defaults
    mode http
    timeout connect 5s
    timeout client {idle_seconds}s
    timeout server {idle_seconds}s
frontend in
    bind 127.0.0.1:{port} proto h2
    default_backend out
backend out
    server etcd {endpoint} proto h2
"""
"""haproxy closes connections and streams that are idle for ``idle_seconds``."""


@pytest.fixture
def idle_seconds() -> int:
    """The idle timeout of the proxy."""
    return 1


@pytest.fixture(params=["nginx", "haproxy"])
def between(
    request: pytest.FixtureRequest, server: LocalMember, tmp_path: Path, idle_seconds: int
) -> Iterator[str]:
    """The address of a proxy in front of the server."""
    program = shutil.which(request.param, path="/usr/sbin:/usr/bin")
    if program is None:
        pytest.skip(f"{request.param} is not installed")
    ports = ReservedPorts(1)
    try:
        settings = tmp_path / "settings"
        text = NGINX if request.param == "nginx" else HAPROXY
        (port,) = ports.numbers
        settings.write_text(
            text.format(
                folder=tmp_path, port=port, endpoint=server.endpoint, idle_seconds=idle_seconds
            )
        )
        flag = "-c" if request.param == "nginx" else "-f"
        with running([program, flag, str(settings)], port) as endpoint:
            yield endpoint
    finally:
        ports.release()


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("idle_seconds", [60])  # haproxy would cut a put that a stall delays
def test_calls_continue_while_a_proxy_closes_its_connections(
    between: str, connect: Connect
) -> None:
    client = connect([between], timeout=WAIT_SECONDS)

    def work(name: int) -> None:
        for number in range(100):
            client.put(f"{name}", f"{number}")
        assert client.get(f"{name}").version == 100

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(work, range(8)))


@pytest.mark.parametrize("idle_seconds", [60])
def test_the_cluster_id_check_passes_through_a_proxy(between, server, connect):
    cluster_id = connect([server.endpoint]).put("k", "v").header.cluster_id
    assert connect([between], cluster_id=cluster_id).get("k").text == "v"


@pytest.mark.parametrize("between", ["nginx"], indirect=True)
@pytest.mark.parametrize("idle_seconds", [60])
def test_a_request_above_the_limit_of_nginx_is_rejected_as_too_large(between, connect):
    client = connect([between], timeout=WAIT_SECONDS)
    with pytest.raises(RequestTooLarge, match="client_max_body_size"):
        client.put("k", bytes(1_200_000))
    assert client.get("k") is None


@pytest.mark.timing
def test_a_connection_dropped_while_idle_fails_no_call(between: str, connect: Connect) -> None:
    client = connect([between], timeout=WAIT_SECONDS)
    for number in range(3):
        client.put("k", f"{number}")
        be_silent()
    (view,) = client.endpoints.values()
    assert view.failures == 0


def be_silent() -> None:
    """Stay idle for longer than the proxies allow."""
    threading.Event().wait(1.3)


@pytest.mark.timing
def test_a_watch_survives_a_proxy_that_closes_idle_streams(between: str, connect: Connect) -> None:
    client = connect([between], timeout=WAIT_SECONDS)
    with client.watch("w") as watch:
        for number in range(3):
            be_silent()
            client.put("w", f"{number}")
            assert watch.next_event(timeout=WAIT_SECONDS).value == f"{number}".encode()


def test_an_http_proxy_is_used_only_if_configured(
    server: LocalMember, connect: Connect, monkeypatch: pytest.MonkeyPatch
) -> None:
    with closing(Tunnel()) as tunnel:
        for variable in ("http_proxy", "https_proxy", "grpc_proxy"):
            monkeypatch.setenv(variable, f"http://127.0.0.1:{tunnel.port}")
        connect([server.endpoint]).put("k", "v")
        assert tunnel.asked == []
        client = connect([server.endpoint], proxy=f"http://me:s%40cret@127.0.0.1:{tunnel.port}")
        client.put("k", "v", timeout=WAIT_SECONDS)
        (asked,) = tunnel.asked[:1]
        assert asked.startswith(f"CONNECT {server.endpoint} HTTP/1.1\r\n".encode())
        (given,) = [
            line.rpartition(b" ")[2]
            for line in asked.split(b"\r\n")
            if line.lower().startswith(b"proxy-authorization: basic")
        ]
        assert b64decode(given) == b"me:s@cret"
        client.close()


def test_a_proxys_rejection_is_reported_as_the_cause(server: LocalMember, connect: Connect) -> None:
    with closing(Tunnel(b"HTTP/1.1 407 Proxy Authentication Required\r\n\r\n")) as tunnel:
        client = connect([server.endpoint], proxy=f"127.0.0.1:{tunnel.port}", timeout=4.0)
        with pytest.raises(NotSent) as caught:
            client.put("k", "v")
        assert tunnel.asked
        (reason,) = caught.value.reasons.values()
        assert "407" in reason or "proxy" in reason.lower()
        client.close()
