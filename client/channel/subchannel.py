"""One connection to one endpoint, its states, and the interface of the runtime that opens it."""

import weakref
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from enum import Enum, auto
from itertools import count
from math import inf
from typing import Any, Final, NamedTuple, Protocol

from ...balancers.api import Health, Identity
from ...http2.delivery import Delivery
from ...protos.errors import Code
from ...protos.rpc import Rpc
from ..endpoints import Endpoint
from ..liveness.connection import Liveness
from ..liveness.limits import CHECK_SECONDS
from ..runtime.addresses import Address
from ..runtime.dispatcher import Background
from ..runtime.flow import CLOSED_BEFORE_SEND, AttemptFailed
from .connection import Connection, EarlyCall, EarlyRequest
from .endpoint_view import ConnectivityState
from .reconnect_backoff import ReconnectBackoff
from .server_info import ServerInfo


class State(Enum):
    """The state of a subchannel. In the first six, it is its endpoint's *current* subchannel."""

    IDLE = auto()
    """The balancer has not asked for a connection."""
    DIALING = auto()
    IDENTIFYING = auto()
    """The cluster ID check is in flight."""
    EXCLUDED = auto()
    """The cluster ID is known, but is not the client's, or not yet."""
    READY = auto()
    FAILED = auto()
    """The attempt has failed or the connection is lost. A successor follows after the backoff."""
    SPARE = auto()
    """It can replace the current subchannel (spare.py)."""
    DRAINING = auto()
    """The balancer cannot pick it, and it closes after its last call or stream."""
    ABANDONED = auto()
    """It is draining, its streams must move, and its results no longer describe the endpoint."""
    CLOSED = auto()


_RETIRED: Final = (State.DRAINING, State.ABANDONED)
_IN_USE: Final = (State.IDENTIFYING, State.READY, State.SPARE)
TRANSITIONS: Final = {
    State.IDLE: (State.DIALING, *_RETIRED),
    State.DIALING: (State.IDENTIFYING, State.READY, State.FAILED, *_RETIRED),
    State.IDENTIFYING: (State.EXCLUDED, State.FAILED, *_RETIRED),
    State.EXCLUDED: (State.READY, State.FAILED, *_RETIRED),
    State.READY: (State.IDENTIFYING, State.EXCLUDED, State.FAILED, *_RETIRED),
    State.FAILED: (State.IDENTIFYING, State.READY, *_RETIRED),  # grpcio may reconnect by itself
    State.SPARE: (State.EXCLUDED, State.CLOSED, *_RETIRED),
    State.DRAINING: (State.ABANDONED, State.CLOSED),
    State.ABANDONED: (State.CLOSED,),
    State.CLOSED: (),
}


class Ejection(NamedTuple):
    """Why and since when the monitor avoids an endpoint."""

    reason: str
    at: float


@dataclass(slots=True)
class EndpointRecord:
    """The state of an endpoint that outlasts its connections."""

    backoff: ReconnectBackoff = field(default_factory=ReconnectBackoff)
    connectivity: ConnectivityState = ConnectivityState.CLOSED
    """The state that the balancer and the application see. A routine replacement keeps it READY."""
    reason: str = ""
    """Why the latest attempt failed, or the last connection was lost."""
    is_identified: bool = False
    """Whether ``identity`` still counts, because no connection has failed since."""
    identity: Identity = field(default_factory=Identity)
    """The identity that the endpoint reported last."""
    calls: int = 0
    failures: int = 0
    health: Health | None = None
    """The result of the last probe."""
    ejection: Ejection | None = None
    ejections: int = 0
    has_proxy: bool = False
    """Whether one connection has reached several members, so a proxy balances each request."""

    @property
    def has_served(self) -> bool:
        """Whether etcd has ever responded at this endpoint."""
        return self.calls > self.failures or bool(self.identity.member_id)

    def set_health(self, health: Health | None) -> None:
        self.health = health


