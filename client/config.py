"""A client's settings: one frozen object, from arguments, a mapping, a file or the environment.

A setting that is given more than once is taken from the first of these: the argument, the
``config`` mapping, the environment variable ``ETCD_PINWHEEL_<FIELD>``, the TOML file. A
:class:`Config` object is complete: only arguments override it. Errors name the field as it was
written.
"""

from __future__ import annotations

import codecs
import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import field, fields, replace
from io import StringIO
from numbers import Number
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Literal, SupportsInt, TypeAlias, TypedDict, get_args

from ..lazy_dataclasses import dataclass
from .arguments import TOKEN_NEEDED, is_text, is_token
from .endpoints import Endpoint, PathLike, Tls, parse_endpoints
from .errors import ConfigError
from .misnamed import is_made_by_others, what_is_meant
from .policies.retries import MAX_CONCURRENT_RETRIES, Retry, check_retry_setting
from .proxy import parse_proxy
from .srv import SrvResolver

if TYPE_CHECKING:
    from opentelemetry.trace import TracerProvider
    from prometheus_client import CollectorRegistry

    from .balancing import BalancingPolicy

ChannelArgument: TypeAlias = int | str | SupportsInt
"""A number, a text, or an object of grpc's that holds a pointer."""

TransportName: TypeAlias = Literal["auto", "http2", "grpcio"]
TRANSPORTS: Final = get_args(TransportName)

ENVIRONMENT_PREFIX: Final = "ETCD_PINWHEEL_"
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
    balancer: str | BalancingPolicy = "health_aware"
    """The policy that chooses the endpoint of each call; in a file, its name."""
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
        for name in _SECONDS:
            object.__setattr__(self, name, _seconds(name, getattr(self, name)))
        _check_policy(self.balancer)
        if not isinstance(self.exactly_once_prefix, str) or not self.exactly_once_prefix:
            raise ConfigError("exactly_once_prefix", "a string of at least one character is needed")
        check_retry_setting(self.retry)
        _check_credentials(self.username, self.password, self.token)
        for name in ("discovery_srv", "discovery_srv_name"):
            if getattr(self, name) is not None and not _is_text(getattr(self, name)):
                raise ConfigError(name, "a string that is not empty is needed")
        if self.srv_resolver is not None and not callable(self.srv_resolver):
            raise ConfigError("srv_resolver", "a callable is needed")
        for name in ("balancer_options", "grpc_options"):
            _check_mapping(name, getattr(self, name))
        _check_channel_arguments(self.grpc_options)
        if self.transport not in TRANSPORTS:
            raise ConfigError("transport", f"one of {', '.join(TRANSPORTS)} is needed")
        if self.transport == "http2" and self.grpc_options:
            raise ConfigError("grpc_options", "only the transport 'grpcio' has them")
        if self.proxy is not None:
            parse_proxy(self.proxy)
        for name, method in _SWITCHES.items():
            value = getattr(self, name)
            if not isinstance(value, bool) and not hasattr(value, method):
                problem = f"True, False, or an object with the method {method} is needed"
                raise ConfigError(name, problem)
        if type(self.max_receive_bytes) is not int or not 0 < self.max_receive_bytes < 2**31:
            raise ConfigError("max_receive_bytes", "a number of bytes below 2**31 is needed")
        if type(self.max_concurrent_retries) is not int or self.max_concurrent_retries < 1:
            raise ConfigError("max_concurrent_retries", "a number from 1 on is needed")
        if self.keepalive_time is not None and self.keepalive_time < 5:
            raise ConfigError("keepalive_time", "etcd disconnects who pings more often than 5 s")

    def _own_endpoints(self) -> tuple[Endpoint, ...]:
        """Return the endpoints given; none, if they have to be discovered."""
        has_tls = self.has_tls  # checks the TLS settings, too
        if self.discovery_srv is None:
            return parse_endpoints(self.endpoints, has_tls=has_tls)
        if self.endpoints not in ((), Config.endpoints):
            raise ConfigError("discovery_srv", "endpoints are given, too; one of the two is needed")
        return ()

    @classmethod
    def from_toml(cls, path: PathLike, **arguments: Any) -> Config:
        """Read a TOML file; the settings may be in a table ``[etcd_pinwheel]``."""
        return settle(file=path, arguments=arguments)

    @classmethod
    def from_environment(cls, environ: Mapping[str, str] | None = None) -> Config:
        """Read the settings only from ``ETCD_PINWHEEL_*`` variables."""
        return settle(environ=environ)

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


