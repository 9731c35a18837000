"""The endpoints of a client, and how to connect to each."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from dataclasses import replace
from typing import Generic, TypeVar

from ..config import Config
from ..endpoints import Endpoint, EndpointLike, parse_endpoints
from ..errors import ConfigError
from ..runtime import events
from .channel import Channel
from .plain_password import warn_of_password

Setup = TypeVar("Setup")


class EndpointSet(Generic[Setup]):
    """The endpoints of one client, which may change while it is in use.

    New endpoints are checked, certificates included, before anything changes.
    """

    def __init__(self, config: Config, prepare: Callable[[Config, Endpoint], Setup]) -> None:
        """``prepare`` makes what the transport needs to connect to an endpoint."""
        self._config = config
        self._prepare = prepare
        self._lock = threading.Lock()
        """Held while endpoints change, so that changes happen one after the other."""
        self._channel: Channel | None = None
        """None before the client is first used."""
        self.endpoints = config.endpoints
        self._setups = {each: prepare(config, each) for each in config.endpoints}
        self._warned = False
        self._check_password(self.endpoints)

    def begin(self, channel: Channel) -> bool:
        """Start connecting; return False if that was done before. Raises ClientClosed."""
        with self._lock:
            if self._channel is not None:
                return False
            if self.endpoints:
                channel.set_endpoints(self.endpoints)
            else:
                channel.missing = "no endpoints were found yet"
            self._channel = channel
            return True

    def read(self, given: EndpointLike | Iterable[EndpointLike]) -> tuple[Endpoint, ...]:
        """Parse endpoints as users write them. Raises ConfigError; may warn of the password."""
        endpoints = parse_endpoints(given, has_tls=self._config.has_tls)
        self._check_password(endpoints)
        return endpoints

    def change(self, given: EndpointLike | Iterable[EndpointLike], why: str) -> None:
        """Replace the endpoints. Raises ConfigError, ClientClosed."""
        endpoints = self.read(given)
        with self._lock:
            if set(endpoints) == set(self.endpoints):
                return
            setups = {each: self._prepare(self._config, each) for each in endpoints}
            self._setups = {**self._setups, **setups}
            if self._channel is not None:
                self._channel.set_endpoints(endpoints)
            before, self.endpoints = self.endpoints, endpoints
            self._setups = setups
        events.endpoints_changed(_urls(before), _urls(endpoints), why)

    def setup(self, endpoint: Endpoint) -> Setup:
        """Return how to connect to an endpoint, with its certificates as they are now.

        While certificate files are being replaced, they may not match each other. Then the last
        good ones are used, and the next attempt to connect reads the files again. Raises
        ConfigError when there are no earlier ones.
        """
        self._check_password([endpoint])  # discovery asks members before they are endpoints
        last = self._setups.get(endpoint)
        try:
            setup = self._prepare(self._config, endpoint)
        except (ConfigError, OSError) as error:  # or there are no file descriptors left
            if last is None:
                raise
            events.certificates_kept(endpoint.url, str(error))
            return last
        if last is not None:
            self._setups[endpoint] = setup
        return setup

    def _check_password(self, endpoints: Iterable[Endpoint]) -> None:
        """Warn, once, when the password or the token would be sent unencrypted."""
        secret = "password" if self._config.password is not None else "token"
        if self._warned or getattr(self._config, secret) is None:
            return
        if exposed := [each.url for each in endpoints if each.in_the_open]:
            warn_of_password(exposed, secret)
            self._warned = True

    def current_config(self) -> Config:
        """Return the client's settings with the endpoints that it has now."""
        if self._config.discovery_srv is not None:
            return self._config
        return replace(self._config, endpoints=self.endpoints)

    def __str__(self) -> str:
        return ", ".join(_urls(self.endpoints)) or "endpoints yet to be found"


def _urls(endpoints: Iterable[Endpoint]) -> list[str]:
    return [endpoint.url for endpoint in endpoints]
