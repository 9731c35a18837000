"""One endpoint's connection, and the calls and streams on it."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any, Final

from ...balancers.api import EndpointStatus, Health
from ...http2.delivery import Delivery
from ...protos.errors import Code
from ...protos.rpc import Rpc
from ..endpoints import Endpoint
from ..runtime.flow import CLOSED_BEFORE_SEND, CallFailed
from .connection import Connection
from .endpoint_view import ConnectivityState, EndpointView
from .reconnect_backoff import ReconnectBackoff

QUIET_SECONDS: Final = 50.0
"""How long a connection may carry nothing before the next call gets a new one.

NAT gateways, load balancers and firewalls forget idle connections, and may then drop packets on
them without an answer. etcd's servers allow no pings on a connection without a stream, so only a
call can find out whether it still works: that costs its whole timeout, and leaves the outcome of a
write unknown. Such limits are commonly a minute or more; a new connection costs milliseconds."""


CONNECTION_LOST: Final = "the connection was lost"


class Subchannel:
    """One connection to one endpoint.

    It connects once. When it fails or is lost, its :meth:`successor` takes its place.
    """

    __slots__ = (
        "attempts",
        "callables",
        "endpoint",
        "gone",
        "handle",
        "in_flight",
        "quiet_since",
        "reason",
        "registrations",
        "retired",
        "state",
        "tally",
        "unopened",
        "url",
        "wanted",
        "watcher",
    )

    def __init__(self, endpoint: Endpoint, attempts: ReconnectBackoff | None = None) -> None:
        self.endpoint = endpoint
        self.url = endpoint.url
        self.handle: Any = None
        """The transport's :class:`.Connection`; None while there is none."""
        self.unopened = ""
        """Why the transport could not even begin to connect, if it could not."""
        self.watcher: Any = None
        """What the runtime watches the channel's state with."""
        self.callables = Callables(self)
        """What sends the requests of each unary RPC."""
        self.state = ConnectivityState.CLOSED
        """The endpoint's state: after a failure it stays FAILING until a connection is up."""
        self.reason = ""
        """Why the latest attempt failed, or the last connection was lost."""
        self.quiet_since = math.inf
        """When the last call or stream on it ended; ``-math.inf``: it replaces one that was idle
        for too long, and is not up yet."""
        self.tally = Tally()
        self.attempts = attempts or ReconnectBackoff()
        self.in_flight = 0
        """How many picks have not been reported as done."""
        self.registrations: set[StreamRegistration] = set()
        """The streams on it, and the calls that go to this endpoint only."""
        self.wanted = False
        """Whether the balancer wants the endpoint connected."""
        self.retired = False
        """Whether it gets no new calls, and closes when the last one on it has ended."""
        self.gone = False
        """Whether its endpoint was removed or changed, so that streams have to move, too."""

    def successor(self) -> Subchannel:
        """Make the next link to the same endpoint, not connected yet."""
        subchannel = Subchannel(self.endpoint, self.attempts)
        subchannel.tally = self.tally
        return subchannel

    def enter(self, state: ConnectivityState, reason: str, now: float, quiet_now: float) -> bool:
        """Note what has become of the connection; return whether that is news to people.

        ``quiet_now``: what the clock shows that measures how long connections are idle.
        """
        before = self.state, self.reason
        if state is ConnectivityState.READY:
            self.attempts.succeed(now)
            self.quiet_since = quiet_now
        elif self.attempts.due is None:
            self.attempts.fail(now)
        if state is not ConnectivityState.CLOSED:
            self.state, self.reason = state, reason
        elif self.state is not ConnectivityState.FAILING:  # it will be connected to again
            self.state, self.reason = ConnectivityState.CONNECTING, reason or CONNECTION_LOST
        return before != (self.state, self.reason)

    def view(self, standing: EndpointStatus, leaving: int, transport: str) -> EndpointView:
        """Describe the endpoint. ``leaving``: how many streams former connections to it carry."""
        return EndpointView(
            url=self.url,
            state=self.state,
            reason=self.reason,
            calls=self.tally.calls,
            failures=self.tally.failures,
            streams=len(self.registrations) + leaving,
            standing=standing,
            health=self.tally.health,
            transport=transport,
        )

    @property
    def has_begun(self) -> bool:
        """Whether the transport has begun to connect, or could not."""
        return self.handle is not None or bool(self.unopened)

    @property
    def busy(self) -> bool:
        """Whether it carries calls or streams."""
        return bool(self.in_flight or self.registrations)

    def is_fresh(self, now: float) -> bool:
        """Whether a call may use it: it carries something, or did so recently."""
        if now - self.quiet_since < QUIET_SECONDS:
            return True
        return self.busy and self.quiet_since != -math.inf

    @property
    def connection(self) -> Connection:
        """The transport's connection. Raises CallFailed if it was just closed."""
        handle: Connection | None = self.handle
        if handle is None:
            raise CallFailed(
                Code.UNAVAILABLE, self.unopened or CLOSED_BEFORE_SEND, Delivery.NOT_SENT
            )
        return handle

    def callable(self, rpc: Rpc[Any, Any]) -> Callable[..., Any]:
        """Return what sends the requests of a unary RPC. Raises CallFailed if it was closed."""
        return self.callables[rpc]


class Tally:
    """What is known of an endpoint, over all its connections."""

    __slots__ = ("calls", "failures", "health")

    def __init__(self) -> None:
        self.calls = 0
        self.failures = 0
        self.health: Health | None = None
        """The last probe's answer."""


class Callables(dict[Rpc[Any, Any], Callable[..., Any]]):
    """What sends the requests of each unary RPC, made on first use.

    Raises CallFailed when the connection has just been closed.
    """

    def __init__(self, subchannel: Subchannel) -> None:
        super().__init__()
        self._subchannel = subchannel

    def __missing__(self, rpc: Rpc[Any, Any]) -> Callable[..., Any]:
        self[rpc] = made = self._subchannel.connection.unary(rpc)
        return made


class StreamRegistration:
    """A stream on a link, which is told when it has to move; see Connections.register_stream."""

    __slots__ = ("_end", "on_drain", "subchannel")

    def __init__(
        self,
        subchannel: Subchannel,
        on_drain: Callable[[], None],
        end: Callable[[StreamRegistration], None],
    ) -> None:
        self.subchannel = subchannel
        self.on_drain = on_drain
        """Called from any thread, without locks: move elsewhere, or end if the client is closed."""
        self._end = end

    @property
    def endpoint(self) -> str:
        return self.subchannel.url

    def leave(self) -> None:
        """End the registration, once: the stream has ended."""
        self._end(self)
