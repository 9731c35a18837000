"""Parsing of driver options that arrive as strings, from a URL or a command line."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Any, Final

from ..channel.plaintext import PlaintextGuard
from ..config import Config, resolve_config
from ..config_sources.schema import parse_duration
from ..endpoints import Endpoint, is_connection_url
from ..errors import ConfigError
from ..operations.lease import MAX_TTL_SECONDS

_PROTOCOL_FIXES: Final = "set protocol=https for TLS, or protocol=http to allow plaintext"


def client_config(hosts: str | None, protocol: str | None, settings: Mapping[str, Any]) -> Config:
    """Return the configuration for comma-separated hosts. Raises ConfigError.

    Without hosts, the endpoints come from the client's other sources, such as variables.
    """
    if protocol is not None and protocol.lower() not in ("http", "https"):
        raise ConfigError("protocol", f"must be 'http' or 'https'; got {protocol!r}")
    if hosts and is_connection_url(hosts):
        settings = {**settings, "endpoints": hosts}
    elif hosts:
        found = [host.strip() for host in hosts.split(",")]
        urls = [
            f"{protocol}://{each}" if protocol and "://" not in each else each for each in found
        ]
        settings = {**settings, "endpoints": urls}
    config = resolve_config(arguments=settings)
    if protocol:
        config = _with_protocol(config, protocol.lower())
    # The client checks this too, but its advice would not fit a driver's URL
    PlaintextGuard(config).check(config.endpoints, fixes=_PROTOCOL_FIXES)
    return config


def _with_protocol(config: Config, protocol: str) -> Config:
    """Apply the protocol to discovery, or to the endpoints that are still without a scheme."""
    if config.discovery_srv is not None:
        allows_plaintext = protocol == "http" and config.insecure_discovery is not False
        return replace(config, insecure_discovery=allows_plaintext)
    endpoints = []
    for each in config.endpoints:
        if each.scheme_given and each.url.startswith("http:") and protocol == "https":
            raise ConfigError("protocol", f"is 'https', but {each.url} is plaintext; use https://")
        if each.scheme_given or each.secure:
            endpoints.append(each)
        else:
            url = f"{protocol}://{each.target}"
            endpoints.append(Endpoint(url, zone=each.zone, labels=each.labels))
    return replace(config, endpoints=tuple(endpoints))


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
