"""A connection to one endpoint, with its calls and streams."""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import replace
from itertools import count
from typing import Any, Final

from ...balancers.api import EndpointStatus, Health, Identity
from ...http2.delivery import Delivery
from ...protos.errors import Code
from ...protos.rpc import Rpc
from ..endpoints import Endpoint
from ..runtime.addresses import Address
from ..runtime.flow import CLOSED_BEFORE_SEND, AttemptFailed
from .connection import Connection, EarlyCall, EarlyRequest
from .endpoint_view import ConnectivityState, EndpointView
from .reconnect_backoff import ReconnectBackoff
from .server_info import ServerInfo

MAX_IDLE_SECONDS: Final = 50.0
"""The idle time after which the next call replaces a connection.

NAT gateways, load balancers and firewalls forget idle connections and may then drop their packets
silently. etcd allows no pings on a connection without streams, so only a call can detect this. That
call would use up its whole timeout and, if it is a write, have an unknown outcome. Such idle limits
are commonly a minute or more, while a new connection costs milliseconds."""


CONNECTION_LOST: Final = "the connection was lost"


class Subchannel:
    """One connection to one endpoint.

    A subchannel connects only once. If that fails or the connection is lost, its :meth:`successor`
    replaces it.
    """

    __slots__ = (
        "__weakref__",
        "addresses",
        "attempts",
        "callables",
        "early_call",
        "early_request",
        "endpoint",
        "gone",
        "handle",
        "identity",
        "idle_since",
        "in_flight",
        "info",
        "is_identifying",
        "reason",
        "registrations",
        "retired",
        "state",
        "tally",
        "unopened",
        "url",
        "wanted",
        "was_identified",
        "watcher",
    )

    def __init__(
        self, endpoint: Endpoint, attempts: ReconnectBackoff | None = None, url: str = ""
    ) -> None:
        self.endpoint = endpoint
        self.url = url or endpoint.url
        """The balancer's key: the endpoint's URL, or the URL of one of its addresses."""
        self.addresses: tuple[Address, ...] = ()
        """The addresses to dial. If there are none, the transport resolves the endpoint's host."""
        self.early_request: EarlyRequest | None = None
        self.early_call: EarlyCall | None = None
        """Set before the transport reports READY, if it has sent the early request."""
        self.handle: Any = None
        """The transport's :class:`.Connection`, or None if there is none."""
        self.unopened = ""
        """Why the transport could not start connecting, or empty."""
        self.watcher: Any = None
        """The runtime's task or object that watches the connection's state."""
        self.callables = Callables(self)
        """The cached callable of each unary RPC."""
        self.state = ConnectivityState.CLOSED
        """The endpoint's state. After a failure it stays FAILING until a connection succeeds."""
        self.reason = ""
        """Why the latest attempt failed, or the last connection was lost."""
        self.idle_since = math.inf
        """When the last call or stream ended. ``-math.inf`` marks a subchannel that counts as
        ready but cannot serve yet: it replaces an idle one, or awaits its cluster ID check."""
        self.is_identifying = False
        """Whether the transport is connected and the cluster ID check is in flight."""
        self.identity: Identity | None = None
        """The result of that check, for as long as the connection lasts."""
        self.was_identified = False
        """Whether the check has ever succeeded. The transport must not reconnect after that."""
        self.info = ServerInfo()
        self.tally = Tally()
        self.attempts = attempts or ReconnectBackoff()
        self.in_flight = 0
        """The number of picks that have not been reported as done."""
        self.registrations: set[StreamRegistration] = set()
        """The open streams, and the calls that target this specific endpoint."""
        self.wanted = False
        """Whether the balancer wants the endpoint connected."""
        self.retired = False
        """Whether the subchannel is draining: it gets no new calls and closes after the last."""
        self.gone = False
        """Whether the endpoint was removed or changed, so that streams must move too."""

    def successor(self) -> Subchannel:
        """Return the next, unconnected subchannel for the same endpoint."""
        subchannel = Subchannel(self.endpoint, self.attempts, self.url)
        subchannel.tally, subchannel.info = self.tally, self.info.after_reconnect()
        return subchannel

    def learn(self, **findings: Any) -> None:
        """Replace the description of the server."""
        self.info = replace(self.info, **findings)

    def enter(self, state: ConnectivityState, reason: str, now: float, idle_now: float) -> bool:
        """Record a state change, and return whether the visible state or reason has changed.

        ``idle_now`` is the current time on the clock that measures idleness.
        """
        before = self.state, self.reason
        if state is ConnectivityState.READY:
            self.attempts.succeed(now)
            self.idle_since = idle_now
        elif self.attempts.due is None:
            self.attempts.fail(now)
        if state is not ConnectivityState.CLOSED:
            self.state, self.reason = state, reason
        elif self.state is not ConnectivityState.FAILING:  # the channel will reconnect
            self.state, self.reason = ConnectivityState.CONNECTING, reason or CONNECTION_LOST
        return before != (self.state, self.reason)

    def view(self, standing: EndpointStatus, leaving: int, transport: str) -> EndpointView:
        """Return a snapshot. ``leaving`` counts the endpoint's streams on draining connections."""
        return EndpointView(
            url=self.url,
            state=self.state,
            reason=self.reason,
            calls=self.tally.calls,
            failures=self.tally.failures,
            streams=sum(each.is_stream for each in self.registrations) + leaving,
            standing=standing,
            health=self.tally.health,
            transport=transport,
            zone=self.endpoint.zone,
        )

    @property
    def has_begun(self) -> bool:
        """Whether the transport has started connecting, or failed to start."""
        return self.handle is not None or bool(self.unopened)

    @property
    def is_excluded(self) -> bool:
        """Whether the connection is open, but has not been admitted because of its cluster ID."""
        return self.identity is not None and self.state is not ConnectivityState.READY

    @property
    def busy(self) -> bool:
        """Whether the subchannel has calls or streams in flight."""
        return bool(self.in_flight or self.registrations)

    def is_fresh(self, now: float) -> bool:
        """Return whether the connection is in use or was used recently enough to be trusted."""
        if now - self.idle_since < MAX_IDLE_SECONDS:
            return True
        return self.busy and self.idle_since != -math.inf

    @property
    def connection(self) -> Connection:
        """The transport's connection. Raises AttemptFailed if it was just closed."""
        handle: Connection | None = self.handle
        if handle is None:
            raise AttemptFailed(
                Code.UNAVAILABLE, self.unopened or CLOSED_BEFORE_SEND, Delivery.NOT_SENT
            )
        return handle

    def callable(self, rpc: Rpc[Any, Any]) -> Callable[..., Any]:
        """Return the callable for a unary RPC. Raises AttemptFailed if the connection is closed."""
        return self.callables[rpc]


