"""Parsing of driver options that arrive as strings, from a URL or a command line."""

from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final

from ..channel.plaintext import PlaintextGuard
from ..config import Config, resolve_config
from ..config_sources.schema import parse_duration
from ..endpoints import is_connection_url
from ..errors import ConfigError
from ..operations.lease import MAX_TTL_SECONDS

_PROTOCOL_FIXES: Final = "set protocol=https for TLS, or protocol=http to allow plaintext"


def client_config(hosts: str | None, protocol: str | None, settings: Mapping[str, Any]) -> Config:
    """Return the configuration for comma-separated hosts. Raises ConfigError.

    Without hosts or a protocol, the endpoints come from environment variables.
    """
    if protocol is not None and protocol.lower() not in ("http", "https"):
        raise ConfigError("protocol", f"must be 'http' or 'https'; got {protocol!r}")
    if hosts and is_connection_url(hosts):
        config = resolve_config(arguments={**settings, "endpoints": hosts})
    elif hosts or protocol:
        found = [host.strip() for host in (hosts or "localhost").split(",")]
        urls = [
            f"{protocol}://{each}" if protocol and "://" not in each else each for each in found
        ]
        config = resolve_config(arguments={**settings, "endpoints": urls})
        PlaintextGuard(config, _PROTOCOL_FIXES)  # the client's advice would not fit a driver's URL
    else:
        return resolve_config(arguments=settings)
    plaintext = [each.url for each in config.endpoints if each.url.startswith("http:")]
    if plaintext and str(protocol).lower() == "https":
        raise ConfigError("protocol", f"is 'https', but {plaintext[0]} is plaintext; use https://")
    return config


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
