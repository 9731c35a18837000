"""The order of a new client's connections, which keeps a fleet's start from causing an overload.

The client first connects to a majority of the endpoints, which is enough for the cluster ID check
and for failover. Each quick handshake or cluster ID check adds another endpoint, and a failure adds
all. Otherwise the cluster is probably busy accepting other clients, so they follow seconds later.
"""

from collections.abc import Sequence
from random import Random
from typing import Final

from ..api import (
    Action,
    Connect,
    Connected,
    Disconnect,
    Disconnected,
    EndpointsChanged,
    FailedOver,
    HandshakeCompleted,
    RequestAwareEvent,
    SetBalancerTimer,
    TimerFired,
)
from .selection import SLOW_SECONDS

POSTPONE_SECONDS: Final = (5.0, 15.0)
"""The range of that delay."""
HANDSHAKE_SECONDS: Final = 1.0
"""The time without any handshake after which the client tries one more endpoint."""


class Startup:
    """A filter that postpones a balancer's first :class:`.Connect` actions beyond a majority."""

    def __init__(self, random: Random) -> None:
        self._random = random
        self._started_at = 0.0
        self._has_connected = False
        self._endpoints: Sequence[str] = ()
        self._postponed: list[Connect] = []

    def pace(self, event: RequestAwareEvent, actions: Sequence[Action], now: float) -> list[Action]:
        """Return the actions for an event, without the postponed ones and with those now due."""
        match event:
            case EndpointsChanged() if not self._has_connected:  # a DNS name causes a second one
                return self._postpone(event, actions, now)
            case EndpointsChanged():
                self._postponed, is_due = [], False  # its actions connect to all endpoints
            case HandshakeCompleted() | Connected():
                return [*self._responded(now), *actions]
            case TimerFired() if not self._has_connected and len(self._postponed) > 1:
                return [SetBalancerTimer(now + HANDSHAKE_SECONDS), self._postponed.pop(0), *actions]
            case Disconnected(endpoint):
                is_due = endpoint in self._endpoints
            case _:
                is_due = isinstance(event, FailedOver | TimerFired)
        due, self._postponed = (self._postponed, []) if is_due else ([], self._postponed)
        return [*due, *actions]

    def _responded(self, now: float) -> list[Action]:
        due: list[Action] = []
        if self._postponed and now - self._started_at <= SLOW_SECONDS:
            due.append(self._postponed.pop(0))
        if self._postponed and not self._has_connected:
            due.append(SetBalancerTimer(now + self._random.uniform(*POSTPONE_SECONDS)))
        self._has_connected = True
        return due

    def _postpone(
        self, event: EndpointsChanged, actions: Sequence[Action], now: float
    ) -> list[Action]:
        def is_remote(action: Connect) -> bool:
            return event.labels.get(action.endpoint, {}).get("zone") != event.zone

        unwanted = {each.endpoint for each in actions if isinstance(each, Disconnect)}
        connects = [e for e in actions if isinstance(e, Connect) and e.endpoint not in unwanted]
        self._random.shuffle(connects)
        connects.sort(key=is_remote)
        self._started_at, self._endpoints = now, event.endpoints
        self._postponed = connects[len(connects) // 2 + 1 :]
        timer = SetBalancerTimer(now + HANDSHAKE_SECONDS)
        immediate = [each for each in actions if each not in self._postponed]
        return [timer, *immediate] if self._postponed else immediate
