"""A client's endpoints and their connection settings."""

from collections.abc import Callable, Iterable
from dataclasses import replace

from ...base import environment
from ..config import Config
from ..endpoints import (
    Endpoint,
    EndpointLike,
    isolated_endpoints,
    parse_endpoints,
    resolve_endpoint,
)
from ..errors import ConfigError
from ..runtime import events
from .channel import Channel
from .plaintext import PlaintextGuard


class DecryptionNeeded(Exception):
    """A key that has to be decrypted, on a thread that must not block.

    Attributes:
        decrypt: Does the slow work on the calling thread. The cache keeps its result.
    """

    def __init__(self, decrypt: Callable[[], object]) -> None:
        super().__init__("the client key has not been decrypted yet")
        self.decrypt = decrypt


class EndpointSet[Setup]:
    """The endpoints of one client, which can change at run time.

    New endpoints and their certificates are validated before any change takes effect. Only an
    encrypted key that must not be decrypted on the calling thread is left to :meth:`setup`.

    Args:
        config: The client's configuration.
        prepare: Builds the transport's connection settings for an endpoint.
    """

    def __init__(self, config: Config, prepare: Callable[[Config, Endpoint], Setup]) -> None:
        self.config = config
        self._prepare = prepare
        self._lock = environment.new_lock()
        """Serializes endpoint changes."""
        self._channel: Channel | None = None
        """None until the client is first used."""
        self.endpoints = config.endpoints
        self.configured = config.endpoints
        """The endpoints that the application chose last, which discovery may have replaced."""
        self._setups = {each: self._first_setup(each) for each in config.endpoints}
        self.plaintext_guard = PlaintextGuard(config)
        self.plaintext_guard.check(config.endpoints)

    def _first_setup(self, endpoint: Endpoint) -> Setup | None:
        try:
            return self._prepare(self.config, endpoint)
        except DecryptionNeeded:
            return None

    def begin(self, channel: Channel) -> bool:
        """Start connecting, or return False if already started. Raises ClientClosed."""
        if self._channel is not None:  # deferred work may get here while change() holds the lock
            return False
        with self._lock:
            if self._channel is not None:
                return False
            if self.endpoints:
                channel.set_endpoints(self.endpoints)
            else:
                channel.set_missing("no endpoints have been discovered yet")
            self._channel = channel
            return True

    def read(self, given: EndpointLike | Iterable[EndpointLike]) -> tuple[Endpoint, ...]:
        """Parse user-supplied endpoints. Raises ConfigError."""
        endpoints = isolated_endpoints(parse_endpoints(given, has_tls=self.config.has_tls))
        return tuple(map(resolve_endpoint, endpoints))

    def change(
        self,
        given: EndpointLike | Iterable[EndpointLike],
        why: str,
        *,
        if_configured: tuple[Endpoint, ...] | None = None,
    ) -> None:
        """Replace the endpoints. Raises ConfigError or ClientClosed.

        With ``if_configured``, nothing changes if the application has chosen others meanwhile.
        """
        endpoints = self.read(given)
        with self._lock:
            if if_configured is not None and if_configured is not self.configured:
                return
            is_same = set(endpoints) == set(self.endpoints)
            setups = {each: self._first_setup(each) for each in endpoints if not is_same}
            with self.plaintext_guard.switching_to(endpoints):
                self.configured = endpoints if why == "set" else self.configured
                if is_same:
                    self.endpoints = endpoints  # they may differ in their consent to plaintext
                    return
                self._setups = {**self._setups, **setups}
                if self._channel is not None:
                    self._channel.set_endpoints(endpoints, is_deliberate=why == "set")
            before, self.endpoints = self.endpoints, endpoints
            self._setups = setups
        events.endpoints_changed(_urls(before), _urls(endpoints), why)

    def setup(self, endpoint: Endpoint) -> Setup:
        """Return an endpoint's connection settings, with freshly loaded certificates.

        During certificate rotation the files may briefly not match each other. The last valid
        settings are then reused, and the next connection attempt reloads the files. Raises
        ConfigError if there are no earlier settings, and DecryptionNeeded.
        """
        last = self._setups.get(endpoint)
        try:
            setup = self._prepare(self.config, endpoint)
        except (ConfigError, OSError) as error:  # OSError: out of file descriptors
            if last is None:
                raise
            events.certificates_kept(endpoint.url, str(error))
            return last
        if endpoint in self._setups:
            self._setups[endpoint] = setup
        return setup

    @property
    def last_setups(self) -> dict[Endpoint, Setup | None]:
        """The settings of each endpoint, with the certificates that were loaded last.

        They are None until an encrypted key has been decrypted.
        """
        return dict(self._setups)

    def current_config(self) -> Config:
        """Return the client's configuration with its current endpoints."""
        if self.config.discovery_srv is not None:
            return self.config
        return replace(self.config, endpoints=self.endpoints)

    def destination(self) -> str:
        """Return the first endpoint's URL, or the SRV domain until endpoints are discovered."""
        endpoints = self.endpoints
        return endpoints[0].url if endpoints else self.config.discovery_srv or ""

    def __str__(self) -> str:
        return ", ".join(_urls(self.endpoints)) or "endpoints yet to be found"


def _urls(endpoints: Iterable[Endpoint]) -> list[str]:
    return [endpoint.url for endpoint in endpoints]
