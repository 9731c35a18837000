"""Human-readable reasons for connection failures.

``client/doctor`` chooses its advice by matching fragments of these messages.
"""

from __future__ import annotations

import sys
from typing import Any, Final

from ...channel.failure_reason import cause
from .setup import ConnectionSetup

NO_SETTINGS: Final = "it accepted, but sent no HTTP/2 settings"
_NAME_MISMATCH_CODES: Final = frozenset({62, 64})
"""OpenSSL's verification codes for a host name mismatch and an IP address mismatch."""


def connect_reason(error: BaseException, setup: ConnectionSetup, *, is_connected: bool) -> str:
    """Describe a failed connection attempt. ``is_connected`` means that the server accepted it."""
    if isinstance(error, TimeoutError):
        what = NO_SETTINGS if is_connected else "no answer"
        return f"{what} within {setup.connect_seconds:g} s"
    ssl: Any = sys.modules.get("ssl")
    if ssl is not None and isinstance(error, ssl.SSLError):
        return _of_tls(error, setup)
    return cause(error)


def _of_tls(error: Any, setup: ConnectionSetup) -> str:
    if getattr(error, "verify_code", None) in _NAME_MISMATCH_CODES:
        return (
            f"the certificate is not for {setup.server_name!r}; if the member is the right one, "
            f"set server_name to a name that its certificate carries"
        )
    if message := getattr(error, "verify_message", None):
        return f"the certificate is not accepted: {message}"
    if error.reason == "WRONG_VERSION_NUMBER":
        return "the server does not speak TLS: use http://"
    return f"TLS failed: {error.reason or error}"
