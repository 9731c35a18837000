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
- ``health_aware`` is request-aware and uses everything.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, IntEnum, auto
from typing import Literal, NamedTuple, Protocol, TypeAlias

from .pickling import accepts_older_pickles

Endpoint: TypeAlias = str
"""A member's normalized client URL, such as ``http://10.0.0.1:2379``."""


class Consistency(Enum):
    """The consistency that a call requires of the member that serves it."""

    QUORUM = auto()
    """The member must reach the leader: writes, linearizable reads, watches and leases."""
    ANY_MEMBER = auto()
    """Any member can serve the call, even a learner: serializable reads and Status."""


class Failure(Enum):
    """The kind of a call's failure, in as much detail as a balancer needs."""

    NOT_SENT = auto()
    """There was no connection."""
    BROKEN = auto()
    """The connection was lost during the call."""
    TIMED_OUT = auto()
    """The attempt's deadline passed, or the member responded with "request timed out"."""
    UNAVAILABLE = auto()
    """The member cannot serve the call now: it has no leader, is stopping or is a learner."""
    REFUSED = auto()
    """The member returned an error that is unrelated to its health."""
    CANCELLED = auto()
    """The caller canceled the call, which says nothing about the member's health."""


class RequestKind(IntEnum):
    """The kind of a request. The values count from 0, so they can index a list."""

    WRITE = 0
    """A request that goes through the Raft log, and therefore through the leader."""
    LINEARIZABLE_READ = 1
    """A read that needs a voting member, and usually the leader's confirmation."""
    SERIALIZABLE_READ = 2
    """A read that a member serves from its own data, including Status."""
    STREAM = 3
    """A watch, a lease keep-alive or a download."""


@dataclass(frozen=True, slots=True)
class PickInfo:
    """Description of the request that needs an endpoint, like grpc-go's ``PickInfo``."""

    kind: RequestKind
    """The kind of request."""
    is_small: bool = False
    """Whether the request is a routine write or a read of single keys, so that its latency
    describes the member rather than the request."""
    min_revision: int = 0
    """The revision that the member should have reached to serve a serializable read."""
    is_extra: bool = False
    """Whether the call can do without this attempt, which is a hedge or a search for newer data.
    Return None rather than an endpoint that was already tried."""
    is_bulky: bool = False
    """Whether the request is a write with a payload that a slow link would take long to carry."""
    consistency: Consistency = field(init=False)
    """The consistency that follows from ``kind``."""

    def __post_init__(self) -> None:
        is_local = self.kind is RequestKind.SERIALIZABLE_READ
        need = Consistency.ANY_MEMBER if is_local else Consistency.QUORUM
        object.__setattr__(self, "consistency", need)


class ResponseHeader(Protocol):
    """The header of an etcd response. A field is 0 if the server did not set it."""

    @property
    def cluster_id(self) -> int:
        """The ID of the cluster."""
        ...

    @property
    def member_id(self) -> int:
        """The ID of the member that responded."""
        ...

    @property
    def revision(self) -> int:
        """The revision of the member's store."""
        ...

    @property
    def raft_term(self) -> int:
        """The member's Raft term."""
        ...


class DoneInfo(NamedTuple):
    """The outcome of a picked request, like grpc-go's ``DoneInfo``."""

    request: PickInfo
    """The description that the endpoint was picked for."""
    failure: Failure | None
    """The kind of failure, or None if the request succeeded."""
    seconds: float
    """The duration of the attempt."""
    header: ResponseHeader | None = None
    """The response header, if there is one. It keeps the whole response alive, so do not store it.
    """
    lost_to_hedge: bool = False
    """Whether the attempt was canceled because another member responded to its hedge first."""


@dataclass(frozen=True, slots=True)
class Health:
    """The result of a probe."""

    serving: bool
    """Whether grpc.health.v1 reports SERVING or the member has no health service. False if the
    member did not respond."""
    has_leader: bool = True
    """Whether the member has a leader and passed the linearizable read, if one was sent."""
    learner: bool = False
    """Whether the member is a learner."""
    corrupt: bool = False
    """Whether the member has a CORRUPT alarm."""
    raft_term: int = 0
    """The member's Raft term, or 0 if unknown."""
    applied_index: int = 0
    """The member's applied Raft index, or 0 if unknown."""
    reason: str = ""
    """Human-readable reason why the member is unhealthy."""
    answered: bool = True
    """Whether the member responded at all."""
    leads: bool | None = None
    """Whether the member is the leader, or None if the probe did not check."""


