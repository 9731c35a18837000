"""The interface between a balancer and its driver, which owns the connections.

Rule 1: a balancer never blocks. The driver reports an :data:`Event`, and the balancer returns the
actions (:data:`Action`) to take. A balancer has no sockets, threads or timers. It receives the time
as ``now``, in seconds on a monotonic clock, and draws random numbers from the ``random.Random``
that it was built with. The same object therefore works with threads, asyncio and simulations.

Rule 2: calls to a balancer never overlap. The driver makes them under its own lock and never blocks
while it holds that lock.

Rule 3: every pick is completed. For each endpoint returned by :meth:`Balancer.pick`, the driver
calls :meth:`Balancer.done` exactly once, whatever the outcome, when the call has ended or the
stream is open.

Rule 4: the driver executes actions in order and reports their results as events. ``Connect`` has no
effect on an endpoint that is connected or connecting.

For each call, the driver runs::

    endpoint = balancer.pick(need, now)  # None: no endpoint is available, so wait for an event
    ... send the request to the endpoint ...
    actions = balancer.done(endpoint, failure, seconds, now)
    actions = balancer.update(FailedOver(endpoint, failure), now)  # if the error table says so

A :class:`RequestAwareBalancer` gets ``update_for``, ``pick_for`` and ``done_for`` instead. They
describe the request and its response, and have additional events and actions.

The built-in policies use different parts of the interface:

- ``pinned_multi`` and ``round_robin`` need only ``Connected`` and ``Disconnected``.
  ``pinned_multi`` also uses ``done`` if it switches on errors.
- ``pinned_single`` adds ``FailedOver``, ``Probe`` (before it pins an endpoint again) and
  ``SetBalancerTimer`` (to expire entries of its unhealthy list).
- ``health_aware`` is request-aware, and leaves failover to the driver with ``CheckMembers``.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple, Protocol, TypeAlias

from .actions import (
    Action,
    CheckMembers,
    Connect,
    Disconnect,
    Drain,
    FindLeader,
    Probe,
    RequestAwareAction,
    SetBalancerTimer,
)
from .descriptions import (
    Consistency,
    DoneInfo,
    Endpoint,
    Failure,
    Health,
    Identity,
    PickInfo,
    RequestKind,
    ResponseHeader,
)
from .events import (
    Connected,
    Disconnected,
    EndpointsChanged,
    Event,
    FailedOver,
    GoingAway,
    HandshakeCompleted,
    LeaderFound,
    LoadChanged,
    Probed,
    RequestAwareEvent,
    TimerFired,
)

__all__ = [
    "Action",
    "Balancer",
    "CheckMembers",
    "Connect",
    "Connected",
    "Consistency",
    "Disconnect",
    "Disconnected",
    "DoneInfo",
    "Drain",
    "Endpoint",
    "EndpointStatus",
    "EndpointsChanged",
    "Event",
    "FailedOver",
    "Failure",
    "FindLeader",
    "GoingAway",
    "HandshakeCompleted",
    "Health",
    "Identity",
    "LeaderFound",
    "LoadChanged",
    "MonotonicReads",
    "PickInfo",
    "Probe",
    "Probed",
    "RequestAwareAction",
    "RequestAwareBalancer",
    "RequestAwareEvent",
    "RequestKind",
    "ResponseHeader",
    "Safeguards",
    "SetBalancerTimer",
    "TimerFired",
]


@dataclass(frozen=True, slots=True)
class EndpointStatus:
    """Snapshot of a balancer's view of one endpoint, for display and metrics only."""

    connected: bool
    """Whether the endpoint is connected."""
    eligible: bool
    """Whether the next call that requires a quorum may be sent to the endpoint."""
    pinned: bool = False
    """Whether a pinned policy sends all calls to the endpoint."""
    ejected_until: float | None = None
    """Earliest end of the ejection, in seconds on the balancer's clock, or None if not ejected."""
    latency_seconds: float | None = None
    """Moving average of the endpoint's latency, or None if it is not measured."""
    reason: str = ""
    """Why the endpoint is ejected. Empty if it is not."""
    ejections: int = 0
    """Number of ejections since the endpoint was added."""
    leader: bool = False
    """Whether the balancer knows that the endpoint is the leader."""
    ejected_at: float | None = None
    """Start of the ejection, in seconds on the balancer's clock, or None if not ejected."""
    probe_at: float | None = None
    """When an ejected endpoint's next probe is due, in seconds on the balancer's clock, or None if
    no probe is scheduled. The time is in the past while a probe is in flight."""