class Tally:
    """An endpoint's counters and health, which persist across reconnects."""

    __slots__ = (
        "calls",
        "cluster_id",
        "failures",
        "health",
        "is_down",
        "is_reachable",
        "member_id",
    )

    def __init__(self) -> None:
        self.calls = 0
        self.failures = 0
        self.health: Health | None = None
        """The result of the last probe."""
        self.cluster_id = 0
        """The cluster ID that the endpoint reported last, or 0."""
        self.is_reachable = False
        """Whether that report still counts, because no connection has failed since."""
        self.member_id = 0
        """The member ID in that report, or 0."""
        self.is_down = False
        """Whether the last failed attempt was refused, so that no silent member hides there."""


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


class StreamRegistration:
    """A stream's registration for drain notifications; see :meth:`.Channel.register_stream`."""

    __slots__ = ("_end", "can_move", "is_stream", "number", "on_drain", "subchannel")
    _numbers = count()

    def __init__(
        self,
        subchannel: Subchannel,
        on_drain: Callable[[], None],
        end: Callable[[StreamRegistration], None],
        can_move: bool = False,
        *,
        is_stream: bool = True,
    ) -> None:
        self.subchannel = subchannel
        self.is_stream = is_stream
        """False if the registration only keeps the connection open, as for a probe."""
        self.number = next(self._numbers)
        """A serial number, which gives a set of registrations a reproducible order."""
        self.can_move = can_move
        """Whether it is a watch or keep-alive stream, which reopens elsewhere after a drain."""
        self.on_drain = on_drain
        """Asks the stream to move, or to end if the client is closed. It is called from any thread,
        with no lock held."""
        self._end = end

    @property
    def endpoint(self) -> str:
        return self.subchannel.url

    def leave(self) -> None:
        """Unregister the stream. Call this once, when the stream has ended."""
        self._end(self)
