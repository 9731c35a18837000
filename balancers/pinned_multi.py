"""The ``pinned_multi`` policy: connect to all endpoints and send every call to the pinned one.

This policy models clientv3 on grpc 1.0 (etcd 3.1). The first endpoint that connects is pinned. Only
the loss of its connection moves the pin, to a random connected endpoint. A member that hangs, is
partitioned or fails every call stays pinned.

The sources are etcd's client design notes ("clientv3-grpc1.0") and the released code. They disagree
on the effect of an error, so ``on_error`` offers both behaviors.
"""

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
"""Failures that say nothing about the endpoint's health."""


class PinnedMulti:
    """Balancer that connects to all endpoints and sends every call to the pinned one.

    Args:
        random: Source of randomness for choosing the next pinned endpoint.
        on_error: The effect of a failed call. ``"stay"`` keeps the pin, as the code of etcd 3.1
            does. ``"switch"`` pins another connected endpoint if there is one, as etcd's design
            notes describe ("when the client receives an error, it randomly picks another").

    Raises:
        ValueError: ``on_error`` is neither ``"stay"`` nor ``"switch"``.
    """

    def __init__(self, random: Random, *, on_error: Any = "stay") -> None:
        if on_error not in ON_ERROR:
            choices = ", ".join(map(repr, ON_ERROR))
            raise ValueError(f"on_error must be one of {choices}; got {on_error!r}")
        self._random = random
        self._switches = on_error == "switch"
        self._endpoints: tuple[Endpoint, ...] = ()
        self._up: list[Endpoint] = []
        """The connected endpoints, in the order in which they connected."""
        self._pin: Endpoint | None = None
        """Invariant: one of the connected endpoints, or None if there are none."""

    def update(self, event: Event, now: float) -> Sequence[Action]:
        """Track endpoints and connections, and move the pin if its connection is lost.

        Args:
            event: The event to handle.
            now: Ignored.

        Returns:
            The connects and disconnects for a change of endpoints, and otherwise no actions.
        """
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
        """Choose the pinned endpoint.

        Args:
            need: Ignored.
            now: Ignored.
            tried: Ignored.

        Returns:
            The pinned endpoint, or None if no endpoint is connected.
        """
        return self._pin

    def done(
        self, endpoint: Endpoint, failure: Failure | None, seconds: float, now: float
    ) -> Sequence[Action]:
        """Move the pin after a failed call if ``on_error`` is ``"switch"``.

        Args:
            endpoint: The endpoint that :meth:`pick` returned.
            failure: The kind of failure, or None if the call succeeded. ``REFUSED`` and
                ``CANCELLED`` never move the pin.
            seconds: Ignored.
            now: Ignored.

        Returns:
            No actions.
        """
        if self._switches and failure is not None and failure not in _NOT_ENDPOINT_FAULTS:
            self._move_from(endpoint)
        return ()

    def standings(self, now: float) -> Mapping[Endpoint, EndpointStatus]:
        """Report the status of every endpoint.

        Args:
            now: Ignored.

        Returns:
            The status of each endpoint. Only the pinned endpoint is eligible.
        """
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
        """Pin another endpoint, unless an earlier error has already moved the pin."""
        others = [each for each in self._up if each != endpoint]
        if endpoint == self._pin and others:
            self._pin = self._random.choice(others)
