"""A client's settings as one validated, immutable object. ``config_sources`` reads them."""

import os
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass, field, fields, replace
from numbers import Number
from typing import (
    TYPE_CHECKING,
    Any,
    Final,
    Literal,
    NamedTuple,
    SupportsInt,
    TypeAlias,
    TypedDict,
    Unpack,
    cast,
    get_args,
)

from .arguments import TOKEN_FORMAT, Duration, is_async, is_text, is_token, required_seconds
from .config_sources.precedence import (
    PASSWORD_SETTINGS,
    citing,
    collect,
    expand_url,
    merge,
    reject_blank_tls,
)
from .config_sources.schema import (
    DEFAULT_POLICY,
    DURATIONS,
    OPTIONAL_DURATIONS,
    check_names,
    check_table,
    is_off,
    parse_duration,
)
from .config_sources.source import Source
from .config_sources.srv import SrvResolver
from .endpoints import (
    Endpoint,
    Tls,
    check_key_password,
    check_zone,
    full_pem_paths,
    parse_endpoints,
    reject_credentials,
    repr_without_keys,
    resolve_endpoint,
)
from .error_handler.retry_modes import MAX_CONCURRENT_RETRIES, Retry, check_retry_setting
from .error_handler.retry_policy import RetryPolicyLike, to_retry_policy
from .errors import ConfigError, InvalidArgument
from .interceptors.api import Interceptor, to_interceptors
from .metadata import MetadataValue, merge_metadata
from .paths import PathLike, full_path
from .tokens import reject_other_token
lazy from .balancing import BalancingPolicy
lazy from .config_sources.proxy import parse_proxy

if TYPE_CHECKING:  # optional libraries, which only annotations name
    from opentelemetry.trace import TracerProvider
    from prometheus_client import CollectorRegistry

ChannelArgument: TypeAlias = int | str | SupportsInt
"""An integer, a string, or a gRPC object that wraps a pointer."""

TransportName: TypeAlias = Literal["auto", "http2", "grpcio"]
TRANSPORTS: Final = get_args(TransportName)

EXACTLY_ONCE_PREFIX: Final = "__etcd_pinwheel/once/"


