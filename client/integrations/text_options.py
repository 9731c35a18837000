"""Parsing of driver options that arrive as strings, from a URL or a command line."""

from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from ..config_sources.schema import parse_duration
from ..endpoints import is_connection_url
from ..errors import ConfigError
from ..operations.lease import MAX_TTL_SECONDS


def endpoints_of(hosts: str | None, protocol: str | None) -> dict[str, Any]:
    """Convert comma-separated hosts to the ``endpoints`` setting. Raises ConfigError.

    Without hosts or a protocol the result is empty, so that environment variables apply.
    """
    if protocol is not None and protocol.lower() not in ("http", "https"):
        raise ConfigError("protocol", f"must be 'http' or 'https'; got {protocol!r}")
    if not hosts and not protocol:
        return {}
    if hosts and is_connection_url(hosts):
        return {"endpoints": hosts}
    found = [host.strip() for host in (hosts or "localhost").split(",")]
    urls = [f"{protocol}://{host}" if protocol and "://" not in host else host for host in found]
    return {"endpoints": urls}


def whole_seconds(given: Mapping[str, Any], name: str, default: int) -> int:
    """Parse an option such as ``30`` or ``2m`` as positive whole seconds. Raises ConfigError."""
    raw = given.get(name, default)
    with suppress(TypeError, ValueError, OverflowError):
        has_unit = isinstance(raw, str) and raw.strip()[-1:].isalpha()
        number = parse_duration(raw) if has_unit else int(raw)
        if number > 0 and number == int(number):
            return int(number)
    raise ConfigError(name, f"must be a positive whole number of seconds; got {raw!r}")


def lease_ttl(given: Mapping[str, Any], name: str, default: int) -> int:
    """Parse an option as a lease TTL in seconds. Raises ConfigError."""
    if (seconds := whole_seconds(given, name, default)) > MAX_TTL_SECONDS:
        raise ConfigError(name, f"must be at most {MAX_TTL_SECONDS:,} seconds; got {seconds}")
    return seconds
