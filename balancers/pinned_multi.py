"""``pinned_multi``: connections to all endpoints, and all calls on one of them, the pin.

Models clientv3 on grpc 1.0 (etcd 3.1). The first endpoint that connects becomes the pin. Only the
loss of its connection moves the pin, to a random connected endpoint: a member that hangs, is cut
off from its peers or fails every call stays pinned. (etcd's client design notes,
"clientv3-grpc1.0", and the code of its releases. They differ in what an error does; see
``on_error``.)
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from random import Random
from typing import Any, Final

from .api import (
    Action,
    Connect,
    Connected,
    Consistency,
    Disconnect,
    Disconnected,
    Endpoint,
    EndpointsChanged,
    EndpointStatus,
    Event,
    Failure,
)

ON_ERROR: Final = ("stay", "switch")

_NOT_ENDPOINT_FAULTS: Final = frozenset({Failure.REFUSED, Failure.CANCELLED})
"""Failures that are not the endpoint's fault."""


class PinnedMulti:
    """Sends all calls to the pinned endpoint.

    ``on_error``: what a failed call does. ``"stay"``: nothing, as in the code of etcd 3.1.
    ``"switch"``: it pins another connected endpoint, if there is one, as in etcd's design notes
    ("when the client receives an error, it randomly picks another").
    """

    def __init__(self, random: Random, *, on_error: Any = "stay") -> None:
        if on_error not in ON_ERROR:
            raise ValueError(f"on_error is one of {', '.join(ON_ERROR)}, not {on_error!r}")
        self._random = random
        self._switches = on_error == "switch"
        self._endpoints: tuple[Endpoint, ...] = ()
        self._up: list[Endpoint] = []
        """The connected endpoints, in the order in which they connected."""
        self._pin: Endpoint | None = None
        """Invariant: one of the connected endpoints, or None if there are none."""

    def update(self, event: Event, now: float) -> Sequence[Action]:
        match event:
            case EndpointsChanged(endpoints):
                removed = [e for e in self._endpoints if e not in endpoints]
                self._endpoints = endpoints
                for endpoint in removed:
                    self._take_down(endpoint)
                return [*map(Connect, endpoints), *(Disconnect(e, graceful=True) for e in removed)]
            case Connected(endpoint):
                if endpoint in self._endpoints and endpoint not in self._up:
                    self._up.append(endpoint)
                    self._pin = self._pin or endpoint
            case Disconnected(endpoint):
                self._take_down(endpoint)
            case _:
                pass
        return ()

    def pick(
        self, need: Consistency, now: float, tried: Sequence[Endpoint] = ()
    ) -> Endpoint | None:
        return self._pin

    def done(
        self, endpoint: Endpoint, failure: Failure | None, seconds: float, now: float
    ) -> Sequence[Action]:
        if self._switches and failure is not None and failure not in _NOT_ENDPOINT_FAULTS:
            self._move_from(endpoint)
        return ()

    def standings(self, now: float) -> Mapping[Endpoint, EndpointStatus]:
        return {
            endpoint: EndpointStatus(
                connected=endpoint in self._up,
                eligible=endpoint == self._pin,
                pinned=endpoint == self._pin,
            )
            for endpoint in self._endpoints
        }

    def _take_down(self, endpoint: Endpoint) -> None:
        if endpoint in self._up:
            self._up.remove(endpoint)
        if endpoint == self._pin:
            self._pin = self._random.choice(self._up) if self._up else None

    def _move_from(self, endpoint: Endpoint) -> None:
        """Pin another endpoint, unless an earlier error has done so already."""
        others = [each for each in self._up if each != endpoint]
        if endpoint == self._pin and others:
            self._pin = self._random.choice(others)
