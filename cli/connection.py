"""Translation of etcdctl's connection flags into client settings."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

from ..client.config import Config
from ..client.config_sources.srv import DnsResolver, srv_names
from ..client.endpoints import Endpoint, Tls, is_connection_url, split_endpoints

_PLAIN_SETTING_BY_FLAG: Final = {
    "command_timeout": "timeout",
    "dial_timeout": "connect_timeout",
    "keepalive_timeout": "keepalive_timeout",
    "max_recv_bytes": "max_receive_bytes",
    "auth_jwt_token": "token",
    "discovery_srv": "discovery_srv",
    "discovery_srv_name": "discovery_srv_name",
}
_TLS_SETTING_BY_FLAG: Final = {"cacert": "ca", "cert": "cert", "key": "key"}

SETTING_BY_FLAG: Final = {
    "endpoints": "endpoints",
    "config": "config",
    **_TLS_SETTING_BY_FLAG,
    "user": "username",
    "password": "password",
    **_PLAIN_SETTING_BY_FLAG,
    "keepalive_time": "keepalive_time",
}
"""Each flag that has a client setting."""

MIN_KEEPALIVE_SECONDS: Final = 10.0
"""gRPC raises shorter keepalive intervals to this value, including etcdctl's default of 2 s."""


def settings_of(flags: Mapping[str, Any]) -> dict[str, Any]:
    """Return the client settings for the given flags."""
    settings = _renamed(flags, _PLAIN_SETTING_BY_FLAG)
    if (seconds := flags.get("keepalive_time")) is not None:
        settings["keepalive_time"] = max(seconds, MIN_KEEPALIVE_SECONDS) if seconds else None
    tls = _renamed(flags, _TLS_SETTING_BY_FLAG)
    if not flags.get("endpoints"):
        return settings | tls
    if is_connection_url(flags["endpoints"]):
        return settings | tls | {"endpoints": flags["endpoints"]}
    urls = dict.fromkeys(split_endpoints(flags["endpoints"]))
    return settings | {"endpoints": [_endpoint(url, Tls(**tls) if tls else None) for url in urls]}


def with_tls(config: Config, flags: Mapping[str, Any]) -> Config:
    """Enable TLS for the endpoints without a scheme, if a flag implies TLS.

    This also applies to endpoints from the environment or a configuration file, and to the default.
    """
    if not (flags.get("insecure_skip_tls_verify") or flags.get("insecure_transport") is False):
        return config
    secured = (
        each if each.secure or each.scheme_given else Endpoint(each.target, Tls())
        for each in config.endpoints
    )
    return replace(config, endpoints=tuple(secured))


def with_secure_discovery(config: Config) -> Config:
    """Restrict DNS discovery to the SRV records of TLS endpoints."""
    if config.discovery_srv is None:
        return config
    if (resolve := config.srv_resolver) is None:
        return replace(config, srv_resolver=DnsResolver(config.connect_timeout, only_tls=True))
    secure, _ = srv_names(config.discovery_srv, config.discovery_srv_name)
    return replace(config, srv_resolver=lambda name: resolve(name) if name == secure else ())


def _renamed(flags: Mapping[str, Any], names: Mapping[str, str]) -> dict[str, Any]:
    return {setting: flags[flag] for flag, setting in names.items() if flags.get(flag)}


def _endpoint(url: str, tls: Tls | None) -> Endpoint:
    """Build an endpoint. Its scheme selects TLS or plaintext. Without a scheme, the flags do."""
    return Endpoint(url, None if url.startswith(("http://", "unix:")) else tls)
