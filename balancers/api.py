"""The contract between a balancer and its driver, which owns the connections.

Rule 1: a balancer decides and never waits. The driver reports what happened (an :data:`Event`), and
the balancer returns what to do about it (:data:`Action`). It has no socket, thread or timer;
``now`` is an argument, in seconds of one monotonic clock, and random numbers come from the
``random.Random`` that it was built with. So the same object serves threads, asyncio and
simulations.

Rule 2: calls to a balancer do not overlap. The driver makes them under its own lock and never waits
while it holds that lock.

Rule 3: every pick is returned. For each endpoint from :meth:`Balancer.pick` the driver calls
:meth:`Balancer.done` once, when the call has ended or the stream is open, whatever the outcome.

Rule 4: actions are requests, executed in order; the result comes back as an event. ``Connect`` has
no effect on an endpoint that is connected or connecting.

What the driver does for one call::

    endpoint = balancer.pick(need, now)      # None: no endpoint can serve it now; wait for an event
    ... send the call to the endpoint ...
    actions = balancer.done(endpoint, failure, seconds, now)
    actions = balancer.update(FailedOver(endpoint, failure), now)  # if the error table says so

The built-in policies use different parts of it. ``pinned_multi`` and ``round_robin`` need Connected
and Disconnected only (``pinned_multi`` also ``done``, if it switches on errors). ``pinned_single``
adds FailedOver, Probe (before it pins an endpoint again) and WakeAt (entries of its unhealthy list
expire). ``health_aware`` uses everything: latencies and failures from ``done``, health from Probe,
and Drain to move streams off a member that left the rotation.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Protocol, TypeAlias

Endpoint: TypeAlias = str
"""A member's client address in its normal form, e.g. ``http://10.0.0.1:2379``."""


class Consistency(Enum):
    """What a call needs from the member that serves it."""

    QUORUM = auto()
    """Contact with the leader: writes, linearizable reads, watches, leases."""
    ANY_MEMBER = auto()
    """Any member will do, even a learner: serializable reads and Status."""


class Failure(Enum):
    """How a call failed, as far as a balancer has to know."""

    NOT_SENT = auto()
    """There was no connection."""
    BROKEN = auto()
    """The connection was lost during the call."""
    TIMED_OUT = auto()
    """No answer before the attempt's deadline, or the member answered "request timed out"."""
    UNAVAILABLE = auto()
    """The member answered that it cannot serve now: no leader, stopping, a learner."""
    REFUSED = auto()
    """The member answered with an error that says nothing about its health."""
    CANCELLED = auto()
    """The caller canceled the call, which says nothing about the member."""


@dataclass(frozen=True, slots=True)
class Health:
    """The result of a probe."""

    serving: bool
    """Whether grpc.health.v1 says SERVING, or the member has no such service. False if there was no
    answer."""
    has_leader: bool = True
    learner: bool = False
    corrupt: bool = False
    raft_term: int = 0
    applied_index: int = 0
    reason: str = ""
    """Why the member is not healthy, for people."""
    answered: bool = True
    """Whether there was any answer."""
    leads: bool | None = None
    """Whether the member is the leader; None if the probe did not ask."""


# Events: from the driver to the balancer


@dataclass(frozen=True, slots=True)
class EndpointsChanged:
    """The endpoints from now on. This is the first event, and the list is never empty.

    The balancer should disconnect removed endpoints. The driver does so in any case: calls there
    end normally, streams move to other endpoints, and Disconnected follows if the balancer had
    wanted the connection."""

    endpoints: tuple[Endpoint, ...]


@dataclass(frozen=True, slots=True)
class Connected:
    """The connection to the endpoint is ready for calls."""

    endpoint: Endpoint


@dataclass(frozen=True, slots=True)
class Disconnected:
    """The connection to the endpoint was lost, could not be made, or was closed on request."""

    endpoint: Endpoint
    reason: str = ""


@dataclass(frozen=True, slots=True)
class Probed:
    """The result of a :class:`Probe`."""

    endpoint: Endpoint
    health: Health


@dataclass(frozen=True, slots=True)
class FailedOver:
    """A call failed in such a way that the next one should go to another endpoint."""

    endpoint: Endpoint
    failure: Failure


@dataclass(frozen=True, slots=True)
class TimerFired:
    """The time of the last :class:`SetBalancerTimer` has come."""


Event: TypeAlias = EndpointsChanged | Connected | Disconnected | Probed | FailedOver | TimerFired


# Actions: from the balancer to the driver


@dataclass(frozen=True, slots=True)
class Connect:
    """Connect to the endpoint, and reconnect whenever the connection is lost."""

    endpoint: Endpoint


@dataclass(frozen=True, slots=True)
class Disconnect:
    """Close the connection to the endpoint, with everything on it, and do not reconnect."""

    endpoint: Endpoint
    graceful: bool = False
    """Let the calls and streams on the connection end first. It takes no new ones: Disconnected
    follows at once, and a later Connect makes a new connection at once."""


@dataclass(frozen=True, slots=True)
class Drain:
    """Move long-lived streams (watches, keep-alives) off the endpoint; leave its calls there."""

    endpoint: Endpoint


@dataclass(frozen=True, slots=True)
class Probe:
    """Check the member's health; the result is :class:`Probed`."""

    endpoint: Endpoint
    timeout_seconds: float
    fresh_connection: bool = False
    """Use a new connection instead of the endpoint's own."""
    linearizable: bool = False
    """Also send a linearizable read. A member that answers it is in contact with a quorum now; a
    status alone may come from a member that has not noticed yet that it is cut off."""
    brief: bool = False
    """Send only that read, which costs a third: thousands of clients may probe a member that has
    just come back. It shows everything but whether the member asks not to be used."""


@dataclass(frozen=True, slots=True)
class SetBalancerTimer:
    """Send :class:`TimerFired` at this time. A later WakeAt replaces an earlier one."""

    time: float


Action: TypeAlias = Connect | Disconnect | Drain | Probe | SetBalancerTimer


@dataclass(frozen=True, slots=True)
class EndpointStatus:
    """The status of one endpoint in the balancer; for people and metrics, not for decisions."""

    connected: bool
    eligible: bool
    """Whether the next call that needs a quorum may go there."""
    pinned: bool = False
    ejected_until: float | None = None
    latency_seconds: float | None = None
    reason: str = ""
    ejections: int = 0
    """How often the endpoint was ejected since it was added."""


class Balancer(Protocol):
    """Decides which endpoint gets the next call, and which connections to keep."""

    def update(self, event: Event, now: float) -> Sequence[Action]:
        """Record an event; return what to do about it, in order. Never raises."""
        ...

    def pick(
        self, need: Consistency, now: float, tried: Sequence[Endpoint] = ()
    ) -> Endpoint | None:
        """Return the endpoint for a call, or None if no endpoint can serve it now.

        ``tried`` are the endpoints on which this call has failed already, the latest last. A policy
        may avoid them, but must return one of them if there is no other.
        """
        ...

    def done(
        self, endpoint: Endpoint, failure: Failure | None, seconds: float, now: float
    ) -> Sequence[Action]:
        """Record how a picked call ended and how long it took. Runs on every call, so it is
        cheap."""
        ...

    def standings(self, now: float) -> Mapping[Endpoint, EndpointStatus]:
        """Return the status of every endpoint."""
        ...


# Former names, which applications and pickles still use
Need: TypeAlias = Consistency
Standing: TypeAlias = EndpointStatus
WakeAt: TypeAlias = SetBalancerTimer
Woken: TypeAlias = TimerFired
