"""A member's memory usage, read from its ``/metrics`` page."""

import http.client
import re
from typing import Final

from ...client.config import Config
from ...client.endpoints import Endpoint
from ...client.transport.http2.proxy import ProxyRefused
from ...client.transport.http2.setup import connection_setup
from ...client.transport.version_page import connect_for_http

_RESIDENT: Final = re.compile(rb"^process_resident_memory_bytes (\S+)", re.MULTILINE)
_TIMEOUT_SECONDS: Final = 10.0


def resident_bytes(config: Config, endpoint: Endpoint) -> float | None:
    """Return a member's resident memory in bytes, or None if the metric cannot be read."""
    if endpoint.url.startswith("unix"):
        return None
    setup = connection_setup(config, endpoint)
    connection = http.client.HTTPConnection(setup.address)
    try:
        connection.sock = connect_for_http(setup)
        connection.sock.settimeout(_TIMEOUT_SECONDS)
        connection.request("GET", "/metrics")
        found = _RESIDENT.search(connection.getresponse().read())
    except OSError, ProxyRefused, http.client.HTTPException:
        return None
    finally:
        connection.close()
    return float(found[1]) if found else None
