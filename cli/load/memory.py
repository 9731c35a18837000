"""A member's memory usage, read from its ``/metrics`` page."""

from __future__ import annotations

import http.client
import re
from typing import Final

from ...client.config import Config
from ...client.endpoints import Endpoint
from ...client.transport.http2.setup import connection_setup

_RESIDENT: Final = re.compile(rb"^process_resident_memory_bytes (\S+)", re.MULTILINE)
_TIMEOUT_SECONDS: Final = 10.0


def resident_bytes(config: Config, endpoint: Endpoint) -> float | None:
    """Return a member's resident memory in bytes, or None if the metric cannot be read."""
    if endpoint.url.startswith("unix"):
        return None
    setup = connection_setup(config, endpoint)
    host, port = setup.host_and_port
    if setup.tls is None:
        connection = http.client.HTTPConnection(host, port, timeout=_TIMEOUT_SECONDS)
    else:
        setup.tls.set_alpn_protocols(["http/1.1"])
        connection = http.client.HTTPSConnection(
            host, port, timeout=_TIMEOUT_SECONDS, context=setup.tls
        )
    try:
        connection.request("GET", "/metrics")
        found = _RESIDENT.search(connection.getresponse().read())
    except (OSError, http.client.HTTPException):
        return None
    finally:
        connection.close()
    return float(found[1]) if found else None
