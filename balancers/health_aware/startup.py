"""The order of a new client's connections, which keeps a fleet's start from causing an overload.

Rule 1: majority. The client first connects to a majority of the endpoints, which is enough for the
cluster ID check and for failover.

Rule 2: pace. Each quick handshake adds another endpoint. If the handshakes are slow, the cluster is
probably busy accepting other clients, so the other endpoints follow several seconds later.

Rule 3: need. They follow sooner if an endpoint fails, or if no member responds.
"""

from collections.abc import Sequence
from enum import Enum, auto
from math import inf
from random import Random

from ..api import (
    Connect,
    Connected,
    Disconnect,
    Disconnected,
    Endpoint,
    EndpointsChanged,
    FailedOver,
    HandshakeCompleted,
    RequestAwareAction,
    RequestAwareEvent,
)
from ..timing import SLOWDOWN_MULTIPLE
from .members import Members
from .options import HANDSHAKE_SECONDS, POSTPONE_SECONDS, HealthAwareOptions


class Phase(Enum):
    """The progress of the start-up."""

    DIALING = auto()
    CHECKING = auto()
    """A handshake has completed, and its cluster ID check is in flight."""
    SERVING = auto()
    """A connection is ready, or none is postponed any longer."""


class Startup:
    """A filter that postpones the policy's first :class:`.Connect` actions beyond a majority."""

    def __init__(self, random: Random, options: HealthAwareOptions, members: Members) -> None:
        self._random = random
        self._options = options
        self._members = members
        self._phase = Phase.DIALING
        self._started_at = inf
        self._postponed: list[Connect] = []
        self.due_at = inf
        """When to connect to the next postponed endpoint."""

    def pace(
        self, event: RequestAwareEvent, actions: Sequence[RequestAwareAction], now: float
    ) -> list[RequestAwareAction]:
        """Return the actions for an event, without the postponed ones and with those now due."""
        if self._phase is Phase.SERVING and self.due_at == inf:
            return [*actions]
        unwanted = {each.endpoint for each in actions if isinstance(each, Disconnect)}
        self._postponed = [each for each in self._postponed if each.endpoint not in unwanted]
        match event:
            case EndpointsChanged() if self._phase is Phase.DIALING:
                return self._postpone(actions, unwanted, now)
            case Disconnected(endpoint) if endpoint not in self._members.by_endpoint:
                pass  # such as a name that has been replaced with its addresses
            case EndpointsChanged() | Disconnected() | FailedOver():
                return [*actions, *self._release(len(self._postponed))]
            case HandshakeCompleted() | Connected():
                return [*actions, *self._responded(isinstance(event, Connected), now)]
        if now < self.due_at:
            return [*actions]
        self.due_at = now + HANDSHAKE_SECONDS / 2
        return [*actions, *self._release(1)]

    def request_stalled(self, now: float) -> list[Connect]:
        """Connect to the postponed endpoints if every member in the rotation is late."""
        is_needed = self._postponed and all(each.is_late(now) for each in self._members.rotation)
        return self._release(len(self._postponed)) if is_needed else []

    def _postpone(
        self, actions: Sequence[RequestAwareAction], unwanted: set[Endpoint], now: float
    ) -> list[RequestAwareAction]:
        local = {each.endpoint for each in self._members if each.is_local}
        connects = [e for e in actions if isinstance(e, Connect) and e.endpoint not in unwanted]
        self._random.shuffle(connects)
        connects.sort(key=lambda each: each.endpoint not in local)
        self._started_at, self._postponed = now, connects[len(connects) // 2 + 1 :]
        self.due_at = now + HANDSHAKE_SECONDS if self._postponed else inf
        return [each for each in actions if each not in self._postponed]

    def _responded(self, is_connected: bool, now: float) -> list[Connect]:
        """Apply rule 2 to a handshake, or to the end of a cluster ID check."""
        seconds = now - self._started_at
        if is_connected and self._phase is not Phase.SERVING:
            self._phase = Phase.SERVING
            self.due_at = now + POSTPONE_SECONDS * self._random.uniform(0.5, 1.5)
        elif self._phase is Phase.DIALING:
            self._phase = Phase.CHECKING
            self.due_at = now + max(HANDSHAKE_SECONDS, SLOWDOWN_MULTIPLE * seconds)
        return self._release(1 if seconds <= self._options.silence else 0)

    def _release(self, count: int) -> list[Connect]:
        released, self._postponed = self._postponed[:count], self._postponed[count:]
        if not self._postponed:
            self._phase, self.due_at = Phase.SERVING, inf
        return [each for each in released if each.endpoint in self._members.by_endpoint]
