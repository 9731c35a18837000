"""How this client sees its endpoints."""

from __future__ import annotations

import asyncio
import time
from collections import deque
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final, Literal, TypeAlias

from ...client.channel.endpoint_view import ConnectivityState, EndpointView
from ..notes import Notes
from ..reader import Reader
from .source import Source

INTERVAL_SECONDS: Final = 1.0
FIRST_SECONDS: Final = 0.05
"""How often to look while the client has not made its first call."""
MAX_STATES: Final = 100

State: TypeAlias = Literal["pinned", "serves", "reserve", "ejected", "connecting", "failing"]


@dataclass(frozen=True, slots=True)
class Since:
    """What state an endpoint has had from a time on, and why."""

    seconds: float
    state: State
    reason: str


def state_of(view: EndpointView) -> State:
    """Return whether an endpoint gets calls, or why not."""
    if view.standing.pinned:
        return "pinned"
    if view.state is ConnectivityState.READY:
        if view.standing.eligible:
            return "serves"
        return "ejected" if view.standing.reason else "reserve"
    if view.state is ConnectivityState.CLOSED or (view.standing.connected and not view.reason):
        return "ejected" if view.standing.reason else "reserve"
    return "failing" if view.state is ConnectivityState.FAILING else "connecting"


class Endpoints(Source):
    """The client's endpoints, and what became of them since somebody looks."""

    is_of_keys = False

    def __init__(self, etcd: Reader, notes: Notes) -> None:
        super().__init__(etcd, notes)
        self.views: Mapping[str, EndpointView] = {}
        self.states: dict[str, deque[Since]] = {}

    async def follow(self) -> None:
        while True:
            views = dict(self.etcd.endpoints)
            for url, view in views.items():
                self._note(url, state_of(view), view.standing.reason or view.reason)
            if views != self.views:
                self.views = views
                self.changed()
            await asyncio.sleep(INTERVAL_SECONDS if views else FIRST_SECONDS)

    def _note(self, url: str, state: State, reason: str) -> None:
        states = self.states.setdefault(url, deque(maxlen=MAX_STATES))
        if not states or states[-1].state != state:
            states.append(Since(time.time(), state, reason))
