"""How the client sees its endpoints: ``client.endpoints``."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum
from typing import TypeAlias

from ...balancers.api import EndpointStatus, Health


class ConnectivityState(Enum):
    """Where a connection is; grpc's connectivity states, as far as they matter here."""

    CLOSED = "closed"
    CONNECTING = "connecting"
    READY = "ready"
    FAILING = "failing"


@dataclass(frozen=True, slots=True)
class EndpointView:
    """How an endpoint stands, for people and for metrics."""

    url: str
    state: ConnectivityState
    reason: str
    """Why it is not connected, when it is not and that is known."""
    calls: int
    failures: int
    streams: int
    """Those on a connection that took its leave, and lives on for them alone, included."""
    standing: EndpointStatus
    """The balancer's opinion."""
    health: Health | None = None
    """What the last probe found out, if the balancer has asked for any; ``health_aware`` does."""
    transport: str = ""
    """What carries the calls: ``http2``, the client's own, or ``grpcio``."""

    @property
    def trouble(self) -> str:
        """Why no call goes there that needs a quorum; empty where one would."""
        if self.state is not ConnectivityState.READY:
            return self.reason or f"{self.state.value}, no reason known"
        if not self.standing.eligible:
            return f"connected, but {self.standing.reason or 'not in use'}"
        return ""


# Former names, which applications and pickles still use
LinkState: TypeAlias = ConnectivityState
