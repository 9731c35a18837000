"""The causes of connection failures, and their messages for both transports."""

import os
from enum import StrEnum, auto
from typing import Final


class ConnectCause(StrEnum):
    """Why no usable connection was established."""

    UNRESOLVED = auto()
    NO_ROUTE = auto()
    REFUSED = auto()
    NO_RESPONSE = auto()
    HUNG = auto()
    """The server accepted the connection, but did not complete the handshakes."""
    CLOSED = auto()
    """The server closed the connection during the handshakes."""
    PROXY = auto()
    NOT_HTTP2 = auto()
    PEER_PORT = auto()
    """Only the doctor's probe can tell this from ``CLOSED`` and ``NOT_HTTP2``."""
    TLS_REQUIRED = auto()
    TLS_UNSUPPORTED = auto()
    TLS_FAILED = auto()
    CERTIFICATE_NAME = auto()
    CERTIFICATE_EXPIRED = auto()
    CERTIFICATE_NOT_YET_VALID = auto()
    CERTIFICATE_UNTRUSTED = auto()
    CLIENT_CERTIFICATE = auto()
    OTHER = auto()


class ConnectFailed(ConnectionError):
    """A failed attempt to connect, with its cause."""

    def __init__(self, text: str, cause: ConnectCause) -> None:
        super().__init__(text)
        self.cause = cause


NO_RESPONSE: Final = "no response"
NO_SETTINGS: Final = "the server accepted the connection but sent no HTTP/2 settings"
NOT_HTTP2: Final = "the server does not speak HTTP/2"
SERVER_CLOSED: Final = "the server closed the connection"
UNTRUSTED_CERTIFICATE: Final = "the certificate is not accepted"
WRONG_CERTIFICATE_NAME: Final = "the certificate is not for"
TLS_FAILED: Final = "TLS failed"
TLS_REQUIRED: Final = "the server speaks TLS: use https://"
TLS_UNSUPPORTED: Final = "the server does not speak TLS: use http://"

# etcd closes a connection with the wrong protocol without a response. So does a load balancer that
# has no backend, which is why these hints are conditional.
IF_TLS: Final = "if it requires TLS, use https://"
IF_PLAINTEXT: Final = "if it does not use TLS, use http://"
IF_CLIENT_CERTIFICATE: Final = "if it requires a client certificate, set a valid cert and key"
IF_PEER_PORT: Final = "if this is etcd's peer port, use the client port (2379 by default)"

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
    return f"the name {host!r} cannot be resolved: {error}"


def lookup_pending(host: str) -> str:
    """Describe a connection that waits for its first DNS lookup."""
    return f"the name {host!r} has not been resolved yet"


def cause(error: BaseException) -> str:
    """Describe an exception, using the operating system's message if it has an errno."""
    number = error.errno if isinstance(error, OSError) else None
    if number is not None and number > 0:  # asyncio replaces the message of some errors
        return os.strerror(number)
    return str(error) or type(error).__name__