_SECONDS: Final = (
    "sync_interval",
    "timeout",
    "keepalive_time",
    "keepalive_timeout",
    "connect_timeout",
    "reconnect_backoff_max",
    "retry_backoff_first",
    "retry_backoff_max",
)
_TABLE: Final = "etcd_pinwheel"
"""The table that the settings may be in, when a file has others, too."""
_INTEGERS: Final = frozenset({"max_concurrent_retries", "max_receive_bytes"})
_NAMES: Final = tuple(setting.name for setting in fields(Config))
_NOT_IN_ENVIRONMENT: Final = frozenset({"balancer_options", "grpc_options", "srv_resolver"})
_MAY_BE_OFF: Final = frozenset({"keepalive_time", "sync_interval"})
_SWITCHES: Final = {"metrics": "register", "tracing": "get_tracer"}
"""Settings that are on or off, or an object with this method."""
_MAY_BE_UNSET: Final = {each.name for each in fields(Config) if each.default is None} - _MAY_BE_OFF
"""For these an empty variable means that it is not set, as for etcd's; others need a value."""


def settle(
    config: Config | Mapping[str, Any] | None = None,
    *,
    arguments: Mapping[str, Any] | None = None,
    file: PathLike | None = None,
    environ: Mapping[str, str] | None = None,
) -> Config:
    """Combine everything that was given into one Config, in the order of precedence above."""
    given = dict(arguments or {})
    _check_names("argument", given)
    if isinstance(config, Config):
        return replace(config, **_one_source(given))
    if config is not None:
        _check_mapping("config", config)
        _check_names("config", config)
    settings = _read_file(file) if file is not None else {}
    for above in (_read_environment(os.environ if environ is None else environ), config, given):
        settings |= _one_source(above or {})
    return Config(**settings)


def _one_source(given: Mapping[str, Any]) -> dict[str, Any]:
    """Have a setting override the lower-ranking ones that exclude it."""
    settings = dict(given)
    if "endpoints" in given:
        settings.setdefault("discovery_srv", None)
    elif given.get("discovery_srv") is not None:
        settings["endpoints"] = ()
    if given.get("token") is not None:
        settings = {"username": None, "password": None, **settings}
    elif given.get("username") is not None or given.get("password") is not None:
        settings["token"] = None
    return settings


def _read_file(path: PathLike) -> dict[str, Any]:
    import tomllib

    name = os.fspath(path)
    try:
        parsed = tomllib.loads(_text_of(Path(path).read_bytes()))
    except OSError as error:
        raise ConfigError(name, f"cannot be read: {error.strerror}") from error
    except ValueError as error:
        raise ConfigError(name, f"is not TOML: {error}") from error
    settings = parsed.get(_TABLE, parsed)
    _check_mapping(_TABLE, settings)
    _check_names(name, settings, (*_NAMES, _TABLE))
    return {  # TOML has no None
        name: None if name in _MAY_BE_OFF and _is_off(value) else value
        for name, value in settings.items()
    }


