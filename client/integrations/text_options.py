"""The options of drivers, which come as text: in a URL, or on a command line."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..endpoints import is_connection_url
from ..errors import ConfigError


def endpoints_of(hosts: str | None, protocol: str | None) -> dict[str, Any]:
    """Return the setting for hosts with commas between them. Raises ConfigError.

    Without hosts and protocol there is none, so that the environment decides.
    """
    if protocol is not None and protocol.lower() not in ("http", "https"):
        raise ConfigError("protocol", f"http or https is needed, not {protocol!r}")
    if not hosts and not protocol:
        return {}
    if hosts and is_connection_url(hosts):
        return {"endpoints": hosts}
    found = [host.strip() for host in (hosts or "localhost").split(",")]
    urls = [f"{protocol}://{host}" if protocol and "://" not in host else host for host in found]
    return {"endpoints": urls}


def whole_seconds(given: Mapping[str, Any], name: str, default: int) -> int:
    """Return an option that is a time. Raises ConfigError."""
    written = given.get(name, default)
    try:
        if (seconds := int(written)) > 0:
            return seconds
    except (TypeError, ValueError):
        pass
    raise ConfigError(name, f"a whole number of seconds from 1 on is needed, not {written!r}")
