"""A client's settings as one validated, immutable object. ``config_sources`` reads them."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from numbers import Number
from typing import TYPE_CHECKING, Any, Final, Literal, SupportsInt, TypeAlias, TypedDict, get_args

from .arguments import TOKEN_FORMAT, is_text, is_token
from .config_sources.precedence import collect, merge
from .config_sources.proxy import parse_proxy
from .config_sources.schema import (
    DEFAULT_POLICY,
    DURATIONS,
    OPTIONAL_DURATIONS,
    check_names,
    check_table,
)
from .config_sources.source import Source
from .config_sources.srv import SrvResolver
from .endpoints import Endpoint, PathLike, Tls, parse_endpoints
from .error_handler.retry_modes import MAX_CONCURRENT_RETRIES, Retry, check_retry_setting
from .errors import ConfigError

if TYPE_CHECKING:
    from opentelemetry.trace import TracerProvider
    from prometheus_client import CollectorRegistry

    from .balancing import BalancingPolicy

ChannelArgument: TypeAlias = int | str | SupportsInt
"""A number, a text, or an object of grpc's that holds a pointer."""

TransportName: TypeAlias = Literal["auto", "http2", "grpcio"]
TRANSPORTS: Final = get_args(TransportName)

EXACTLY_ONCE_PREFIX: Final = "__etcd_pinwheel/once/"