def _text_of(data: bytes) -> str:
    """Decode TOML, which is UTF-8; a byte-order mark is dropped, and Windows' UTF-16 accepted."""
    is_utf_16 = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    if b"\0" in data and not is_utf_16:
        raise ValueError("it has null bytes, as UTF-16 without a byte-order mark; save it in UTF-8")
    try:
        text = data.decode("utf-16" if is_utf_16 else "utf-8-sig")
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        raise ValueError(f"line {line} is not in UTF-8; save the file in that encoding") from error
    return StringIO(text, newline=None).read()  # accepts any line ends


def _read_environment(environ: Mapping[str, str]) -> dict[str, Any]:
    given = {
        variable.removeprefix(ENVIRONMENT_PREFIX).lower(): (variable, text)
        for variable, text in environ.items()
        if variable.startswith(ENVIRONMENT_PREFIX)
        and not is_made_by_others(variable.removeprefix(ENVIRONMENT_PREFIX), text)
    }
    for name, (variable, _) in given.items():
        if name in _NOT_IN_ENVIRONMENT:
            raise ConfigError(variable, "cannot be given in the environment")
        if name not in _NAMES:
            texts = {name: text for name, (_, text) in given.items()}
            raise ConfigError(variable, f"no such setting; {what_is_meant(name, texts, _NAMES)}")
    return {
        name: _from_text(variable, name, text)
        for name, (variable, text) in given.items()
        if text or name not in _MAY_BE_UNSET
    }


def _from_text(variable: str, name: str, text: str) -> Any:
    if name in _SWITCHES:
        return _to_bool(variable, text)
    try:
        if name in _INTEGERS:
            return int(text)
        if name in _MAY_BE_OFF and (not text or _is_off(text)):
            return None
        return float(text) if name in _SECONDS else text
    except ValueError:
        raise ConfigError(variable, f"a number is needed, not {text!r}") from None


def _to_bool(variable: str, text: str) -> bool:
    if text.lower() not in {"true", "false"}:
        raise ConfigError(variable, f"true or false is needed, not {text!r}")
    return text.lower() == "true"


def _is_off(value: Any) -> bool:
    return isinstance(value, str) and value.lower() in {"none", "off"}


def _seconds(name: str, value: Any) -> float | None:
    if value is None and name in _MAY_BE_OFF:
        return None
    if isinstance(value, bool) or not isinstance(value, int | float) or not value > 0:
        raise ConfigError(name, f"a positive number of seconds is needed, not {value!r}")
    return float(value)


def _check_policy(value: Any) -> None:
    if isinstance(value, str):
        return
    from .balancing import BalancingPolicy  # here, because a policy's name does not need it

    if not isinstance(value, BalancingPolicy):
        problem = f"the name of a policy or a BalancingPolicy is needed, not {value!r}"
        raise ConfigError("balancer", problem)


def _check_credentials(username: Any, password: Any, token: Any) -> None:
    """Check that there are both, or a token, or nothing. No error tells the password or token."""
    if token is not None:
        if username is not None or password is not None:
            there = "password" if username is None else "username"
            raise ConfigError("token", f"a {there} is given, too; one of the two is needed")
        if not callable(token) and not is_token(token):
            raise ConfigError("token", f"{TOKEN_NEEDED}, or a function that returns one")
    if (username is None) != (password is None):
        missing, there = ("password", "username") if password is None else ("username", "password")
        raise ConfigError(missing, f"is needed, for there is a {there}")
    for name, value in (("username", username), ("password", password)):
        if value is not None and not _is_text(value):
            raise ConfigError(name, "a string that is not empty is needed")


def _is_text(value: Any) -> bool:
    return is_text(value) and value != ""


def _check_mapping(name: str, value: Any) -> None:
    if not isinstance(value, Mapping):
        raise ConfigError(name, f"a table is needed, not {value!r}")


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


def _check_names(
    where: str, settings: Mapping[str, Any], meant: Sequence[str] | None = None
) -> None:
    for name in settings:
        if name not in _NAMES:
            instead = what_is_meant(name, settings, meant or _NAMES)
            raise ConfigError(name, f"no such setting ({where}); {instead}")
