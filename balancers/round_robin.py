"""The ``round_robin`` policy: send each call to the next connected endpoint.

This policy models clientv3 on grpc 1.23 and later. Only connectivity matters: latency, health,
leadership and failed calls have no effect. The sources are etcd's client design notes
("clientv3-grpc1.23") and grpc-go's balancer/roundrobin.
"""

from collections.abc import Mapping, Sequence
from random import Random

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


class RoundRobin:
    """Balancer that connects to every endpoint and rotates over those that are ready.

    Args:
        random: Source of randomness for the starting position of the rotation.
    """

    def __init__(self, random: Random) -> None:
        self._random = random
        self._endpoints: tuple[Endpoint, ...] = ()
        self._ready: list[Endpoint] = []
        """Invariant: a subset of the endpoints, in their order."""
        self._next = 0

    def update(self, event: Event, now: float) -> Sequence[Action]:
        """Track endpoints and connections.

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
                self._rotate_over(set(self._ready))
                return [*map(Connect, endpoints), *(Disconnect(e, graceful=True) for e in removed)]
            case Connected(endpoint):
                self._rotate_over({*self._ready, endpoint})
            case Disconnected(endpoint):
                self._rotate_over({*self._ready} - {endpoint})
            case _:
                pass
        return ()

    def pick(
        self, need: Consistency, now: float, tried: Sequence[Endpoint] = ()
    ) -> Endpoint | None:
        """Choose the next connected endpoint.

        Args:
            need: Ignored.
            now: Ignored.
            tried: Ignored.

        Returns:
            The endpoint, or None if none is connected.
        """
        if not self._ready:
            return None
        self._next += 1
        return self._ready[self._next % len(self._ready)]

    def done(
        self, endpoint: Endpoint, failure: Failure | None, seconds: float, now: float
    ) -> Sequence[Action]:
        """Ignore the outcome of a call.

        Args:
            endpoint: Ignored.
            failure: Ignored.
            seconds: Ignored.
            now: Ignored.

        Returns:
            No actions.
        """
        return ()

    def standings(self, now: float) -> Mapping[Endpoint, EndpointStatus]:
        """Report the status of every endpoint.

        Args:
            now: Ignored.

        Returns:
            The status of each endpoint. Every connected endpoint is eligible.
        """
        return {
            endpoint: EndpointStatus(
                connected=endpoint in self._ready, eligible=endpoint in self._ready
            )
            for endpoint in self._endpoints
        }

    def _rotate_over(self, ready: set[Endpoint]) -> None:
        """Restart the rotation at a random position, as grpc-go does, to desynchronize clients."""
        rotation = [endpoint for endpoint in self._endpoints if endpoint in ready]
        if rotation != self._ready:
            self._ready = rotation
            self._next = self._random.randrange(len(rotation)) if rotation else 0