@dataclass(frozen=True, kw_only=True)
class Config:
    """All settings of a client; times are in seconds.

    docs/client/configuration.md explains them.
    """

    endpoints: tuple[Endpoint, ...] = (Endpoint("127.0.0.1:2379"),)
    """The members' client addresses; in a file, strings or tables of ``url`` and TLS settings."""
    discovery_srv: str | None = None
    """The domain whose DNS SRV records list the members, instead of ``endpoints``."""
    discovery_srv_name: str | None = None
    """The suffix of the service's name in these records, without its dash."""
    srv_resolver: SrvResolver | None = None
    """The function that looks them up; None: the library dnspython does."""
    sync_interval: float | None = None
    """How often the endpoints are replaced by the cluster's members, or by what DNS says with
    ``discovery_srv``; None: never."""
    balancer: str | BalancingPolicy = DEFAULT_POLICY
    """The balancing policy: a name, ``module:attribute``, or a BalancingPolicy."""
    balancer_options: Mapping[str, Any] = field(default_factory=dict)
    timeout: float = 5.0
    """For a whole call, waits and retries included, unless the call has a timeout of its own."""
    retry: Retry = "safe"
    """What to do about a write whose outcome is unknown, unless the call says so."""
    exactly_once_prefix: str = EXACTLY_ONCE_PREFIX
    """The prefix of the marker keys that exactly-once writes use."""
    username: str | None = None
    """The user of all calls, with ``password``; None: no user."""
    password: str | None = field(default=None, repr=False)
    token: str | Callable[[], str] | None = field(default=None, repr=False)
    """A ready token instead of a name and a password, or a function that returns the present one.
    It is asked again when etcd refuses what it returned."""
    ca: PathLike | bytes | None = None
    """TLS settings of the https and unixs endpoints without TLS settings of their own; see Tls."""
    cert: PathLike | bytes | None = None
    key: PathLike | bytes | None = field(default=None, repr=False)
    server_name: str | None = None
    keepalive_time: float | None = 10.0
    """How often a connection in use is pinged to check that the peer is still there; None: never.
    etcd's servers disconnect clients that ping more often than every 5 seconds."""
    keepalive_timeout: float = 5.0
    """How long the answer to a ping may take."""
    connect_timeout: float = 3.0
    """How long an attempt to connect to one address may take, TLS included."""
    reconnect_backoff_max: float = 2.0
    """The longest pause between attempts to connect to a member that is down; its name is resolved
    again for each."""
    retry_backoff_first: float = 0.025
    """The first pause before a call is retried; each next one is twice as long."""
    retry_backoff_max: float = 1.0
    max_concurrent_retries: int = MAX_CONCURRENT_RETRIES
    """How many calls may be retried at the same time; the others wait."""
    max_receive_bytes: int = 2**31 - 1
    """The size limit of a reply."""
    grpc_options: Mapping[str, ChannelArgument] = field(default_factory=dict)
    """grpcio's channel arguments, for what has no setting here. Some are objects of grpc's, e.g.
    a cache of TLS sessions."""
    transport: TransportName = "auto"
    """What carries the calls: ``http2`` is the client's own; ``auto`` is that, unless the settings
    or the program need ``grpcio``."""
    proxy: str | None = field(default=None, repr=False)
    """An HTTP proxy to connect through, e.g. ``http://10.0.0.9:3128``; None: none, whatever the
    environment says."""
    metrics: bool | CollectorRegistry = False
    """Whether to export metrics for Prometheus, in the default registry or in this one."""
    tracing: bool | TracerProvider = False
    """Whether to make OpenTelemetry spans, with the global tracer provider or with this one."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "endpoints", self._own_endpoints())
        for name in DURATIONS:
            object.__setattr__(self, name, _seconds(name, getattr(self, name)))
        _check_policy(self.balancer)
        if not isinstance(self.exactly_once_prefix, str) or not self.exactly_once_prefix:
            raise ConfigError("exactly_once_prefix", "must be a non-empty string")
        check_retry_setting(self.retry)
        _check_credentials(self.username, self.password, self.token)
        for name in ("discovery_srv", "discovery_srv_name"):
            if getattr(self, name) is not None and not _is_text(getattr(self, name)):
                raise ConfigError(name, "must be a non-empty string")
        if self.srv_resolver is not None and not callable(self.srv_resolver):
            raise ConfigError("srv_resolver", "must be callable")
        for name in ("balancer_options", "grpc_options"):
            check_table(name, getattr(self, name))
        _check_channel_arguments(self.grpc_options)
        if self.transport not in TRANSPORTS:
            raise ConfigError("transport", f"must be one of {', '.join(TRANSPORTS)}")
        if self.transport == "http2" and self.grpc_options:
            raise ConfigError("grpc_options", "only the transport 'grpcio' has them")
        if self.proxy is not None:
            parse_proxy(self.proxy)
        for name, method in _SWITCHES.items():
            value = getattr(self, name)
            if not isinstance(value, bool) and not hasattr(value, method):
                problem = f"must be True, False, or an object with a {method} method"
                raise ConfigError(name, problem)
        if type(self.max_receive_bytes) is not int or not 0 < self.max_receive_bytes < 2**31:
            raise ConfigError("max_receive_bytes", "must be a positive integer below 2**31")
        if type(self.max_concurrent_retries) is not int or self.max_concurrent_retries < 1:
            raise ConfigError("max_concurrent_retries", "must be a positive integer")
        if self.keepalive_time is not None and self.keepalive_time < 5:
            raise ConfigError(
                "keepalive_time", "must be at least 5 s, or etcd closes the connection"
            )

    def _own_endpoints(self) -> tuple[Endpoint, ...]:
        """Return the endpoints given; none, if they have to be discovered."""
        has_tls = self.has_tls  # checks the TLS settings, too
        if self.discovery_srv is None:
            return parse_endpoints(self.endpoints, has_tls=has_tls)
        if self.endpoints not in ((), Config.endpoints):
            raise ConfigError("discovery_srv", "cannot be combined with endpoints")
        return ()

    @classmethod
    def from_toml(cls, path: PathLike, **arguments: Any) -> Config:
        """Read a TOML file. Environment variables and ``arguments`` override its settings.

        The settings are at the top level, or in ``[etcd_pinwheel]`` or ``[tool.etcd_pinwheel]``.
        """
        return resolve_config(file=path, arguments=arguments)

    @classmethod
    def from_url(cls, url: str, **arguments: Any) -> Config:
        """Read a connection URL such as ``etcd://a:2379,b:2379?balancer=round_robin``.

        ``arguments`` override the URL's parameters, which override environment variables.
        """
        return resolve_config(arguments={**arguments, "endpoints": url})

    @classmethod
    def from_environment(cls, environ: Mapping[str, str] | None = None) -> Config:
        """Read ``ETCD_PINWHEEL_*`` variables, and the file that ``ETCD_PINWHEEL_CONFIG`` names."""
        return resolve_config(environ=environ)

    @property
    def has_tls(self) -> bool:
        """Whether there are TLS settings for all endpoints."""
        return self._tls != Tls()

    def tls_of(self, endpoint: Endpoint) -> Tls | None:
        """Return the TLS settings of an endpoint; None: it does not use TLS."""
        return endpoint.tls or self._tls if endpoint.secure else None

    @property
    def _tls(self) -> Tls:
        return Tls(self.ca, self.cert, self.key, self.server_name)


class Settings(TypedDict, total=False):
    """The arguments of a client besides its endpoints: the fields of Config."""

    discovery_srv: str | None
    discovery_srv_name: str | None
    srv_resolver: SrvResolver | None
    sync_interval: float | None
    balancer: str | BalancingPolicy
    balancer_options: Mapping[str, Any]
    timeout: float
    retry: Retry
    exactly_once_prefix: str
    username: str | None
    password: str | None
    token: str | Callable[[], str] | None
    ca: PathLike | bytes | None
    cert: PathLike | bytes | None
    key: PathLike | bytes | None
    server_name: str | None
    keepalive_time: float | None
    keepalive_timeout: float
    connect_timeout: float
    reconnect_backoff_max: float
    retry_backoff_first: float
    retry_backoff_max: float
    max_concurrent_retries: int
    max_receive_bytes: int
    grpc_options: Mapping[str, ChannelArgument]
    transport: TransportName
    proxy: str | None
    metrics: bool | CollectorRegistry
    tracing: bool | TracerProvider


_SWITCHES: Final = {"metrics": "register", "tracing": "get_tracer"}
"""Settings that are on or off, or an object with this method."""


def resolve_config(
    config: Config | Mapping[str, Any] | PathLike | None = None,
    *,
    arguments: Mapping[str, Any] | None = None,
    file: PathLike | None = None,
    environ: Mapping[str, str] | None = None,
) -> Config:
    """Combine all sources of settings into one Config.

    Arguments override a ``config`` mapping, which overrides the environment, which overrides the
    file. A Config object is complete, so only arguments override it.
    """
    given = Source(arguments or {})
    check_names("argument", given.settings)
    if isinstance(config, Config):
        policy = Source({"balancer": config.balancer, "balancer_options": config.balancer_options})
        return replace(config, **merge([policy, given]))
    sources = collect(config, file, os.environ if environ is None else environ)
    return Config(**merge([*sources, given]))


def _seconds(name: str, value: Any) -> float | None:
    if value is None and name in OPTIONAL_DURATIONS:
        return None
    if isinstance(value, bool) or not isinstance(value, int | float) or not value > 0:
        raise ConfigError(name, f"must be a positive number of seconds; got {value!r}")
    return float(value)


def _check_policy(value: Any) -> None:
    if isinstance(value, str):
        return
    from .balancing import BalancingPolicy  # here, because a policy's name does not need it

    if not isinstance(value, BalancingPolicy):
        problem = f"must be a policy's name or a BalancingPolicy; got {value!r}"
        raise ConfigError("balancer", problem)


def _check_credentials(username: Any, password: Any, token: Any) -> None:
    """Check that there are both, or a token, or nothing. No error tells the password or token."""
    if token is not None:
        if username is not None or password is not None:
            there = "password" if username is None else "username"
            raise ConfigError("token", f"cannot be combined with a {there}")
        if not callable(token) and not is_token(token):
            raise ConfigError("token", f"{TOKEN_FORMAT}, or a function that returns one")
    if (username is None) != (password is None):
        missing, there = ("password", "username") if password is None else ("username", "password")
        raise ConfigError(missing, f"is required when {there} is set")
    for name, value in (("username", username), ("password", password)):
        if value is not None and not _is_text(value):
            raise ConfigError(name, "must be a non-empty string")


def _is_text(value: Any) -> bool:
    return is_text(value) and value != ""


def _check_channel_arguments(options: Mapping[Any, Any]) -> None:
    """Refuse what grpc would refuse only when a connection is made."""
    for name, value in options.items():
        if not isinstance(name, str | bytes):
            raise ConfigError("grpc_options", f"a name is needed, not {name!r}")
        number = isinstance(value, Number) and not isinstance(value, int)  # grpc wants a pointer
        if number or not isinstance(value, str | bytes | SupportsInt):
            raise ConfigError("grpc_options", f"{name!r}: an int or a str is needed, not {value!r}")
        if isinstance(value, int) and not -(2**31) <= value < 2**31:
            raise ConfigError("grpc_options", f"{name!r}: {value} is too large")