@dataclass(frozen=True, kw_only=True)
class Config:
    """The settings of a client.

    Durations are in seconds. A ``timedelta`` or a string such as ``"500ms"`` is converted.
    docs/client/configuration.md describes the sources of settings and their precedence.

    Raises:
        ConfigError: A setting is invalid. The error names its field.
    """

    endpoints: tuple[Endpoint, ...] = (Endpoint("127.0.0.1:2379"),)
    """The members' client URLs. In a file, each is a string or a table with ``url``, and
    optionally ``zone``, ``labels`` and TLS settings."""
    discovery_srv: str | None = None
    """The domain whose DNS SRV records list the members. It replaces ``endpoints``."""
    discovery_srv_name: str | None = None
    """The suffix of the SRV service name, without its dash."""
    insecure_discovery: bool | None = None
    """Whether to use plaintext SRV records if the domain has no TLS records. None uses them only
    for a client without credentials."""
    srv_resolver: SrvResolver | None = None
    """The function that resolves SRV records. None uses dnspython."""
    sync_interval: float | None = None
    """How often to refresh the endpoints from the member list, or from DNS with ``discovery_srv``.
    None disables it."""
    balancer: "str | BalancingPolicy" = DEFAULT_POLICY
    """The balancing policy: a name, ``module:attribute``, or a BalancingPolicy."""
    balancer_options: Mapping[str, Any] = field(default_factory=dict)
    """The options of the balancing policy."""
    zone: str | None = None
    """The client's availability zone. ``health_aware`` prefers endpoints with the same ``zone``."""
    cluster_id: int | str | None = None
    """The ID that every endpoint must report, under any policy. A string is hexadecimal, as
    etcdctl prints it. With None, ``health_aware`` learns the ID from the endpoints."""
    namespace: str | None = None
    """A prefix for every key, as with ``client.namespace(prefix)``. Permissions stay absolute."""
    timeout: float = 5.0
    """The default timeout of a call, including its waits and retries."""
    retry: Retry = "safe"
    """The default way to handle a write whose outcome is unknown."""
    retry_policy: RetryPolicyLike | None = None
    """tenacity strategies for the delay between attempts and for when to stop. None uses the
    backoff of the balancing policy until the timeout."""
    interceptors: Sequence[Interceptor] = ()
    """The application's interceptors, outermost first."""
    metadata: Mapping[str, MetadataValue] | None = field(default=None, repr=False)
    """gRPC metadata for every request, including logins, streams and health probes."""
    exactly_once_prefix: str = EXACTLY_ONCE_PREFIX
    """The prefix of the marker keys that exactly-once writes use."""
    username: str | None = None
    """The user to authenticate as. It requires one of the next three settings."""
    password: str | None = field(default=None, repr=False)
    """The user's password."""
    password_file: PathLike | None = None
    """A file with the user's password, which is read at each login."""
    password_provider: Callable[[], str] | None = None
    """A function that returns the user's password, which is called at each login."""
    token: str | Callable[[], str] | None = field(default=None, repr=False)
    """A pre-issued token, or a function that returns the current one. The function is called again
    when etcd rejects its token."""
    ca: PathLike | bytes | None = None
    """The CA certificates for TLS endpoints without per-endpoint :class:`Tls` settings. Like
    ``cert`` and ``key``, it is a path, or PEM as text or bytes."""
    cert: PathLike | bytes | None = None
    """The client certificate for those endpoints."""
    key: PathLike | bytes | None = field(default=None, repr=False)
    """The private key of ``cert``."""
    key_password: str | None = field(default=None, repr=False)
    """The passphrase of an encrypted key, including that of an endpoint with its own settings."""
    server_name: str | None = None
    """The name to verify in the server's certificate, instead of the endpoint's host."""
    keepalive_time: float | None = 10.0
    """How often to ping a connection that is in use. None disables pings. etcd disconnects clients
    that ping more often than every 5 seconds."""
    keepalive_timeout: float = 5.0
    """How long to wait for the response to a ping. While no other connection responds either,
    ``health_aware`` waits up to 20 seconds."""
    connect_timeout: float = 3.0
    """The timeout of a connection attempt to one address, including the TLS handshake.
    ``health_aware`` gives an accepted connection at least 20 seconds to finish its handshake."""
    reconnect_backoff_max: float = 2.0
    """The longest delay between connection attempts. Each attempt resolves the name again."""
    retry_backoff_first: float = 0.025
    """The first backoff delay of a call. It doubles in each round."""
    retry_backoff_max: float = 1.0
    """The longest backoff delay of a call."""
    max_concurrent_retries: int = MAX_CONCURRENT_RETRIES
    """How many retries may be in flight at once. Further ones wait."""
    max_receive_bytes: int = 2**31 - 1
    """The size limit of a response."""
    grpc_options: Mapping[str, ChannelArgument] = field(default_factory=dict, repr=False)
    """grpcio channel arguments that have no setting here. A value may be a gRPC object, such as a
    TLS session cache."""
    transport: TransportName = "auto"
    """``http2`` is the built-in transport. ``auto`` selects it unless the settings or the
    application require ``grpcio``."""
    proxy: str | None = field(default=None, repr=False)
    """An HTTP proxy, such as ``http://10.0.0.9:3128``. The proxy variables of the environment are
    ignored."""
    metrics: "bool | CollectorRegistry" = False
    """Whether to export Prometheus metrics, to the default registry or to the given one."""
    tracing: "bool | TracerProvider" = False
    """Whether to create OpenTelemetry spans, with the global provider or the given one."""
    batch_reads: bool = False
    """Whether to send concurrent gets together, as one read-only transaction."""
    slow_call_threshold: float | None = 1.0
    """The duration in seconds from which a call is logged and counted as slow, or None."""

    if TYPE_CHECKING:  # a duration may be given as a timedelta, but is always read as a float

        def __init__(
            self, *, endpoints: tuple[Endpoint, ...] = ..., **settings: Unpack[Settings]
        ) -> None: ...

    def __post_init__(self) -> None:
        check_key_password(self.key_password)
        object.__setattr__(self, "endpoints", self._own_endpoints())
        for name in DURATIONS:
            object.__setattr__(self, name, _seconds(name, getattr(self, name)))
        _check_policy(self.balancer)
        check_zone(self.zone)
        object.__setattr__(self, "cluster_id", parse_cluster_id(self.cluster_id))
        if not isinstance(self.exactly_once_prefix, str) or not self.exactly_once_prefix:
            raise ConfigError("exactly_once_prefix", "must be a non-empty string")
        check_retry_setting(self.retry)
        self._check_chain_settings()
        _check_credentials(self)
        if self.password_file is not None:  # the application may change its working directory
            object.__setattr__(self, "password_file", full_path(self.password_file))
        for name in ("discovery_srv", "discovery_srv_name", "namespace"):
            if getattr(self, name) is not None and not _is_text(getattr(self, name)):
                raise ConfigError(name, "must be a non-empty string; omit it to use none")
        reject_credentials("discovery_srv", self.discovery_srv or "")
        for name in ("srv_resolver", "password_provider", "token"):
            function = getattr(self, name)
            if name != "token" and function is not None and not callable(function):
                raise ConfigError(name, "must be callable")
            if is_async(function):
                raise ConfigError(name, "must be a plain function; got an async function")
        for name in ("balancer_options", "grpc_options"):
            check_table(name, getattr(self, name))
        _check_channel_arguments(self.grpc_options)
        if self.transport not in TRANSPORTS:
            raise ConfigError("transport", f"must be one of {', '.join(TRANSPORTS)}")
        if self.transport == "http2" and self.grpc_options:
            raise ConfigError("grpc_options", "requires the transport 'grpcio'")
        if self.proxy is not None:
            parse_proxy(self.proxy)
        for name, method in _SWITCHES.items():
            value = getattr(self, name)
            if not isinstance(value, bool) and not hasattr(value, method):
                problem = f"must be True, False, or an object with a {method} method"
                raise ConfigError(name, problem)
        if not isinstance(self.batch_reads, bool):
            raise ConfigError("batch_reads", f"must be True or False; got {self.batch_reads!r}")
        if not isinstance(self.insecure_discovery, bool | None):
            problem = f"must be True, False or None; got {self.insecure_discovery!r}"
            raise ConfigError("insecure_discovery", problem)
        if type(self.max_receive_bytes) is not int or not 0 < self.max_receive_bytes < 2**31:
            raise ConfigError("max_receive_bytes", "must be a positive integer below 2**31")
        if type(self.max_concurrent_retries) is not int or self.max_concurrent_retries < 1:
            raise ConfigError("max_concurrent_retries", "must be a positive integer")
        if self.keepalive_time is not None and self.keepalive_time < 5:
            raise ConfigError(
                "keepalive_time", "must be at least 5 s, or etcd closes the connection"
            )

    def __repr__(self) -> str:
        return repr_without_keys(self)

    def _check_chain_settings(self) -> None:
        name = "interceptors"
        try:
            object.__setattr__(self, name, to_interceptors(self.interceptors))
            name = "retry_policy"
            object.__setattr__(self, name, to_retry_policy(self.retry_policy))
            name = "metadata"
            if self.metadata is not None:
                metadata = merge_metadata((), self.metadata)
                object.__setattr__(self, name, dict(metadata))
                if self.username is not None or self.token is not None:
                    reject_other_token(metadata)
        except InvalidArgument as error:
            raise ConfigError(name, str(error).removeprefix(f"{name} ")) from None

    def _own_endpoints(self) -> tuple[Endpoint, ...]:
        """Return the configured endpoints, or none if they are discovered."""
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
        As with ``Client(config=path)``, the file may also be YAML or JSON if its name says so.

        Args:
            path: The file.
            **arguments: Settings that override the file and the environment.

        Returns:
            The merged settings.

        Raises:
            ConfigError: The file is empty or cannot be read, or a setting is invalid.
        """
        return resolve_config(file=path, arguments=arguments)

    @classmethod
    def from_url(cls, url: str, **arguments: Any) -> Config:
        """Read a connection URL such as ``etcd://a:2379,b:2379?balancer=round_robin``.

        Args:
            url: The URL. Its parameters override environment variables.
            **arguments: Settings that override the URL.

        Returns:
            The merged settings.

        Raises:
            ConfigError: The URL or a setting is invalid.
        """
        return resolve_config(arguments={**arguments, "endpoints": url})

    @classmethod
    def from_environment(cls, environ: Mapping[str, str] | None = None) -> Config:
        """Read ``ETCD_PINWHEEL_*`` variables, and the file that ``ETCD_PINWHEEL_CONFIG`` names.

        Args:
            environ: The variables. None uses ``os.environ``.

        Returns:
            The merged settings.

        Raises:
            ConfigError: A variable or the file is invalid.
        """
        return resolve_config(environ=environ)

    @property
    def has_tls(self) -> bool:
        """Whether there are client-wide TLS settings."""
        return self._tls != Tls()

    def tls_of(self, endpoint: Endpoint) -> Tls | None:
        """Return the TLS settings that apply to an endpoint.

        Args:
            endpoint: The endpoint.

        Returns:
            Its own settings or else the client's, or None if it does not use TLS.
        """
        if not endpoint.secure:
            return None
        tls = endpoint.tls or self._tls
        if self.key_password and tls.key is not None and tls.key_password is None:
            return replace(tls, key_password=self.key_password)
        return tls

    @property
    def _tls(self) -> Tls:
        return Tls(self.ca, self.cert, self.key, self.server_name)


SECRET_SETTINGS: Final = frozenset(each.name for each in fields(Config) if not each.repr)
"""The settings that may hold a credential, which no output shows. ``repr=False`` declares one."""


def with_full_paths(config: Config) -> Config:
    """Return the settings that a client uses internally. ``client.config`` stays as written."""
    paths: dict[str, Any] = full_pem_paths(config)
    return replace(config, endpoints=tuple(map(resolve_endpoint, config.endpoints)), **paths)


def without_secrets(settings: Mapping[str, Any]) -> dict[str, Any]:
    """Return settings for a report, with secret values masked. A table keeps its names."""

    def masked(value: Any) -> Any:
        return dict.fromkeys(value, "***") if isinstance(value, Mapping) else value and "***"

    return {
        name: masked(value) if name in SECRET_SETTINGS else value
        for name, value in settings.items()
    }


class Settings(TypedDict, total=False):
    """The arguments of a client besides its endpoints: the fields of Config."""

    discovery_srv: str | None
    discovery_srv_name: str | None
    insecure_discovery: bool | None
    srv_resolver: SrvResolver | None
    sync_interval: Duration | None
    balancer: "str | BalancingPolicy"
    balancer_options: Mapping[str, Any]
    zone: str | None
    cluster_id: int | str | None
    namespace: str | None
    timeout: Duration
    retry: Retry
    retry_policy: RetryPolicyLike | None
    interceptors: Sequence[Interceptor]
    metadata: Mapping[str, MetadataValue] | None
    exactly_once_prefix: str
    username: str | None
    password: str | None
    password_file: PathLike | None
    password_provider: Callable[[], str] | None
    token: str | Callable[[], str] | None
    ca: PathLike | bytes | None
    cert: PathLike | bytes | None
    key: PathLike | bytes | None
    key_password: str | None
    server_name: str | None
    keepalive_time: Duration | None
    keepalive_timeout: Duration
    connect_timeout: Duration
    reconnect_backoff_max: Duration
    retry_backoff_first: Duration
    retry_backoff_max: Duration
    max_concurrent_retries: int
    batch_reads: bool
    slow_call_threshold: Duration | None
    max_receive_bytes: int
    grpc_options: Mapping[str, ChannelArgument]
    transport: TransportName
    proxy: str | None
    metrics: "bool | CollectorRegistry"
    tracing: "bool | TracerProvider"


_TLS_NAMES: Final = tuple(each.name for each in fields(Tls))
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
    return resolve(config, Source(arguments or {}), file=file, environ=environ).config


class Resolved(NamedTuple):
    """A Config, and the sources that it came from in ascending order of precedence."""

    config: Config
    sources: Sequence[Source]

    def citing(self) -> AbstractContextManager[None]:
        """Name a setting's source in the errors that only creating a client reveals."""
        own = [each.tls for each in self.config.endpoints if each.tls is not None]
        # An error about these may concern either the client's settings or an endpoint's
        return citing(self.sources, ignored=_TLS_NAMES if own and self.config.has_tls else ())


