"""Endpoint parsing and normalization, and per-endpoint TLS settings.

The accepted forms are ``host:port``, ``host`` (port 2379), ``http://host:port``,
``https://host:port``, ``[::1]:2379``, ``unix:///path``, ``unix://path``, ``unix:path`` and
``unixs://path`` (TLS).

As in etcdctl, an endpoint without a scheme uses TLS only if it or the client has TLS settings.
Credentials go to another machine in plaintext only if the endpoint is written with ``http://``.
"""

import os
import re
from collections.abc import Container, Iterable, Mapping
from copy import copy
from dataclasses import dataclass, field, fields, replace
from ipaddress import ip_address
from typing import Any, Final, TypeAlias
from urllib.parse import urlsplit

from ..base import environment, isolation
from .arguments import is_text
from .errors import ConfigError
from .paths import PathLike as PathLike
from .paths import full_path, is_pem_text, socket_address

DEFAULT_PORT: Final = 2379


@dataclass(frozen=True, slots=True)
class Tls:
    """TLS settings for one endpoint.

    Certificates and keys are in PEM format, given as a path, as text or as bytes. An empty string
    is treated as None.

    Args:
        ca: The CA certificates to trust. None uses the system's and those bundled with grpcio.
        cert: The client certificate for mutual TLS. None sends no certificate.
        key: The private key for ``cert``. Required if and only if ``cert`` is set.
        server_name: The name to verify in the member's certificate. None uses the endpoint's host.
        key_password: The passphrase of an encrypted ``key``. None uses the client's.

    Raises:
        ConfigError: Only one of ``cert`` and ``key`` is set, or ``server_name`` or ``key_password``
            is not a string.
    """

    ca: PathLike | bytes | None = None
    """The CA certificates to trust. None uses the system's and those bundled with grpcio."""
    cert: PathLike | bytes | None = None
    """The client certificate, for servers that require mutual TLS."""
    key: PathLike | bytes | None = field(default=None, repr=False)
    """The private key for ``cert``."""
    server_name: str | None = None
    """The name to verify in the member's certificate. None uses the endpoint's host."""
    key_password: str | None = field(default=None, repr=False)
    """The passphrase of an encrypted ``key``. None uses the client's."""

    def __post_init__(self) -> None:
        check_key_password(self.key_password)
        for name in ("ca", "cert", "key", "server_name", "key_password"):
            if isinstance(value := getattr(self, name), str) and not value:  # an empty variable
                object.__setattr__(self, name, None)
        if (self.cert is None) != (self.key is None):
            present, missing = ("cert", "key") if self.key is None else ("key", "cert")
            raise ConfigError(missing, f"is required when {present} is set")
        if self.server_name is not None and not is_text(self.server_name):
            raise ConfigError("server_name", f"must be a valid string; got {self.server_name!r}")

    def __repr__(self) -> str:
        return repr_without_keys(self)


