"""Descriptions of the errors that occur while connecting."""

from __future__ import annotations

import sys
from typing import Any, Final

from ...channel.failure_reason import (
    NO_RESPONSE,
    NO_SETTINGS,
    TLS_FAILED,
    TLS_UNSUPPORTED,
    UNTRUSTED_CERTIFICATE,
    cause,
    name_mismatch,
)
from .setup import ConnectionSetup

_NAME_MISMATCH_CODES: Final = frozenset({62, 64})
"""OpenSSL's verification codes for a host name mismatch and an IP address mismatch."""


def connect_reason(error: BaseException, setup: ConnectionSetup, *, is_connected: bool) -> str:
    """Describe a failed connection attempt. ``is_connected`` means that the server accepted it."""
    if isinstance(error, TimeoutError):
        what = NO_SETTINGS if is_connected else NO_RESPONSE
        return f"{what} within {setup.connect_seconds:g} s"
    ssl: Any = sys.modules.get("ssl")
    if ssl is not None and isinstance(error, ssl.SSLError):
        return _of_tls(error, setup)
    return cause(error)


def _of_tls(error: Any, setup: ConnectionSetup) -> str:
    if getattr(error, "verify_code", None) in _NAME_MISMATCH_CODES:
        return name_mismatch(setup.server_name)
    if message := getattr(error, "verify_message", None):
        return f"{UNTRUSTED_CERTIFICATE}: {message}"
    if error.reason == "WRONG_VERSION_NUMBER":
        return f"{TLS_UNSUPPORTED}: use http://"
    return f"{TLS_FAILED}: {error.reason or error}"
