"""Socket-level probes of a port's certificate, clock and use of TLS, bypassing the client."""

from __future__ import annotations

import json
import socket
import ssl
import time
from contextlib import suppress
from dataclasses import dataclass
from email.utils import parsedate_to_datetime
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException, HTTPResponse
from typing import TypedDict

from ..transport.http2.setup import ConnectionSetup
from .text import Text

_SECONDS_PER_DAY = 86400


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
    response = _version(setup, connection)
    received = time.time()
    date, version = response.getheader("Date"), ""
    with suppress(ValueError, KeyError, TypeError, RecursionError):
        version = str(json.load(response)["etcdserver"])
    if date is None:
        return _VersionInfo(clock_ahead_seconds=None, version=version)
    half_a_second = 0.5  # the Date header is truncated to whole seconds
    server_time = parsedate_to_datetime(date).timestamp() + half_a_second
    return _VersionInfo(clock_ahead_seconds=server_time - (sent + received) / 2, version=version)


def _version(setup: ConnectionSetup, connection: socket.socket) -> HTTPResponse:
    http = HTTPConnection(setup.authority)
    http.sock = connection
    http.request("GET", "/version")
    return http.getresponse()


def other_scheme(setup: ConnectionSetup) -> str:
    """Return ``http`` or ``https`` if the port uses that scheme instead of the configured one."""
    try:
        with socket.create_connection(setup.host_and_port, setup.connect_seconds) as connection:
            if setup.tls is not None:
                is_served = _version(setup, connection).status == HTTPStatus.OK
                return "http" if is_served else ""
            context = ssl.create_default_context()
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # nothing is sent
            with context.wrap_socket(connection):
                return "https"
    except (OSError, HTTPException):
        return ""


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
        from cryptography.x509 import load_pem_x509_certificate
    except ImportError:
        return None
    not_after = load_pem_x509_certificate(pem).not_valid_after_utc
    return (not_after.timestamp() - time.time()) / _SECONDS_PER_DAY
