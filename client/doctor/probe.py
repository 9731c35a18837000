"""Socket-level probes of a port's certificate, clock and use of TLS, bypassing the client."""

import json
import socket
import ssl
import time
from contextlib import suppress
from dataclasses import dataclass
from email.utils import parsedate_to_datetime
from functools import partial
from http.client import HTTPConnection, HTTPException, HTTPResponse
from typing import Final, TypedDict

lazy from cryptography.x509 import load_pem_x509_certificate

from ..channel.failure_reason import ConnectCause, ConnectFailed
from ..transport.http2.session import Http2Session
from ..transport.http2.setup import ConnectionSetup
from ..transport.http2.thread_dialer import addresses_of, connect
from .text import Text

_SECONDS_PER_DAY = 86400
_PEER_RESPONSE: Final = b'{"OK":true'
_AMBIGUOUS: Final = (
    ConnectCause.CLOSED,
    ConnectCause.NOT_HTTP2,
    ConnectCause.TLS_FAILED,
    ConnectCause.TLS_REQUIRED,
    ConnectCause.TLS_UNSUPPORTED,
)
"""The failures that a wrong scheme or the peer port can cause."""


@dataclass(frozen=True, slots=True)
class Port:
    """The result of probing a port."""

    connect_seconds: float
    clock_ahead_seconds: float | None
    certificate_days: float | None
    version: str
    """The etcd version. Empty if the server does not report one."""


def inspect_port(setup: ConnectionSetup) -> Port:
    """Connect as the client does and request ``/version``. May raise OSError or HTTPException."""
    started = time.perf_counter()
    with socket.create_connection(setup.host_and_port, setup.connect_seconds) as connection:
        if setup.tls is None:
            elapsed = time.perf_counter() - started
            return Port(elapsed, certificate_days=None, **_version_info(setup, connection))
        setup.tls.set_alpn_protocols(["http/1.1"])
        with setup.tls.wrap_socket(connection, server_hostname=setup.server_name) as secured:
            elapsed = time.perf_counter() - started
            not_after = (secured.getpeercert() or {}).get("notAfter")
            days = None
            if isinstance(not_after, str):
                days = (ssl.cert_time_to_seconds(not_after) - time.time()) / _SECONDS_PER_DAY
            return Port(elapsed, certificate_days=days, **_version_info(setup, secured))


class _VersionInfo(TypedDict):
    clock_ahead_seconds: float | None
    version: str


def _version_info(setup: ConnectionSetup, connection: socket.socket) -> _VersionInfo:
    """Return the server's version, and its clock offset according to the Date header."""
    sent = time.time()
    response = _get(setup, connection, "/version")
    received = time.time()
    date, version = response.getheader("Date"), ""
    with suppress(ValueError, KeyError, TypeError, RecursionError):
        version = str(json.load(response)["etcdserver"])
    if date is None:
        return _VersionInfo(clock_ahead_seconds=None, version=version)
    half_a_second = 0.5  # the Date header is truncated to whole seconds
    server_time = parsedate_to_datetime(date).timestamp() + half_a_second
    return _VersionInfo(clock_ahead_seconds=server_time - (sent + received) / 2, version=version)


def _get(setup: ConnectionSetup, connection: socket.socket, path: str) -> HTTPResponse:
    http = HTTPConnection(setup.authority)
    http.sock = connection
    http.request("GET", path)
    return http.getresponse()


def connect_failure(setup: ConnectionSetup) -> ConnectFailed | None:
    """Connect as the built-in transport does. Return the failure, or None if there is none."""
    new_session = partial(Http2Session, setup, time.monotonic, lambda _: None)
    try:
        connect(addresses_of(setup), new_session, lambda: True).socket.close()
    except ConnectFailed as failure:
        if failure.cause in _AMBIGUOUS and not (setup.proxy or setup.is_unix):
            failure.cause = _identify_port(setup) or failure.cause
        return failure
    return None


def _identify_port(setup: ConnectionSetup) -> ConnectCause | None:
    """Find out whether a port that rejects the client is for peers, or has the other scheme."""
    context = setup.tls  # a peer port may require its client certificate
    if context is None:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # no secret is sent
    context.set_alpn_protocols(["http/1.1"])
    secure = partial(context.wrap_socket, server_hostname=setup.server_name or None)
    dial = partial(socket.create_connection, setup.host_and_port, setup.connect_seconds)
    uses_tls, is_peer = None, False
    with suppress(OSError, HTTPException), dial() as plain, secure(plain) as secured:
        uses_tls = True  # even if the request fails for lack of a client certificate
        is_peer = _serves_peers(setup, secured)
    if not uses_tls:
        with suppress(OSError, HTTPException), dial() as plain:
            is_peer, uses_tls = _serves_peers(setup, plain), False
    if is_peer:
        return ConnectCause.PEER_PORT
    if uses_tls in (None, setup.tls is not None):
        return None
    return ConnectCause.TLS_REQUIRED if uses_tls else ConnectCause.TLS_UNSUPPORTED


def _serves_peers(setup: ConnectionSetup, connection: socket.socket) -> bool:
    """Send the request with which members probe each other. May raise OSError or HTTPException."""
    with _get(setup, connection, "/raft/probing") as response:
        return response.read(len(_PEER_RESPONSE)) == _PEER_RESPONSE


def why_unreachable(host: str, port: int, seconds: float) -> str:
    """Return why a port accepts no connections, or an empty string if it does."""
    try:
        socket.create_connection((host, port), seconds).close()
    except TimeoutError:
        return Text("No response within {seconds:g} s", seconds=seconds)
    except OSError as error:
        return error.strerror or str(error)
    return ""


def days_left(pem: bytes) -> float | None:
    """Return the days until a certificate expires, or None if cryptography is not installed."""
    try:
        not_after = load_pem_x509_certificate(pem).not_valid_after_utc
    except ImportError:
        return None
    return (not_after.timestamp() - time.time()) / _SECONDS_PER_DAY