class Identity(NamedTuple):
    """The server behind a new connection. An ID is 0 if the server did not report it."""

    cluster_id: int = 0
    """The ID of its cluster."""
    member_id: int = 0
    """The ID of the member."""
    is_learner: bool = False
    """Whether the member is a learner."""
    seconds: float = 0.0
    """How long the server took to respond."""


# Events: from the driver to the balancer


@accepts_older_pickles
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


@accepts_older_pickles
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


class CallWaiting(NamedTuple):
    """Event: a call got no endpoint. It asks again after :class:`WakeCalls` or any other event.

    Args:
        request: The waiting request.
    """

    request: PickInfo


class StreamsChanged(NamedTuple):
    """Event: a stream that :class:`Drain` can move has opened or ended.

    Args:
        endpoint: The stream's endpoint.
        streams: The number of such streams that the endpoint has now.
    """

    endpoint: Endpoint
    streams: int


class QuorumChecked(NamedTuple):
    """Event: a :class:`CheckQuorum` has finished.

    Args:
        endpoint: The checked endpoint.
        health: The result. ``has_leader`` is true if the member served the read.
    """

    endpoint: Endpoint
    health: Health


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


class CallOverdue(NamedTuple):
    """Event: a call that is safe to retry is still waiting for this endpoint. It may repeat."""

    endpoint: Endpoint


class GoingAway(NamedTuple):
    """Event: a connection with streams got a GOAWAY. They stay on it until a :class:`Drain`."""

    endpoint: Endpoint


class ProposalDropped(NamedTuple):
    """Event: a member rejected a write as a leader does during a transfer. A retry follows."""

    endpoint: Endpoint


class CandidateConnected(NamedTuple):
    """Event: an :class:`OpenCandidate` has reached a voting member of the client's cluster."""

    endpoint: Endpoint
    identity: Identity


RequestAwareEvent: TypeAlias = (
    Event
    | CallWaiting
    | StreamsChanged
    | QuorumChecked
    | LeaderFound
    | HandshakeCompleted
    | CallOverdue
    | GoingAway
    | ProposalDropped
    | CandidateConnected
)
"""The events of a :class:`RequestAwareBalancer`."""


# Actions: from the balancer to the driver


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


class CheckQuorum(NamedTuple):
    """Action: send one linearizable read. The result arrives as :class:`QuorumChecked`.

    The read needs no permission.

    Args:
        endpoint: The endpoint to check.
        timeout_seconds: How long to wait for the response.
        require_leader: Fail at once if the member has no leader, instead of waiting for one.
    """

    endpoint: Endpoint
    timeout_seconds: float
    require_leader: bool = False


class FindLeader(NamedTuple):
    """Action: ask a member for its leader with Status. The result arrives as :class:`LeaderFound`.

    Args:
        endpoint: The endpoint to ask.
        timeout_seconds: How long to wait for the response.
    """

    endpoint: Endpoint
    timeout_seconds: float


@dataclass(frozen=True, slots=True)
class WakeCalls:
    """Action: let the waiting calls ask for an endpoint again. Events do this anyway."""


class OpenCandidate(NamedTuple):
    """Action: open another connection to an endpoint, and switch to it if it reaches a quorum.

    A switch arrives as ``Disconnected`` and ``Connected``. Streams move, and calls finish.
    """

    endpoint: Endpoint
    timeout_seconds: float


class CloseCandidates(NamedTuple):
    """Action: close an endpoint's candidates, and keep its existing connection."""

    endpoint: Endpoint


Action: TypeAlias = Connect | Disconnect | Drain | Probe | SetBalancerTimer

RequestAwareAction: TypeAlias = (
    Action | CheckQuorum | FindLeader | WakeCalls | OpenCandidate | CloseCandidates
)
"""The actions of a :class:`RequestAwareBalancer`."""


@accepts_older_pickles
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
            tried: Endpoints that this call has already used, most recent last.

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


# Former names, which applications and pickles still use
Need: TypeAlias = Consistency
Standing: TypeAlias = EndpointStatus
WakeAt: TypeAlias = SetBalancerTimer
Woken: TypeAlias = TimerFired
