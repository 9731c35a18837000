"""Probes and metrics of a member that starts, runs or restarts without a quorum."""

import ssl
from contextlib import ExitStack, closing, suppress
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from urllib.parse import urlsplit

import pytest

from etcd_pinwheel import Client, NotSent
from etcd_pinwheel.server_stub.local import LocalMember, ReservedPorts
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

EXPECTED = {
    "/livez": 200,
    "/metrics": 200,
    "/version": 200,
    "/health?serializable=true": 200,
    "/health": 503,
    "/readyz": 503,
}


def status(url, path, method="GET", alpn=("h2", "http/1.1")):
    """Return the HTTP status, or None. Over TLS, offer both protocols, as the kubelet does."""
    parts = urlsplit(url)
    connection = HTTPConnection(parts.netloc, timeout=30)
    if parts.scheme == "https":
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.set_alpn_protocols(alpn)
        connection = HTTPSConnection(parts.netloc, timeout=30, context=context)
    with closing(connection), suppress(OSError, HTTPException):
        connection.request(method, path)
        with connection.getresponse() as response:
            response.read()
            return response.status
    return None


def assert_alive_but_not_ready(member, metrics_url, **tls):
    for url in (metrics_url, member.client_url):
        eventually(lambda url=url: status(url, "/livez") == 200)
        assert {path: status(url, path) for path in EXPECTED} == EXPECTED
    assert status(member.client_url, "/v3/kv/put", "POST") == 503
    for transport in ("http2", "grpcio"):
        etcd = Client(member.client_url, timeout=0.3, transport=transport, **tls)
        with etcd, pytest.raises(NotSent):
            etcd.put("k", "v")


@pytest.mark.slow
@pytest.mark.parametrize("scheme", ["http", "https"])
def test_probes_without_a_quorum(tmp_path, scheme):
    with ExitStack() as stack:
        reserved = ReservedPorts(5)
        stack.callback(reserved.release)
        ports = reserved.numbers
        metrics_url = f"{scheme}://127.0.0.1:{ports[4]}"
        cluster = f"a=http://127.0.0.1:{ports[1]},b=http://127.0.0.1:{ports[3]}"
        a = LocalMember(
            f"--listen-metrics-urls={metrics_url}",
            "--auto-tls",
            name="a",
            ports=tuple(ports[:2]),
            cluster=cluster,
            client_scheme=scheme,
            data_dir=tmp_path,
        )
        stack.callback(a.close)
        b = LocalMember(name="b", ports=tuple(ports[2:4]), cluster=cluster)
        stack.callback(b.close)
        tls = {"ca": tmp_path / "data/fixtures/client/cert.pem"} if scheme == "https" else {}

        a.launch()
        assert_alive_but_not_ready(a, metrics_url, **tls)

        b.launch()
        a.wait_until_ready()
        with Client(a.client_url, timeout=30, **tls) as etcd:
            etcd.get("k")

        b.kill()
        for url in (metrics_url, a.client_url):
            for path in ("/livez", "/metrics"):
                assert status(url, path, alpn=["http/1.1"]) == 200

        a.kill()
        a.launch()
        assert_alive_but_not_ready(a, metrics_url, **tls)
        assert a.stop() == 0