@dataclass(frozen=True, slots=True)
class Endpoint:
    """The client address of one member.

    Args:
        url: The address, such as ``10.0.0.1:2379``, ``https://etcd-0`` or ``unix:///etcd.sock``.
            The default port is 2379.
        tls: TLS settings for this endpoint, which enable TLS if ``url`` has no scheme. With None,
            a TLS endpoint uses the client's settings.
        zone: The member's availability zone. A client with the same ``zone`` prefers it.
        labels: Other attributes, which a custom balancer can route by.

    Raises:
        ConfigError: ``url`` is malformed, ``tls`` is set and ``url`` has a plaintext scheme, or a
            label is not a string.
    """

    url: str
    """The normalized URL, which identifies the endpoint throughout the client."""
    tls: Tls | None = None
    """The endpoint's own TLS settings. With None, a TLS endpoint uses the client's settings."""
    zone: str | None = field(default=None, kw_only=True, repr=False)
    """The member's availability zone, or None if it is unknown."""
    labels: Mapping[str, str] = field(default_factory=dict, kw_only=True, repr=False, hash=False)
    """Other attributes of the endpoint. Balancers get them together with ``zone``."""
    _socket: str = field(default="", init=False, repr=False, compare=False)
    """The full path of a relative Unix socket, once a client has resolved it."""
    _implied_url: str = field(default="", kw_only=True, repr=False, compare=False)
    """``url`` if its scheme was not written. ``dataclasses.replace`` passes both on, so the
    normalized ``http://`` does not become the application's choice."""

    def __post_init__(self) -> None:
        check_zone(self.zone)
        object.__setattr__(self, "labels", _checked_labels(self.labels))
        url = normalize(self.url)
        is_implied = not _has_scheme(self.url) or self.url == self._implied_url
        if self.tls is not None and is_implied and url.startswith("http:"):
            url = _with_tls(url)
        object.__setattr__(self, "url", url)
        object.__setattr__(self, "_implied_url", url if is_implied else "")
        if self.tls is not None and not self.secure:
            raise ConfigError("tls", f"requires an https:// or unixs:// endpoint; got {self.url}")

    @property
    def scheme_given(self) -> bool:
        """Whether the application chose the scheme, which then determines whether TLS is used.

        An explicit ``http://`` also allows credentials in plaintext.
        """
        return not self._implied_url

    @property
    def secure(self) -> bool:
        """Whether the endpoint uses TLS."""
        return self.url.startswith(("https:", "unixs:"))

    @property
    def in_the_open(self) -> bool:
        """Whether traffic to the endpoint leaves this machine in plaintext."""
        return self.url.startswith("http:") and not is_local(self.url)

    @property
    def target(self) -> str:
        """The address as a gRPC target."""
        scheme, _, rest = self.url.partition("://")
        return f"unix:{rest}" if scheme.startswith("unix") else rest


def check_key_password(password: object) -> None:
    """Raise ConfigError unless the value is text or None."""
    if password is not None and not is_text(password):
        raise ConfigError("key_password", "must be a string; in a file, put it in quotes")


def repr_without_keys(settings: Any) -> str:
    """Return a dataclass's usual repr. The PEM data of ``cert`` or ``ca`` may include a key."""
    shown = {
        each.name: repr(getattr(settings, each.name)) for each in fields(settings) if each.repr
    }
    shown |= {name: "<PEM with a key>" for name in ("ca", "cert") if "PRIVATE KEY" in shown[name]}
    return f"{type(settings).__qualname__}({', '.join(map('='.join, shown.items()))})"


def full_pem_paths(settings: Any) -> dict[str, str]:
    """Return the full path of each relative ``ca``, ``cert`` and ``key`` of a Config or a Tls."""
    sources = {name: getattr(settings, name) for name in ("ca", "cert", "key")}
    return {
        name: full_path(source)
        for name, source in sources.items()
        if isinstance(source, str | os.PathLike)
        and source
        and not (os.path.isabs(source) or is_pem_text(source))
    }


def resolve_endpoint(endpoint: Endpoint) -> Endpoint:
    """Return an endpoint with the same URL that no longer depends on the working directory."""
    resolved = copy(endpoint)
    if endpoint.tls is not None:
        object.__setattr__(resolved, "tls", replace(endpoint.tls, **full_pem_paths(endpoint.tls)))
    path = endpoint.url.partition("://")[2]
    if endpoint.url.startswith(_UNIX) and not (endpoint._socket or path.startswith(("/", "\0"))):
        object.__setattr__(resolved, "_socket", full_path(path))
    return resolved


def with_plaintext_consent(endpoint: Endpoint, has_consent: bool) -> Endpoint:
    """Return a plaintext TCP endpoint as if it were written with, or without, ``http://``."""
    if not endpoint.url.startswith("http:"):
        return endpoint
    return replace(endpoint, _implied_url="" if has_consent else endpoint.url)


def resolved_socket(endpoint: Endpoint) -> str:
    """Return the path to dial if the endpoint is a relative Unix socket, or else ""."""
    return endpoint._socket and socket_address(endpoint._socket)


def check_zone(zone: object) -> None:
    """Raise ConfigError unless the value is a zone's name or None."""
    if zone is not None and not (is_text(zone) and zone):
        raise ConfigError("zone", f"must be a non-empty string; got {zone!r}")


def _checked_labels(labels: Any) -> dict[str, str]:
    if not isinstance(labels, Mapping) or not all(map(is_text, (*labels, *labels.values()))):
        raise ConfigError("labels", f"must be a table of strings; got {labels!r}")
    if "zone" in labels:
        raise ConfigError("labels", "cannot contain 'zone'; use the endpoint's zone setting")
    return dict(labels)


