"""Human-readable reasons for connection failures.

A reason reaches ``client/doctor`` as text, together with those of the operating system, OpenSSL and
grpcio. The doctor recognizes the client's own reasons by these constants, so they can be reworded.
"""

from __future__ import annotations

import os
from typing import Final

NO_RESPONSE: Final = "no response"
NO_SETTINGS: Final = "the server accepted the connection but sent no HTTP/2 settings"
NOT_HTTP2: Final = "the server does not speak HTTP/2"
SERVER_CLOSED: Final = "the server closed the connection"
UNRESOLVED: Final = "cannot be resolved"
UNTRUSTED_CERTIFICATE: Final = "the certificate is not accepted"
WRONG_CERTIFICATE_NAME: Final = "the certificate is not for"
TLS_FAILED: Final = "TLS failed"
TLS_REQUIRED: Final = "the server speaks TLS"
TLS_UNSUPPORTED: Final = "the server does not speak TLS"

_TLS_REASONS: Final = (
    UNTRUSTED_CERTIFICATE,
    WRONG_CERTIFICATE_NAME,
    TLS_FAILED,
    TLS_REQUIRED,
    TLS_UNSUPPORTED,
    "[SSL",  # OpenSSL, for an alert that arrives after the handshake
    "Ssl handshake failed",  # grpcio
    "Tls handshake failed",
)


def is_tls_failure(reason: str) -> bool:
    """Return whether a connection failed because of a certificate or a TLS mismatch."""
    return any(each in reason for each in _TLS_REASONS)


def name_mismatch(server_name: str) -> str:
    """Describe a certificate that was issued for another name."""
    return (
        f"{WRONG_CERTIFICATE_NAME} {server_name!r}; if this is the right member, "
        f"set server_name to one of the names in its certificate"
    )


def lookup_failed(host: str, error: object) -> str:
    """Describe a DNS lookup that found no address."""
    return f"the name {host!r} {UNRESOLVED}: {error}"


def lookup_pending(host: str) -> str:
    """Describe a connection that waits for its first DNS lookup."""
    return f"the name {host!r} has not been resolved yet"


def cause(error: BaseException) -> str:
    """Describe an exception, using the operating system's message if it has an errno."""
    number = error.errno if isinstance(error, OSError) else None
    if number is not None and number > 0:  # asyncio replaces the message of some errors
        return os.strerror(number)
    return str(error) or type(error).__name__
