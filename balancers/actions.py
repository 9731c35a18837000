"""The actions that a balancer asks its driver to execute."""

from dataclasses import dataclass
from typing import NamedTuple, TypeAlias

from .descriptions import (
    Endpoint,
)


@dataclass(frozen=True, slots=True)
class Connect:
    """Action: connect to an endpoint, and reconnect whenever the connection is lost.

    Args:
        endpoint: The endpoint to connect to.
    """

    endpoint: Endpoint


@dataclass(frozen=True, slots=True)
class Disconnect:
    """Action: close the connection to an endpoint and do not reconnect.

    Args:
        endpoint: The endpoint to disconnect from.
        graceful: Let the connection's calls and streams finish instead of aborting them. The
            connection accepts no new calls, ``Disconnected`` follows immediately, and a later
            ``Connect`` opens a new connection without waiting for the old one.
    """

    endpoint: Endpoint
    graceful: bool = False


@dataclass(frozen=True, slots=True)
class Drain:
    """Action: move long-lived streams (watches, keep-alives) off an endpoint. Unary calls stay.

    Args:
        endpoint: The endpoint to move the streams from.
    """

    endpoint: Endpoint


@dataclass(frozen=True, slots=True)
class Probe:
    """Action: check a member's health. The result arrives as :class:`Probed`.

    Args:
        endpoint: The endpoint to probe.
        timeout_seconds: Timeout for each request of the probe, in seconds.
        fresh_connection: Use a new connection instead of the endpoint's existing one.
        linearizable: Also send a linearizable read, which proves that the member can reach a
            quorum. A partitioned member keeps reporting a healthy status for a while.
        brief: Send only the linearizable read, at a third of the cost. This matters when thousands
            of clients probe a member that has just recovered. The read cannot detect a member that
            reports NOT_SERVING.
    """

    endpoint: Endpoint
    timeout_seconds: float
    fresh_connection: bool = False
    linearizable: bool = False
    brief: bool = False


@dataclass(frozen=True, slots=True)
class SetBalancerTimer:
    """Action: schedule a :class:`TimerFired` event, replacing any timer that was set before.

    Args:
        time: When the timer expires, in seconds on the same clock as ``now``.
    """

    time: float


@dataclass(frozen=True, slots=True)
class CheckMembers:
    """Action: from now on, let the driver fail over by itself, as it does for ``health_aware``.

    The driver checks and ejects members, moves their streams, and appends the endpoints to avoid to
    each pick's ``tried``. Return this action before any ``Connect``. Only the first one counts.

    Args:
        interval_seconds: The time between routine checks.
        heartbeat_seconds: The time between the heartbeats of a watch stream, or 0 for none.
        holds_writes: Let writes wait while no check has confirmed a leader.
    """

    interval_seconds: float
    heartbeat_seconds: float
    holds_writes: bool


class FindLeader(NamedTuple):
    """Action: ask a member for its leader with Status. The result arrives as :class:`LeaderFound`.

    Args:
        endpoint: The endpoint to ask.
        timeout_seconds: How long to wait for the response.
    """

    endpoint: Endpoint
    timeout_seconds: float


Action: TypeAlias = Connect | Disconnect | Drain | Probe | SetBalancerTimer | CheckMembers

RequestAwareAction: TypeAlias = Action | FindLeader
"""The actions of a :class:`RequestAwareBalancer`."""