EndpointLike: TypeAlias = str | Endpoint | Mapping[str, Any]

_SCHEME = re.compile(r"[A-Za-z][A-Za-z0-9+.-]*://|unixs?:")
_CREDENTIALS: Final = re.compile(r"[^/@:]+:.*@")
_UNIX: Final = ("unix:", "unixs:")
_CONFIG_SUFFIXES: Final = (".toml", ".yaml", ".yml", ".json", ".jsonc")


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
            reject_credentials("endpoints", part)
    return parts


def reject_credentials(field: str, endpoint: str) -> None:
    """Raise ConfigError if an address contains credentials, without repeating them."""
    if "@" in endpoint:
        fix = "set username and password, or use a single etcd://user:password@host URL"
        raise ConfigError(field, f"an endpoint cannot contain credentials; {fix}")


def is_plain_name(name: object) -> bool:
    """Return whether an unknown name is a single word, and not a name joined with its value."""
    return isinstance(name, str) and re.fullmatch(r"[\w-]{1,40}", name) is not None


def _redacted(value: object) -> str:
    """Return a value's repr, or only its type if it may be a URL object with a password."""
    text = repr(value)
    return type(value).__name__ if "@" in text or "?" in text else text


def parse_endpoints(
    given: EndpointLike | Iterable[EndpointLike], *, has_tls: bool = False
) -> tuple[Endpoint, ...]:
    """Parse one endpoint, a comma-separated string or an iterable, preserving the order.

    ``has_tls`` is whether the client has TLS settings that apply to all endpoints.
    """
    entries: Iterable[Any]
    if isinstance(given, str):
        entries = split_endpoints(given)
    elif isinstance(given, os.PathLike):
        raise ConfigError("endpoints", "must be addresses; pass a file as config=path")
    elif isinstance(given, Endpoint | Mapping):
        entries = [given]
    elif isinstance(given, Iterable):
        entries = given
    else:
        problem = f"must be a string or a list of strings; got {_redacted(given)}"
        raise ConfigError("endpoints", problem)
    endpoints = [_parse(f"endpoints[{i}]", entry, has_tls) for i, entry in enumerate(entries)]
    if not endpoints:
        raise ConfigError("endpoints", "at least one endpoint is required")
    urls = [endpoint.url for endpoint in endpoints]
    for i, url in enumerate(urls):
        if url in urls[:i]:
            raise ConfigError(f"endpoints[{i}]", f"{url} is listed twice")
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
                problem = f"must be a string or an Endpoint; got {type(given).__name__}"
                raise ConfigError("url", problem)
        return _require_tls(endpoint) if has_tls else endpoint
    except ConfigError as error:
        suffix = "" if error.field == "url" else f".{error.field}"
        raise ConfigError(f"{field}{suffix}", error.problem) from error


def _require_tls(endpoint: Endpoint) -> Endpoint:
    """Enable TLS on an endpoint without a scheme, and reject an explicit ``http://`` endpoint.

    A Unix socket may stay plaintext, because its traffic never leaves the machine.
    """
    if not endpoint.url.startswith("http:"):
        return endpoint
    if endpoint.scheme_given:
        problem = "is plaintext, but TLS is configured (ca, cert, key or server_name)"
        raise ConfigError("url", f"{endpoint.url} {problem}; use https:// or etcds://")
    return Endpoint(_with_tls(endpoint.url), zone=endpoint.zone, labels=endpoint.labels)


def _from_mapping(given: Mapping[str, Any]) -> Endpoint:
    """Parse ``{url = ..., ca = ..., server_name = ...}``, as in a configuration file."""
    settings = dict(given)
    url = settings.pop("url", None)
    if not isinstance(url, str):
        raise ConfigError("url", "must have a url string, such as https://10.0.0.1:2379")
    known = {"zone", "labels", *(field.name for field in fields(Tls))}
    for name, value in settings.items():
        if name not in known:
            problem = f"no such endpoint setting; valid settings: url, {', '.join(sorted(known))}"
            raise ConfigError(name if is_plain_name(name) and value is not None else "url", problem)
    zone, labels = settings.pop("zone", None), settings.pop("labels", {})
    return Endpoint(url, Tls(**settings) if settings else None, zone=zone, labels=labels)


