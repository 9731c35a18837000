"""Translation of etcdctl's connection flags into client settings."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

from ..client.config import Config
from ..client.endpoints import (
    Endpoint,
    Tls,
    is_connection_url,
    split_endpoints,
    with_plaintext_consent,
)
from ..client.errors import ConfigError

_PLAIN_SETTING_BY_FLAG: Final = {
    "command_timeout": "timeout",
    "dial_timeout": "connect_timeout",
    "keepalive_timeout": "keepalive_timeout",
    "max_recv_bytes": "max_receive_bytes",
    "auth_jwt_token": "token",
    "discovery_srv": "discovery_srv",
    "discovery_srv_name": "discovery_srv_name",
    "cacert": "ca",
    "cert": "cert",
    "key": "key",
}

SETTING_BY_FLAG: Final = {
    "endpoints": "endpoints",
    "config": "config",
    "user": "username",
    "password": "password",
    **_PLAIN_SETTING_BY_FLAG,
    "keepalive_time": "keepalive_time",
    "insecure_discovery": "insecure_discovery",
}
"""Each flag that has a client setting."""

ETCDCTL_COMMANDS: Final = frozenset(
    {
        *("get", "put", "del", "txn", "watch", "compaction", "lease", "lock", "elect"),
        *("endpoint", "member", "move-leader", "alarm", "check", "defrag", "snapshot"),
        *("make-mirror", "downgrade", "auth", "user", "role"),
    }
)
"""The commands that etcdctl also has, and that keep its convention about plaintext."""

MIN_KEEPALIVE_SECONDS: Final = 10.0
"""gRPC raises shorter keepalive intervals to this value, including etcdctl's default of 2 s."""


def settings_of(flags: Mapping[str, Any]) -> dict[str, Any]:
    """Return the client settings for the given flags."""
    settings = {
        name: flags[flag] for flag, name in _PLAIN_SETTING_BY_FLAG.items() if flags.get(flag)
    }
    if (seconds := flags.get("keepalive_time")) is not None:
        settings["keepalive_time"] = max(seconds, MIN_KEEPALIVE_SECONDS) if seconds else None
    if (is_allowed := flags.get("insecure_discovery")) is not None:
        settings["insecure_discovery"] = is_allowed
    written = flags.get("endpoints")
    if written and is_connection_url(written):
        settings["endpoints"] = written
    elif written or (written == "" and "discovery_srv" not in settings):  # rejected if empty
        settings["endpoints"] = [Endpoint(url) for url in dict.fromkeys(split_endpoints(written))]
    else:  # Config rejects these if they are empty, because they select the cluster
        discovery = ("discovery_srv", "discovery_srv_name")
        settings |= {name: "" for name in discovery if flags.get(name) == ""}
    return settings


def with_tls(config: Config, flags: Mapping[str, Any]) -> Config:
    """Enable TLS for discovery and for the endpoints without a scheme, if a flag implies TLS.

    This also applies to endpoints from the environment or a configuration file, and to the default.

    Raises:
        ConfigError: ``--insecure-transport=false`` contradicts an ``http://`` endpoint.
    """
    requires_tls = flags.get("insecure_transport") is False
    if not (requires_tls or flags.get("insecure_skip_tls_verify")):
        return config
    if config.discovery_srv is not None:
        return replace(config, insecure_discovery=False)
    endpoints = []
    for each in config.endpoints:
        if requires_tls and each.scheme_given and each.url.startswith("http:"):
            problem = f"{each.url} is plaintext, but --insecure-transport=false requires TLS"
            raise ConfigError("endpoints", f"{problem}; use https://, or remove the flag")
        endpoints.append(each if each.secure or each.scheme_given else Endpoint(each.target, Tls()))
    return replace(config, endpoints=tuple(endpoints))


def with_plaintext_allowed(config: Config) -> Config:
    """Follow etcdctl, which sends credentials to any plaintext endpoint or SRV record."""
    if config.discovery_srv is not None and config.insecure_discovery is None:
        return replace(config, insecure_discovery=True)
    endpoints = tuple(with_plaintext_consent(each, True) for each in config.endpoints)
    return replace(config, endpoints=endpoints)
