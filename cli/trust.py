"""``--insecure-skip-tls-verify``, implemented by pinning each server's current certificate.

The client always verifies certificates. So the CLI first fetches each server's certificate, and
then trusts exactly that certificate for one of the names in it. The traffic is encrypted, but a
man in the middle who is already in place can read it.
"""

import socket
import ssl
from contextlib import suppress
from dataclasses import replace
from typing import Any

from ..client.config import Config
from ..client.endpoints import Endpoint, Tls, isolated_endpoints, tls_name
from ..client.errors import ConfigError
from ..client.runtime.thread_pool import threads
from ..client.transport.certificates import read_certificates
from .exits import Failure


def pin_server_certificates(config: Config) -> Config:
    """Return a configuration that trusts the certificates that the servers present now.

    Raises:
        Failure: A certificate is unusable, or the endpoints come from DNS discovery.
    """
    if config.discovery_srv is not None:
        raise Failure("--insecure-skip-tls-verify requires --endpoints instead of DNS discovery")
    with threads(len(config.endpoints)) as pool:  # in parallel, since each may time out
        pinned = tuple(pool.map(lambda each: _pin(each, config), config.endpoints))
    return replace(config, endpoints=pinned, ca=None, cert=None, key=None, server_name=None)


def _pin(endpoint: Endpoint, config: Config) -> Endpoint:
    tls = config.tls_of(endpoint)
    if tls is None:
        return endpoint
    if endpoint.url.startswith("unixs:"):
        return Endpoint(endpoint.url, tls)
    if endpoint not in isolated_endpoints((endpoint,)):  # the client will use a test server instead
        return endpoint
    address = endpoint.url if endpoint.scheme_given else endpoint.target
    try:
        certificate = _fetch_certificate(endpoint, tls, config.connect_timeout)
        fields = _fetch_fields(endpoint, tls, certificate, config.connect_timeout)
    except ssl.SSLCertVerificationError as error:
        problem = f"{endpoint.url}: the certificate is unusable even without verification"
        raise Failure(f"{problem}: {error.verify_message}") from None
    except OSError:  # the server is down or its TLS is broken; the client fails over or reports it
        pass
    else:
        return Endpoint(address, replace(tls, ca=certificate, server_name=_valid_name(fields)))
    return Endpoint(address, tls)


def _fetch_certificate(endpoint: Endpoint, tls: Tls, timeout_seconds: float) -> bytes:
    context = _context(tls)
    context.verify_mode = ssl.CERT_NONE
    with _connect(endpoint, context, timeout_seconds) as connection:
        return ssl.DER_cert_to_PEM_cert(connection.getpeercert(binary_form=True) or b"").encode()


def _fetch_fields(endpoint: Endpoint, tls: Tls, certificate: bytes, timeout_seconds: float) -> Any:
    """Return a certificate's fields. The ssl module decodes only certificates that it trusts."""
    context = _context(tls)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    context.load_verify_locations(cadata=certificate.decode())
    with _connect(endpoint, context, timeout_seconds) as connection:
        return connection.getpeercert()


def _context(tls: Tls) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.set_alpn_protocols(["h2"])
    with suppress(ConfigError):  # the client reports what is wrong with the files
        read_certificates(replace(tls, ca=None)).load_key_pair(context)
    return context


def _connect(endpoint: Endpoint, context: ssl.SSLContext, timeout_seconds: float) -> ssl.SSLSocket:
    """Connect with TLS. Raises OSError."""
    host, _, port = endpoint.target.rpartition(":")
    host = host.strip("[]")
    plain = socket.create_connection((host, int(port)), timeout_seconds)
    try:
        return context.wrap_socket(plain, server_hostname=tls_name(host))
    except BaseException:
        plain.close()
        raise


def _valid_name(fields: Any) -> str:
    """Return a name that the certificate is valid for."""
    for kind, name in fields.get("subjectAltName", ()):
        if kind in ("DNS", "IP Address"):
            return str(name).replace("*", "any", 1)
    raise Failure(
        "--insecure-skip-tls-verify: the server's certificate has no DNS name or IP address"
    )