def normalize(url: str) -> str:
    """Return an endpoint's normalized URL, such as ``http://10.0.0.1:2379``."""
    if not is_text(url):
        reject_credentials("url", repr(url))
        problem = f"must be a valid string, such as https://10.0.0.1:2379; got {url!r}"
        raise ConfigError("url", problem)
    text = url.strip()
    if text.startswith(_UNIX):
        return _normalize_unix(text)
    if is_connection_url(text):
        fix = "pass it alone, as the endpoints of a new client or to Config.from_url"
        raise ConfigError("url", f"a connection URL is not a single endpoint; {fix}")
    reject_credentials("url", text)
    if "?" in text.rstrip("?"):  # not echoed: a parameter may be a password
        raise ConfigError("url", "an endpoint cannot have parameters; use an etcd:// URL for them")
    if not _has_scheme(text):
        if text.lower().endswith(_CONFIG_SUFFIXES):
            fix = "pass it as config=path or --config, or add a port if it is a host"
            raise ConfigError("url", f"is the name of a configuration file; {fix}")
        text = f"http://{text}"
    scheme = text.partition(":")[0].lower()
    if scheme not in {"http", "https"}:
        raise ConfigError("url", f"the scheme must be http, https, unix or unixs; got {url!r}")
    return f"{scheme}://{_host_and_port(url, text)}"


def find_url(written: str, urls: Container[str]) -> str:
    """Normalize an address for lookup in ``urls``. Without a scheme, it matches either scheme.

    The result may not be in ``urls``. Raises ConfigError if the address is malformed.
    """
    url = normalize(written)
    if url not in urls and not _has_scheme(written):
        url = _with_tls(url)
    if url not in urls and (active := active_isolation()) and active.url in urls:
        return active.url
    return url


def active_isolation() -> isolation.Isolation | None:
    """Return the state of ``pytest --etcd-isolate``, or None if it does not apply to the caller."""
    active = isolation.current()
    return None if active is None or environment.current().is_simulated else active


def isolated_endpoints(
    endpoints: tuple[Endpoint, ...], fallback: tuple[Endpoint, ...] = ()
) -> tuple[Endpoint, ...]:
    """Under ``pytest --etcd-isolate``, keep only the endpoints of servers that the tests started.

    If there are none, return ``fallback``, or else the test server.
    """
    if (active := active_isolation()) is None:
        return endpoints
    allowed = tuple(each for each in endpoints if active.allows(each.target))
    return allowed or fallback or (Endpoint(active.url),)


def address_url(url: str, address: str) -> str:
    """Return the URL of one address of a DNS name, such as ``http://etcd:2379#10.0.0.1:2379``."""
    return f"{url}#{address}"


def configured_url(url: str) -> str:
    """Return the endpoint that an :func:`address_url` belongs to. Other URLs stay unchanged."""
    return url if url.startswith(_UNIX) else url.partition("#")[0]


def tls_name(host: str) -> str:
    """Return the TLS server name of a host. RFC 6066 forbids the final dot of an absolute name."""
    return host.removesuffix(".") or host


def is_local(url: str) -> bool:
    """Return whether a URL refers to the local machine."""
    if url.startswith(_UNIX):  # in unix://name:port, the whole is a file name
        return True
    return is_local_host(urlsplit(url).hostname or "localhost")


def is_local_host(host: str) -> bool:
    """Return whether a name or an IP address refers to the local machine, without a lookup."""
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
        raise ConfigError("url", f"must have a host, as in 10.0.0.1:2379; got {url!r}")
    if parts.path.strip("/") or parts.fragment:
        raise ConfigError("url", f"must not have a path or a fragment; got {url!r}")
    if port == 0:
        raise ConfigError("url", f"the port must be from 1 to 65535; got {url!r}")
    name = f"[{host}]" if ":" in host else host
    return f"{name}:{DEFAULT_PORT if port is None else port}"


def _normalize_unix(text: str) -> str:
    scheme, _, path = text.partition(":")
    path = path.removeprefix("//")
    if _CREDENTIALS.match(path):  # any other path may contain an @
        reject_credentials("url", path)
    if not path:
        raise ConfigError("url", f"must have a socket path; got {text!r}")
    return f"{scheme}://{path}"
