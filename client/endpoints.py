"""Endpoints as users write them, brought into one normal form, with their TLS settings.

Accepted: ``host:port``, ``host`` (port 2379), ``http://host:port``, ``https://host:port``,
``[::1]:2379``, ``unix:///path``, ``unix://path``, ``unix:path`` and ``unixs://path`` (TLS).

An endpoint without a scheme uses TLS if there are TLS settings, its own or the client's, as with
etcdctl; otherwise it does not.
"""

from __future__ import annotations

import os
import re
from collections.abc import Container, Iterable, Mapping
from dataclasses import dataclass, field, fields
from ipaddress import ip_address
from typing import Any, Final, TypeAlias
from urllib.parse import urlsplit

from .arguments import is_text
from .errors import ConfigError

DEFAULT_PORT: Final = 2379

PathLike: TypeAlias = str | os.PathLike[str]


@dataclass(frozen=True, slots=True)
class Tls:
    """TLS settings for a member; certificates and keys are PEM, as paths or as bytes."""

    ca: PathLike | bytes | None = None
    """The certificate authorities to trust; None: those of the system, and the list that
    comes with grpcio."""
    cert: PathLike | bytes | None = None
    """The client's certificate, for servers that ask for one."""
    key: PathLike | bytes | None = field(default=None, repr=False)
    server_name: str | None = None
    """The name that the member's certificate must have, if it is not the endpoint's host."""

    def __post_init__(self) -> None:
        for name in ("ca", "cert", "key", "server_name"):
            if isinstance(value := getattr(self, name), str) and not value:  # an empty variable
                object.__setattr__(self, name, None)
        if (self.cert is None) != (self.key is None):
            lone, missing = ("cert", "key") if self.key is None else ("key", "cert")
            raise ConfigError(missing, f"needed, since {lone} is given")
        if self.server_name is not None and not is_text(self.server_name):
            raise ConfigError("server_name", f"text is needed, not {self.server_name!r}")


@dataclass(frozen=True, slots=True)
class Endpoint:
    """One member's client address; ``url`` is its normal form, by which it is known everywhere."""

    url: str
    tls: Tls | None = None
    """None: the client's TLS settings apply, if the endpoint uses TLS."""
    scheme_given: bool = field(init=False, repr=False, compare=False)
    """Whether it was written with a scheme, which then decides about TLS."""

    def __post_init__(self) -> None:
        url = normalise(self.url)
        object.__setattr__(self, "scheme_given", _has_scheme(self.url))
        if self.tls is not None and not self.scheme_given:
            url = _with_tls(url)
        object.__setattr__(self, "url", url)
        if self.tls is not None and not self.secure:
            raise ConfigError("tls", f"given for {self.url}, which is not https:// or unixs://")

    @property
    def secure(self) -> bool:
        """Whether it uses TLS."""
        return self.url.startswith(("https:", "unixs:"))

    @property
    def in_the_open(self) -> bool:
        """Whether others can read what is sent there: no TLS, and not on this machine."""
        return self.url.startswith("http:") and not is_local(self.url)

    @property
    def target(self) -> str:
        """The address as grpc writes it."""
        scheme, _, rest = self.url.partition("://")
        return f"unix:{rest}" if scheme.startswith("unix") else rest


EndpointLike: TypeAlias = str | Endpoint | Mapping[str, Any]

_SCHEME = re.compile(r"[A-Za-z][A-Za-z0-9+.-]*://|unixs?:")
_UNIX: Final = ("unix:", "unixs:")


def is_connection_url(text: str) -> bool:
    """Return whether the text is an ``etcd://`` or ``etcds://`` URL."""
    return text.lstrip().lower().startswith(("etcd://", "etcds://"))


def split_endpoints(text: str) -> list[str]:
    """Split a comma-separated list. Raises ConfigError if an endpoint has credentials."""
    if is_connection_url(text):
        return [text]
    parts = [part.strip() for part in text.split(",") if part.strip()]
    # Check all parts first: a comma in a password would put half of it in another part's error.
    for part in parts:
        if not part.startswith(_UNIX):
            _reject_credentials("endpoints", part)
    return parts


def _reject_credentials(field: str, endpoint: str) -> None:
    if "@" in endpoint:
        fix = "set username and password, or use a single etcd://user:password@host URL"
        raise ConfigError(field, f"an endpoint cannot contain credentials; {fix}")


def parse_endpoints(
    given: EndpointLike | Iterable[EndpointLike], *, has_tls: bool = False
) -> tuple[Endpoint, ...]:
    """Parse one endpoint, a comma-separated string of them, or many; their order is kept.

    ``has_tls``: whether the client has TLS settings for all of them.
    """
    many: Iterable[Any]
    if isinstance(given, str):
        many = split_endpoints(given)
    elif isinstance(given, Endpoint | Mapping):
        many = [given]
    elif isinstance(given, Iterable):
        many = given
    else:
        raise ConfigError("endpoints", f"strings are needed, not {given!r}")
    endpoints = [_parse(f"endpoints[{at}]", one, has_tls) for at, one in enumerate(many)]
    if not endpoints:
        raise ConfigError("endpoints", "at least one is needed")
    urls = [endpoint.url for endpoint in endpoints]
    for at, url in enumerate(urls):
        if url in urls[:at]:
            raise ConfigError(f"endpoints[{at}]", f"{url} is there twice")
    return tuple(endpoints)


