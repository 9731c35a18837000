"""The rules about plaintext: TLS is never dropped, and a secret needs the application's consent.

The consent is an endpoint's explicit ``http://``. A URL that a server advertises is not the
application's choice, so a discovered endpoint gets that mark only by inheriting it.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Final

from ...base import environment
from ..config import Config
from ..endpoints import Endpoint, is_local, with_plaintext_consent
from ..errors import ConfigError
from ..metadata import MetadataValue
lazy from ..config_sources.proxy import parse_proxy

_SECRET_BY_HEADER: Final = {
    "token": "token",
    "authorization": "authorization header",
    "proxy-authorization": "proxy-authorization header",
}
_FIXES: Final = "write the endpoints with https:// for TLS, or with http:// to allow plaintext"
_SRV_FIXES: Final = (
    "publish _etcd-client-ssl records for TLS, or set insecure_discovery=True to allow plaintext"
)


class PlaintextGuard:
    """Keeps one client's secrets away from plaintext endpoints that lack consent.

    Endpoints and secrets can both arrive after the client is created, and whichever comes second
    raises ConfigError. So no request, stream or background check has to be inspected when it is
    sent. Once a secret is admitted, it counts for good, because a lease or a watch may hold it.
    """

    def __init__(self, config: Config) -> None:
        self._is_simulated = environment.current().is_simulated
        self._is_proxied = _has_remote_proxy(config)
        self._uses_srv = config.discovery_srv is not None
        self._lock = environment.current().new_rlock()  # a signal handler may create a view
        self._endpoints: Sequence[Endpoint] = config.endpoints
        self._secret = secret_of(config)

    def check(
        self, endpoints: Iterable[Endpoint], *, is_discovered: bool = False, fixes: str = _FIXES
    ) -> None:
        """Raise ConfigError if the client has a secret that one of the endpoints would expose.

        ``fixes`` is the error's advice, for a driver that has its own way to choose the scheme.
        """
        if self._secret is not None:
            self._reject_exposure(self._secret, endpoints, is_discovered, fixes)

    @contextmanager
    def switching_to(self, endpoints: Sequence[Endpoint]) -> Iterator[None]:
        """Surround a change of the client's endpoints. Raises ConfigError before it begins."""
        with self._lock:
            self.check(endpoints)
            self._endpoints = (*self._endpoints, *endpoints)  # calls may still use the old ones
        yield
        self._endpoints = endpoints

    def admit(self, secret: str) -> None:
        """Allow the client to send a secret, such as a ``"password"``, or raise ConfigError."""
        if self._secret is not None:  # the endpoints are being checked already
            return
        with self._lock:
            self._reject_exposure(secret, self._endpoints, self._uses_srv)
            self._secret = secret

    def admit_metadata(self, metadata: Iterable[tuple[str, MetadataValue]]) -> None:
        """Allow the client to send metadata, or raise ConfigError if that would expose a secret."""
        if secret := _secret_in(name for name, _ in metadata):
            self.admit(secret)

    def _reject_exposure(
        self, secret: str, endpoints: Iterable[Endpoint], is_discovered: bool, fixes: str = _FIXES
    ) -> None:
        exposed = [each.target for each in endpoints if self._lacks_consent(each)]
        if not exposed:
            return
        problem = f"the {secret} would be sent in plaintext to {', '.join(exposed)}"
        if is_discovered and self._uses_srv:
            raise ConfigError("discovery_srv", f"{problem}; {_SRV_FIXES}")
        raise ConfigError("endpoints", f"{problem}; {fixes}")

    def _lacks_consent(self, endpoint: Endpoint) -> bool:
        if self._is_simulated:  # nothing leaves the process
            return False
        if endpoint.scheme_given or endpoint.secure:
            return False
        return self._is_proxied or not is_local(endpoint.url)


def usable_endpoints(
    urls: Iterable[str], known: Collection[Endpoint], *, has_tls: bool = False
) -> list[Endpoint]:
    """Return the endpoints for a member's client URLs, without those that would drop TLS.

    A known endpoint stays as it is. A new one must use TLS if any known one does, and consents to
    plaintext only if a known one does. Invalid URLs are skipped.

    Args:
        urls: The advertised URLs.
        known: The endpoints that the application chose, or that were derived from those.
        has_tls: Whether the client has TLS settings that apply to all endpoints.
    """
    by_url = {each.url: each for each in known}
    requires_tls = has_tls or any(each.secure for each in known)
    has_consent = consents_to_plaintext(known)
    usable = []
    for url in urls:
        with suppress(ConfigError):
            endpoint = Endpoint(url)
            if endpoint.url in by_url:
                usable.append(by_url[endpoint.url])
            elif endpoint.secure or not requires_tls:
                usable.append(with_plaintext_consent(endpoint, has_consent))
    return usable


def consents_to_plaintext(endpoints: Iterable[Endpoint]) -> bool:
    """Return whether endpoints that are discovered through these may get secrets without TLS."""
    return any(each.scheme_given and each.url.startswith("http:") for each in endpoints)


def secret_of(config: Config) -> str | None:
    """Return the kind of secret that these settings make a client send, if any."""
    if config.username is not None:
        return "password"
    if config.token is not None:
        return "token"
    return _secret_in(config.metadata or ())


def _secret_in(header_names: Iterable[str]) -> str | None:
    return next(filter(None, map(_SECRET_BY_HEADER.get, header_names)), None)


def _has_remote_proxy(config: Config) -> bool:
    """Return whether even the traffic to a local address may leave this machine."""
    options = config.grpc_options
    if options.get("grpc.http_proxy") or options.get("grpc.enable_http_proxy"):
        return True
    return config.proxy is not None and not parse_proxy(config.proxy).is_local
