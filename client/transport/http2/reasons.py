"""Classification of the errors that occur while connecting."""

import errno
import sys
from collections.abc import Sequence
from typing import Any, Final

from ...channel.failure_reason import (
    IF_CLIENT_CERTIFICATE,
    IF_PEER_PORT,
    IF_PLAINTEXT,
    IF_TLS,
    NO_RESPONSE,
    NO_SETTINGS,
    SERVER_CLOSED,
    TLS_FAILED,
    TLS_UNSUPPORTED,
    UNTRUSTED_CERTIFICATE,
    ConnectCause,
    ConnectFailed,
    cause,
    name_mismatch,
)
from ...runtime.addresses import Address, format_address, join_reasons
from .session import Http2Session, Stage

_NAME_MISMATCH_CODES: Final = frozenset({62, 64})
"""OpenSSL's verification codes for a host name mismatch and an IP address mismatch."""
_VALIDITY_CODES: Final = {
    9: ConnectCause.CERTIFICATE_NOT_YET_VALID,
    10: ConnectCause.CERTIFICATE_EXPIRED,
}
_CLIENT_CERTIFICATE_ALERTS: Final = (
    "ALERT_BAD_CERTIFICATE",
    "ALERT_CERTIFICATE_EXPIRED",
    "ALERT_CERTIFICATE_REQUIRED",
    "ALERT_UNKNOWN_CA",
)


def failure_at(address: Address, error: BaseException, session: Http2Session) -> ConnectFailed:
    """Classify a failed attempt to connect to one address."""
    kind, text = _classify(error, session)
    return ConnectFailed(f"{format_address(address)}: {text}", kind)


def failure_of_all(failures: Sequence[ConnectFailed]) -> ConnectFailed:
    """Combine the failures of a host's addresses. Those without a listener explain the least."""
    absent = (ConnectCause.REFUSED, ConnectCause.NO_ROUTE, ConnectCause.OTHER)
    causes = (each.cause for each in failures)
    kind = min(causes, key=lambda each: each in absent, default=ConnectCause.UNRESOLVED)
    return ConnectFailed(join_reasons([str(each) for each in failures]), kind)


def _classify(error: BaseException, session: Http2Session) -> tuple[ConnectCause, str]:
    if isinstance(error, ConnectFailed):
        return error.cause, str(error)
    if isinstance(error, TimeoutError):
        setup = session.setup
        if session.stage is Stage.TCP:
            return ConnectCause.NO_RESPONSE, f"{NO_RESPONSE} within {setup.connect_seconds:g} s"
        return ConnectCause.HUNG, f"{NO_SETTINGS} within {setup.accepted_seconds:g} s"
    ssl: Any = sys.modules.get("ssl")
    if ssl is not None and isinstance(error, ssl.SSLError):
        return _of_tls(error, session.setup.server_name)
    if isinstance(error, ConnectionRefusedError):
        return ConnectCause.REFUSED, cause(error)
    if isinstance(error, ConnectionError) and session.stage in (Stage.TLS, Stage.HTTP2):
        return ConnectCause.CLOSED, f"{SERVER_CLOSED}; {_hints_after_close(session)}"
    if isinstance(error, OSError) and error.errno in (errno.EHOSTUNREACH, errno.ENETUNREACH):
        return ConnectCause.NO_ROUTE, cause(error)
    return ConnectCause.PROXY if session.stage is Stage.PROXY else ConnectCause.OTHER, cause(error)


def _hints_after_close(session: Http2Session) -> str:
    if session.stage is Stage.TLS:
        return IF_PLAINTEXT
    return f"{IF_TLS}; {IF_PEER_PORT}" if session.setup.tls is None else IF_CLIENT_CERTIFICATE


def _of_tls(error: Any, server_name: str) -> tuple[ConnectCause, str]:
    code = getattr(error, "verify_code", 0)
    if code in _NAME_MISMATCH_CODES:
        return ConnectCause.CERTIFICATE_NAME, name_mismatch(server_name)
    if message := getattr(error, "verify_message", None):
        kind = _VALIDITY_CODES.get(code, ConnectCause.CERTIFICATE_UNTRUSTED)
        return kind, f"{UNTRUSTED_CERTIFICATE}: {message}"
    if error.reason == "WRONG_VERSION_NUMBER":
        return ConnectCause.TLS_UNSUPPORTED, TLS_UNSUPPORTED
    text = f"{TLS_FAILED}: {error.reason or error}"
    if (error.reason or "").endswith(_CLIENT_CERTIFICATE_ALERTS):
        return ConnectCause.CLIENT_CERTIFICATE, f"{text}; {IF_CLIENT_CERTIFICATE}"
    return ConnectCause.TLS_FAILED, text
