"""Redirection of clients to the test server of ``pytest --etcd-isolate``."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any, Final

from ..base import isolation
from ..base.isolation import Isolation
from .config import Config
from .endpoints import EndpointLike, isolated_endpoints, parse_endpoints

DIRECT_CONNECTION: Final[Mapping[str, Any]] = dict.fromkeys(
    ("discovery_srv", "cluster_id", "proxy", "ca", "cert", "key", "server_name")
)
"""Overrides for the settings that find, reach and verify a particular cluster."""
NO_CREDENTIALS: Final[Mapping[str, Any]] = dict.fromkeys(
    ("username", "password", "password_file", "password_provider", "token")
)


def allow_endpoints(endpoints: EndpointLike | Iterable[EndpointLike]) -> None:
    """Exempt a cluster that the tests have started, such as a container, from ``--etcd-isolate``.

    Call it before creating the cluster's clients. It lasts for the rest of the test run, and has no
    effect without that option. Local and simulated clusters are exempt already.

    Args:
        endpoints: The members' addresses, as the clients spell them.

    Raises:
        ConfigError: An endpoint is invalid.
    """
    for endpoint in parse_endpoints(endpoints):
        isolation.allow(endpoint.target)


def redirect(config: Config, active: Isolation) -> Config:
    """Return settings that reach only the test server, or a cluster that the tests have started."""
    endpoints = isolated_endpoints(config.endpoints)
    if endpoints[0].url != active.url:
        return replace(config, endpoints=endpoints)
    # A literal secret stays, because a test may enable authentication. A file or a function may
    # depend on the production machine.
    has_literal_secret = config.password is not None or isinstance(config.token, str)
    options = config.grpc_options
    return replace(
        config,
        endpoints=endpoints,
        grpc_options={name: value for name, value in options.items() if "proxy" not in str(name)},
        **DIRECT_CONNECTION,
        **({} if has_literal_secret else NO_CREDENTIALS),
    )
