"""Per-endpoint state, and held writes, as exposed by the client."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from enum import Enum
from typing import Final

from ...balancers.api import EndpointStatus, Health

NO_REASON: Final = "no reason known"


class ConnectivityState(Enum):
    """The state of the connection to an endpoint: a subset of gRPC's connectivity states."""

    CLOSED = "closed"
    """There is no connection, and the client is not trying to establish one."""
    CONNECTING = "connecting"
    """The client is connecting, or reconnecting after it lost the connection."""
    READY = "ready"
    """The connection is established."""
    FAILING = "failing"
    """A connection attempt failed. The state stays ``FAILING`` until an attempt succeeds."""


@dataclass(frozen=True, slots=True)
class EndpointView:
    """Snapshot of an endpoint's connectivity, health and counters."""

    url: str
    """The endpoint's URL."""
    state: ConnectivityState
    """The state of the connection."""
    reason: str
    """Why the endpoint is not connected. Empty if it is connected or the reason is unknown."""
    calls: int
    """The number of calls that have finished on this endpoint, across reconnects."""
    failures: int
    """The number of those calls that failed."""
    streams: int
    """The number of open streams, including those on a draining connection (after GOAWAY)."""
    status: EndpointStatus
    """The endpoint's status in the balancer."""
    health: Health | None = None
    """The result of the last probe, or None if there was none. ``health_aware`` sends probes."""
    transport: str = ""
    """The transport in use: ``http2`` (built in) or ``grpcio``."""
    zone: str | None = None
    """The endpoint's availability zone, or None if it has none."""
    addresses: Mapping[str, EndpointView] = field(default_factory=dict, repr=False, hash=False)
    """The state of each address by ``host:port``, if the client balances across the addresses of a
    DNS name. The counters are then totals, and the other fields describe the best address."""

    @property
    def last_error(self) -> str:
        """Why the endpoint gets calls that need a quorum only as a last resort, or not at all.

        This is the connection failure, or the balancer's reason for not using a connected endpoint.
        Empty while the endpoint is connected and eligible.
        """
        if self.state is not ConnectivityState.READY:
            return self.reason or f"{self.state.value}, {NO_REASON}"
        if not self.status.eligible:
            return f"connected, but {self.status.reason or 'not in use'}"
        return ""


def usability(view: EndpointView) -> tuple[bool, ...]:
    """Return a sort key that is highest for the address that is most likely to serve a call."""
    is_ready, status = view.state is ConnectivityState.READY, view.status
    return is_ready, status.eligible, not status.reason, view.state is ConnectivityState.CONNECTING


def combine_views(
    url: str, members: Mapping[str, EndpointView], removed: Counter[str]
) -> EndpointView:
    """Return the view of a DNS name, given all views and the counters of its former addresses."""
    views = [view for each, view in members.items() if each.startswith(f"{url}#")]
    best = max(views, key=lambda view: (usability(view), view.status.leader))
    addresses = {view.url.partition("#")[2]: view for view in views}
    reasons = (
        f"{address}: {view.reason.removeprefix(f'{address}: ')}"
        for address, view in addresses.items()
        if view.reason
    )
    return replace(
        best,
        url=url,
        reason="" if best.state is ConnectivityState.READY else "; ".join(reasons),
        calls=removed["calls"] + sum(view.calls for view in views),
        failures=removed["failures"] + sum(view.failures for view in views),
        streams=sum(view.streams for view in views),
        status=replace(best.status, ejections=sum(view.status.ejections for view in views)),
        addresses=addresses,
    )


@dataclass(frozen=True, slots=True)
class HeldWrites:
    """Counts of the writes that the balancer held back while the leader was in doubt."""

    current: int = 0
    """The number of writes that are waiting now."""
    total: int = 0
    """The number of holds since the client was created, including the current ones."""