def _parse(field: str, given: EndpointLike, has_tls: bool) -> Endpoint:
    try:
        match given:
            case Endpoint():
                endpoint = given
            case str():
                endpoint = Endpoint(given)
            case Mapping():
                endpoint = _from_mapping(given)
            case _:
                problem = f"an endpoint is a string or an Endpoint, not {type(given).__name__}"
                raise ConfigError("url", problem)
        return _secured(endpoint) if has_tls else endpoint
    except ConfigError as error:
        own = "" if error.field == "url" else f".{error.field}"
        raise ConfigError(f"{field}{own}", error.problem) from error


def _secured(endpoint: Endpoint) -> Endpoint:
    """Return the endpoint for a client with TLS settings, or raise if it would ignore them.

    A unix socket may do without TLS: what is sent there does not leave the machine.
    """
    if not endpoint.url.startswith("http:"):
        return endpoint
    if endpoint.scheme_given:
        problem = "speaks no TLS, but there are TLS settings (ca, cert, key or server_name)"
        raise ConfigError("url", f"{endpoint.url} {problem}: use https:// or etcds://")
    return Endpoint(_with_tls(endpoint.url))


def _from_mapping(given: Mapping[str, Any]) -> Endpoint:
    """Parse ``{url = ..., ca = ..., server_name = ...}``, as in a configuration file."""
    settings = dict(given)
    url = settings.pop("url", None)
    if not isinstance(url, str):
        raise ConfigError("url", "a string is needed, e.g. https://10.0.0.1:2379")
    known = {field.name for field in fields(Tls)}
    for name in settings:
        if name not in known:
            raise ConfigError(name, f"unknown; an endpoint has url, {', '.join(sorted(known))}")
    return Endpoint(url, Tls(**settings) if settings else None)


def normalise(url: str) -> str:
    """Return an endpoint's normal form, e.g. ``http://10.0.0.1:2379``."""
    if not is_text(url):
        _reject_credentials("url", repr(url))
        raise ConfigError("url", f"an endpoint is text, e.g. https://10.0.0.1:2379, not {url!r}")
    text = url.strip()
    if text.startswith(_UNIX):
        return _normalise_unix(text)
    if is_connection_url(text):
        fix = "pass it alone, as the endpoints of a new client or to Config.from_url"
        raise ConfigError("url", f"a connection URL is not a single endpoint; {fix}")
    _reject_credentials("url", text)
    if "?" in text.rstrip("?"):  # not echoed: a parameter may be a password
        raise ConfigError("url", "an endpoint cannot have parameters; use an etcd:// URL for them")
    if not _has_scheme(text):
        text = f"http://{text}"
    scheme = text.partition(":")[0].lower()
    if scheme not in {"http", "https"}:
        raise ConfigError("url", f"{url!r}: the scheme must be http, https, unix or unixs")
    return f"{scheme}://{_host_and_port(url, text)}"


def find_url(written: str, urls: Container[str]) -> str:
    """Return which of these URLs a caller means; without a scheme, with or without TLS.

    The result need not be one of them. Raises ConfigError.
    """
    url = normalise(written)
    return url if url in urls or _has_scheme(written) else _with_tls(url)


def is_local(url: str) -> bool:
    """Whether a URL leads to the machine where it is used."""
    host = urlsplit(url).hostname or "localhost"
    try:
        address = ip_address(host)
    except ValueError:
        return host == "localhost"
    return address.is_loopback or address.is_unspecified


def _has_scheme(written: str) -> bool:
    return _SCHEME.match(written.strip()) is not None


def _with_tls(url: str) -> str:
    return f"https:{url.removeprefix('http:')}"


def _host_and_port(url: str, text: str) -> str:
    try:
        parts = urlsplit(text)
        host, port = parts.hostname, parts.port
    except ValueError:  # not echoed: in a mistyped user:password@host, the port is the password
        raise ConfigError("url", "must be host:port, with a port up to 65535") from None
    if not host or any(char.isspace() for char in host):
        raise ConfigError("url", f"{url!r}: no host; an endpoint is like 10.0.0.1:2379")
    if parts.path.strip("/") or parts.fragment:
        raise ConfigError("url", f"{url!r}: an endpoint has a host and a port and nothing else")
    if port == 0:
        raise ConfigError("url", f"{url!r}: port 0")
    name = f"[{host}]" if ":" in host else host
    return f"{name}:{DEFAULT_PORT if port is None else port}"


def _normalise_unix(text: str) -> str:
    scheme, _, path = text.partition(":")
    path = path.removeprefix("//")
    if not path:
        raise ConfigError("url", f"{text!r}: no path")
    return f"{scheme}://{path}"