class Balancer(Protocol):
    """Interface of a load balancer, which picks endpoints for calls and manages connections."""

    def update(self, event: Event, now: float) -> Sequence[Action]:
        """Handle an event from the driver. This method must not raise.

        Args:
            event: The event to handle.
            now: Monotonic time in seconds.

        Returns:
            The actions for the driver to execute, in order.
        """
        ...

    def pick(
        self, need: Consistency, now: float, tried: Sequence[Endpoint] = ()
    ) -> Endpoint | None:
        """Choose the endpoint for a call.

        Args:
            need: The consistency that the call requires.
            now: Monotonic time in seconds.
            tried: Endpoints on which this call has already failed, most recent last. A policy may
                avoid them, but must return one of them if there is no other.

        Returns:
            The endpoint, or None if no endpoint can serve the call now.
        """
        ...

    def done(
        self, endpoint: Endpoint, failure: Failure | None, seconds: float, now: float
    ) -> Sequence[Action]:
        """Record the outcome of a picked call. This method runs for every call, so keep it cheap.

        Args:
            endpoint: The endpoint that :meth:`pick` returned.
            failure: The kind of failure, or None if the call succeeded.
            seconds: The duration of the attempt, in seconds.
            now: Monotonic time in seconds.

        Returns:
            The actions for the driver to execute, in order.
        """
        ...

    def standings(self, now: float) -> Mapping[Endpoint, EndpointStatus]:
        """Report the status of every endpoint.

        Args:
            now: Monotonic time in seconds.

        Returns:
            The status of each endpoint.
        """
        ...


MonotonicReads: TypeAlias = Literal["off", "best_effort", "strict"]


class Safeguards(NamedTuple):
    """The protections that a balancer asks its driver for."""

    verify_cluster: bool = False
    """Report a connection only after checking that it leads to the client's cluster."""
    hedge_ratio: float = 0.0
    """The extra load that hedged reads may cause, as a fraction of the successful requests."""
    monotonic_reads: MonotonicReads = "off"
    """What to do about a serializable read that is older than a revision already seen."""


class RequestAwareBalancer(Balancer, Protocol):
    """Interface of a balancer that routes by request. The driver detects it by ``pick_for``."""

    @property
    def safeguards(self) -> Safeguards:
        """The protections that the driver should apply. The driver reads them once."""
        ...

    def update_for(self, event: RequestAwareEvent, now: float) -> Sequence[RequestAwareAction]:
        """Handle an event without raising. The driver calls this instead of ``update``.

        Args:
            event: The event to handle. Ignore unknown types, because later releases may add some.
            now: Monotonic time in seconds.

        Returns:
            The actions for the driver to execute, in order.
        """
        ...

    def pick_for(
        self, request: PickInfo, now: float, tried: Sequence[Endpoint] = ()
    ) -> Endpoint | None:
        """Choose the endpoint for a request. The driver calls this instead of ``pick``.

        Args:
            request: The description of the request.
            now: Monotonic time in seconds.
            tried: Endpoints that this call has used or that the driver suspects, worst last.

        Returns:
            The endpoint, or None to make the call wait.
        """
        ...

    def done_for(
        self, endpoint: Endpoint, outcome: DoneInfo, now: float
    ) -> Sequence[RequestAwareAction]:
        """Record the outcome of a picked request. The driver calls this instead of ``done``.

        Args:
            endpoint: The endpoint that :meth:`pick_for` returned.
            outcome: The outcome, with the response header.
            now: Monotonic time in seconds.

        Returns:
            The actions for the driver to execute, in order.
        """
        ...
