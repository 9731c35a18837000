"""The events that a driver reports to its balancer."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple, TypeAlias

from .descriptions import (
    Endpoint,
    Failure,
    Health,
    Identity,
)


@dataclass(frozen=True, slots=True)
class EndpointsChanged:
    """Event: the list of endpoints was set or replaced. This is always the first event.

    The balancer should disconnect removed endpoints, but the driver does so regardless. Their
    in-flight calls finish normally and their streams move to other endpoints. ``Disconnected``
    follows if the balancer had requested the connection.

    Args:
        endpoints: All current endpoints. Never empty.
        labels: The labels of each endpoint that has any, including its ``zone``.
        zone: The client's own zone, or None.
    """

    endpoints: tuple[Endpoint, ...]
    labels: Mapping[Endpoint, Mapping[str, str]] = field(
        default_factory=dict, hash=False, repr=False
    )
    zone: str | None = field(default=None, repr=False)


@dataclass(frozen=True, slots=True)
class Connected:
    """Event: a connection is ready for calls.

    Args:
        endpoint: The connected endpoint.
        identity: The result of the cluster ID check, or None if the driver made none.
    """

    endpoint: Endpoint
    identity: Identity | None = field(default=None, repr=False)


@dataclass(frozen=True, slots=True)
class Disconnected:
    """Event: a connection was lost, could not be established, or was closed on request.

    Args:
        endpoint: The disconnected endpoint.
        reason: Human-readable cause. Empty by default.
    """

    endpoint: Endpoint
    reason: str = ""


@dataclass(frozen=True, slots=True)
class Probed:
    """Event: a :class:`Probe` has finished.

    Args:
        endpoint: The probed endpoint.
        health: The probe's result.
    """

    endpoint: Endpoint
    health: Health


@dataclass(frozen=True, slots=True)
class FailedOver:
    """Event: a call failed with an error after which calls should go to another endpoint.

    Args:
        endpoint: The endpoint on which the call failed.
        failure: The kind of failure.
    """

    endpoint: Endpoint
    failure: Failure


@dataclass(frozen=True, slots=True)
class TimerFired:
    """Event: the timer set by the latest :class:`SetBalancerTimer` has expired."""


Event: TypeAlias = EndpointsChanged | Connected | Disconnected | Probed | FailedOver | TimerFired


class LeaderFound(NamedTuple):
    """Event: a :class:`FindLeader` has finished.

    Args:
        leader_id: The leader's member ID, or 0 if the member named none.
        raft_term: The term that it leads, or 0 if unknown.
        denied: Whether the server rejected the request, so that asking again is pointless.
    """

    leader_id: int = 0
    raft_term: int = 0
    denied: bool = False


class HandshakeCompleted(NamedTuple):
    """Event: an endpoint has accepted a connection, whose cluster ID check begins."""

    endpoint: Endpoint


class GoingAway(NamedTuple):
    """Event: a member with streams has sent GOAWAY. They stay on it until a :class:`Drain`."""

    endpoint: Endpoint


class LoadChanged(NamedTuple):
    """Event: the whole cluster has become slow, or prompt again.

    Args:
        is_slow: Whether it is slow. Preferring some members would then overload them.
    """

    is_slow: bool


RequestAwareEvent: TypeAlias = Event | LeaderFound | HandshakeCompleted | GoingAway | LoadChanged
"""The events of a :class:`RequestAwareBalancer`."""