def resolve(
    config: Config | Mapping[str, Any] | PathLike | None,
    given: Source,
    *,
    file: PathLike | None = None,
    environ: Mapping[str, str] | None = None,
) -> Resolved:
    """Combine the sources like :func:`resolve_config`, and keep them for later errors."""
    check_names("argument", given.settings)
    if isinstance(config, Config):
        lower = [Source({"balancer": config.balancer, "balancer_options": config.balancer_options})]
    else:
        variables = os.environ if environ is None else environ
        lower = collect(config, file, variables, given.origin("config"))
    sources = expand_url([*lower, given])
    with citing(sources):
        settings = merge(sources)
        merged = replace(config, **settings) if isinstance(config, Config) else Config(**settings)
        if _defaults_to_plaintext(merged):
            reject_blank_tls(sources, settings)
    return Resolved(merged, sources)


def _defaults_to_plaintext(config: Config) -> bool:
    """Return whether the client may use plaintext only because it has no TLS settings."""
    if config.discovery_srv is not None:
        return config.insecure_discovery is None and not config.has_tls
    return any(not (each.scheme_given or each.secure) for each in config.endpoints)


def _seconds(name: str, value: Any) -> float | None:
    if name in OPTIONAL_DURATIONS and (value is None or is_off(value)):
        return None
    try:
        return required_seconds(name, parse_duration(value) if isinstance(value, str) else value)
    except ValueError as error:
        raise ConfigError(name, str(error).removeprefix(f"{name} ")) from None


