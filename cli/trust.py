"""``--insecure-skip-tls-verify``: trust whatever certificates the servers have now.

The client always checks certificates. So each server's is fetched first, and then exactly that one
is trusted, under a name of its own: what is sent is encrypted, but an attacker who already sits
between the two can read it.
"""

from __future__ import annotations

import socket
import ssl
from contextlib import suppress
from dataclasses import replace
from typing import Any

from ..client.config import Config
from ..client.endpoints import Endpoint, Tls
from ..client.errors import ConfigError
from ..client.runtime.thread_pool import threads
from ..client.transport.certificates import read_certificates
from ..pem_files import key_file
from .exits import Failure


def trusting_what_is_there(config: Config, *, may_lack_tls: bool = False) -> Config:
    """Return settings that trust the servers' certificates. Raises Failure if one is unusable.

    ``may_lack_tls``: nobody has said that servers at addresses without a scheme have TLS.
    """
    if config.discovery_srv is not None:
        raise Failure("--insecure-skip-tls-verify needs the members' addresses in --endpoints")
    with threads(len(config.endpoints)) as pool:  # each may let its caller wait
        asked = pool.map(lambda each: _trusting(each, config, may_lack_tls), config.endpoints)
        trusted = tuple(asked)
    return replace(config, endpoints=trusted, ca=None, cert=None, key=None, server_name=None)


def _trusting(endpoint: Endpoint, config: Config, may_lack_tls: bool) -> Endpoint:
    tls = config.tls_of(endpoint)
    if tls is None or endpoint.url.startswith("unixs:"):
        return endpoint
    written = endpoint.url if endpoint.scheme_given else endpoint.target
    try:
        certificate = _certificate(endpoint, tls, config.connect_timeout)
        described = _description(endpoint, tls, certificate, config.connect_timeout)
    except ssl.SSLCertVerificationError as error:
        told = f"{endpoint.url}: even unchecked, its certificate cannot be used"
        raise Failure(f"{told}: {error.verify_message}") from None
    except _NoHandshake:
        # A server with TLS that was only too busy gets no password in the open, either: the client
        # makes no call before it has the server's HTTP/2 settings.
        if may_lack_tls and tls == Tls() and not endpoint.scheme_given:
            return Endpoint(written)
    except OSError:  # it is down, or its TLS is broken: the client will say so, or use another one
        pass
    else:
        return Endpoint(written, replace(tls, ca=certificate, server_name=_name(described)))
    return Endpoint(written, tls)


def _certificate(endpoint: Endpoint, tls: Tls, seconds: float) -> bytes:
    context = _context(tls)
    context.verify_mode = ssl.CERT_NONE
    with _connected(endpoint, context, seconds) as connection:
        return ssl.DER_cert_to_PEM_cert(connection.getpeercert(binary_form=True) or b"").encode()


def _description(endpoint: Endpoint, tls: Tls, certificate: bytes, seconds: float) -> Any:
    """Return what a certificate says; Python tells that only of one that it trusts."""
    context = _context(tls)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    context.load_verify_locations(cadata=certificate.decode())
    with _connected(endpoint, context, seconds) as connection:
        return connection.getpeercert()


def _context(tls: Tls) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.set_alpn_protocols(["h2"])
    with suppress(ConfigError, OSError):  # the client reports what is wrong with the files
        pems = read_certificates(replace(tls, ca=None))
        if pems.cert and pems.key:
            with key_file(pems.cert + pems.key) as path:
                context.load_cert_chain(path)
    return context


class _NoHandshake(Exception):
    """Something accepts connections, and has shown no sign of TLS."""


def _connected(endpoint: Endpoint, context: ssl.SSLContext, seconds: float) -> ssl.SSLSocket:
    """Connect with TLS. Raises OSError, and _NoHandshake if there may be no TLS."""
    host, _, port = endpoint.target.rpartition(":")
    host = host.strip("[]")
    plain = socket.create_connection((host, int(port)), seconds)
    try:
        return context.wrap_socket(plain, server_hostname=host)
    except BaseException as error:
        plain.close()
        if _shows_no_tls(error):
            raise _NoHandshake from error
        raise


def _shows_no_tls(error: BaseException) -> bool:
    """Return whether a handshake failed so that there may be no TLS: never after an alert."""
    if isinstance(error, ssl.SSLError):
        return isinstance(error, ssl.SSLEOFError) or error.reason == "WRONG_VERSION_NUMBER"
    return isinstance(error, ConnectionError | TimeoutError)


def _name(described: Any) -> str:
    """Return a name that the certificate is valid for."""
    for kind, name in described.get("subjectAltName", ()):
        if kind in ("DNS", "IP Address"):
            return str(name).replace("*", "any", 1)
    raise Failure("--insecure-skip-tls-verify: the server's certificate names no host")