class Subchannel:
    """One connection to one endpoint. It connects only once. Guarded by the channel's lock."""

    def __init__(
        self,
        endpoint: Endpoint,
        url: str = "",
        record: EndpointRecord | None = None,
        state: State = State.IDLE,
    ) -> None:
        self.endpoint = endpoint
        self.url = url or endpoint.url
        """The balancer's key: the endpoint's URL, or the URL of one of its addresses."""
        self.record = record or EndpointRecord()
        self.state = state
        self.info = ServerInfo()
        self.addresses: tuple[Address, ...] = ()
        """The addresses to dial. If there are none, the transport resolves the endpoint's host."""
        self.early_request: EarlyRequest | None = None
        self.handshake_seconds = 0.0
        """The time limit of the attempt once the server has accepted it, if that is longer."""
        self.is_accepted = False
        """Whether the transport has seen the server accept the connection."""
        self.liveness = Liveness()
        self.handle: Any = None
        """The transport's :class:`.Connection`, or None if there is none."""
        self.callables = Callables(self)
        self.member_id = 0
        """The member that responded last, or 0."""
        self.is_emulation = False
        """Whether the last read or write was served by another server, such as kine. No lock."""
        self.predecessor: Subchannel | None = None
        """The connection that this one replaces, until the pool has decided about its streams."""
        self.in_flight = 0
        """The number of picks that have not been reported as done."""
        self.idle_since = inf
        self.registrations: set[StreamRegistration] = set()

    def record_server(self, *, is_emulation: bool) -> None:
        """Record which kind of server has served a read or a write."""
        self.is_emulation = is_emulation

    def __repr__(self) -> str:
        return f"<Subchannel {self.url} {self.state.name}>"

    def enter(self, state: State) -> None:
        """Make a transition."""
        assert state is self.state or state in TRANSITIONS[self.state], (self, state)
        self.state = state

    def successor(self) -> Subchannel:
        """Return the next, idle subchannel for the same endpoint."""
        subchannel = Subchannel(self.endpoint, self.url, self.record)
        subchannel.info = self.info.after_reconnect()
        return subchannel

    def learn(self, **findings: Any) -> None:
        """Replace the description of the server."""
        self.info = self.info._replace(**findings)

    def observe_member(self, member_id: int) -> None:
        """Record the member ID of a response."""
        are_both_known = member_id != 0 and self.member_id != 0
        if are_both_known and member_id != self.member_id:
            self.record.has_proxy = True
        self.member_id = member_id or self.member_id

    def touch(self, now: float) -> None:
        """Record that the connection was just in use."""
        self.idle_since = now

    def accepted(self) -> None:
        """Record that the server has accepted the connection. This needs no lock."""
        self.is_accepted = True

    def may_close(self, waited_seconds: float) -> bool:
        """Decide whether an overdue ping ends the connection. A stall must not end them all."""
        is_kept = self.state in _IN_USE and not self.liveness.is_ejected
        return not is_kept or waited_seconds >= CHECK_SECONDS

    def attach(self, connection: Any) -> None:
        """Take the transport's connection."""
        self.handle = connection

    def detach(self) -> Any:
        """Return the transport's connection, if any, and fail all later requests."""
        connection, self.handle = self.handle, None
        self.callables.clear()
        return connection

    @property
    def is_connected(self) -> bool:
        """Whether the balancer sees the endpoint as connected."""
        return self.record.connectivity is ConnectivityState.READY

    @property
    def identity(self) -> Identity | None:
        """The result of the cluster ID check, while the connection is current and open."""
        return self.info.identity if self.state in (State.READY, State.EXCLUDED) else None

    @property
    def is_busy(self) -> bool:
        """Whether the subchannel has calls or streams in flight."""
        return bool(self.in_flight or self.registrations)

    @property
    def has_proxy(self) -> bool:
        return self.record.has_proxy

    @property
    def has_movable_streams(self) -> bool:
        return any(each.can_move for each in self.registrations)

    @property
    def connection(self) -> Connection:
        """The transport's connection. Raises AttemptFailed if there is none."""
        handle: Connection | None = self.handle
        if handle is None:
            text = self.record.reason or CLOSED_BEFORE_SEND
            raise AttemptFailed(Code.UNAVAILABLE, text, Delivery.NOT_SENT)
        return handle


class Callables(dict[Rpc[Any, Any], Callable[..., Any]]):
    """The callables of unary RPCs, created on first use.

    A lookup raises AttemptFailed if the connection has just been closed.
    """

    def __init__(self, subchannel: Subchannel) -> None:
        super().__init__()
        self._subchannel = subchannel

    def __missing__(self, rpc: Rpc[Any, Any]) -> Callable[..., Any]:
        self[rpc] = made = self._subchannel.connection.unary(rpc)
        return made


@dataclass(frozen=True, slots=True, eq=False)
class StreamRegistration:
    """A stream, check or targeted call that keeps a subchannel open."""

    subchannel: Subchannel
    on_drain: Callable[[], None] | None
    """Asks a stream to move, or to end if the client is closed. It is called from any thread, with
    no lock held. A check has none."""
    can_move: bool
    """Whether the stream reopens elsewhere after a drain, like a watch or keep-alive stream."""
    _end: Callable[[StreamRegistration], None]
    number: int = field(default_factory=count().__next__)

    def leave(self) -> None:
        """End the registration. Call this once."""
        self._end(self)


def streams_on(subchannels: Iterable[Subchannel]) -> list[Callable[[], None]]:
    """Return ``on_drain`` of each stream on these subchannels, oldest first."""
    found = [registration for each in subchannels for registration in each.registrations]
    return [each.on_drain for each in sorted(found, key=lambda each: each.number) if each.on_drain]


class SubchannelChanged(Protocol):
    """Callback for a subchannel's state changes; see :meth:`.Pool.subchannel_changed`."""

    def __call__(
        self,
        subchannel: Subchannel,
        state: ConnectivityState,
        reason: str,
        *,
        is_draining: bool = False,
        early_call: EarlyCall | None = None,
    ) -> None: ...


class Runtime(Background, Protocol):
    """Performs the channel's I/O, timers and background work. No method blocks for long."""

    def begin(self) -> None:
        """Start connecting, unless already started. Raises ClientClosed."""
        ...

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[SubchannelChanged]) -> None:
        """Connect a subchannel once, and report its state changes to ``changed``.

        The states are READY when the connection is established, FAILING (with a reason) when the
        attempt failed, and CLOSED when the connection was lost. ``is_draining`` marks a draining
        connection, which finishes its calls but accepts no new ones. The transport does not need to
        reconnect, because the channel opens a new subchannel.

        ``changed`` is a weak reference so that connections do not keep a client alive that was
        dropped without being closed.
        """
        ...

    def close(self, subchannel: Subchannel) -> None:
        """Close the subchannel's connection, which ends its calls and streams."""
        ...