def parse_cluster_id(value: Any) -> int | None:
    """Return the ``cluster_id`` setting as a number. Raises ConfigError."""
    number = value
    if isinstance(value, str):
        with suppress(ValueError):
            number = int(value, 16)
            if number >= 2**64 and value.isdecimal():  # as in etcdctl's JSON output
                number = int(value)
    if value is None or (type(number) is int and 0 < number < 2**64):
        return cast("int | None", number)
    problem = f"must be a 64-bit ID such as 'cdf818194e3a8c32'; got {value!r}"
    raise ConfigError("cluster_id", problem)


def _check_policy(value: Any) -> None:
    # A name is checked first, so that it does not resolve the lazy import
    if not isinstance(value, str) and not isinstance(value, BalancingPolicy):
        problem = f"must be a policy's name or a BalancingPolicy; got {value!r}"
        raise ConfigError("balancer", problem)


def _check_credentials(config: Config) -> None:
    """Require a username with a password, a token, or neither. Errors quote no secret."""
    token = config.token
    passwords = [name for name in PASSWORD_SETTINGS if getattr(config, name) is not None]
    names = ["username"] * (config.username is not None) + passwords
    if token is not None:
        if names:
            raise ConfigError("token", f"cannot be combined with {names[0]}")
        if not callable(token) and not is_token(token):
            raise ConfigError("token", f"{TOKEN_FORMAT}, or a function that returns one")
    if len(passwords) > 1:
        raise ConfigError(passwords[1], f"cannot be combined with {passwords[0]}")
    if len(names) == 1:
        missing = "username" if passwords else "password"
        raise ConfigError(missing, f"is required when {names[0]} is set")
    if callable(config.password):
        raise ConfigError("password", "must be a string; pass a function as password_provider")
    for name in ("username", "password"):
        if getattr(config, name) is not None and not _is_text(getattr(config, name)):
            raise ConfigError(name, "must be a non-empty string; in a file, put it in quotes")
    file = config.password_file
    path = os.fspath(file) if isinstance(file, os.PathLike) else file
    if path is not None and (not _is_text(path) or "\0" in path):
        raise ConfigError("password_file", "must be the path of a file")


def _is_text(value: Any) -> bool:
    return is_text(value) and value != ""


def _check_channel_arguments(options: Mapping[Any, Any]) -> None:
    """Reject what grpcio would reject only when it connects."""
    for name, value in options.items():
        if not isinstance(name, str | bytes):
            raise ConfigError("grpc_options", f"each name must be a string; got {name!r}")
        number = isinstance(value, Number) and not isinstance(value, int)  # not a pointer
        if number or not isinstance(value, str | bytes | SupportsInt):
            problem = f"{name!r} must be an int or a str; got {type(value).__name__}"
            raise ConfigError("grpc_options", problem)
        if isinstance(value, int) and not -(2**31) <= value < 2**31:
            raise ConfigError("grpc_options", f"{name!r}: {value} is too large")
