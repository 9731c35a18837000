"""The source for the state of the client's balancer."""

import asyncio
import time
from collections import deque
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final, Literal, TypeAlias

from ...client.channel.endpoint_view import ConnectivityState, EndpointView, HeldWrites
from ..notes import Notes
from ..reader import Reader
from .source import Source

POLL_SECONDS: Final = 1.0
STARTUP_POLL_SECONDS: Final = 0.05
"""The polling interval until the client's first call has given it endpoints."""
MAX_PERIODS: Final = 100
"""The number of state changes that are kept for each endpoint."""

State: TypeAlias = Literal["pinned", "serves", "reserve", "ejected", "connecting", "failing"]


@dataclass(frozen=True, slots=True)
class Period:
    """An endpoint's state from a point in time until its next change."""

    start_seconds: float
    """When the console first saw the state, as a Unix time."""
    state: State


def is_ejected(view: EndpointView) -> bool:
    """Return whether the balancer has ejected an endpoint. A custom one may give no reason."""
    return bool(view.status.reason) or view.status.ejected_until is not None


def state_of(view: EndpointView) -> State:
    """Combine an endpoint's connectivity and its status in the balancer."""
    if view.status.pinned:
        return "pinned"
    if view.state is ConnectivityState.READY and view.status.eligible:
        return "serves"
    is_unused = view.state in (ConnectivityState.READY, ConnectivityState.CLOSED)
    if is_unused or (view.status.connected and not view.reason):
        return "ejected" if is_ejected(view) else "reserve"
    return "failing" if view.state is ConnectivityState.FAILING else "connecting"


class Endpoints(Source):
    """The client's endpoints and held writes, and each endpoint's states since polling began."""

    is_of_keys = False

    def __init__(self, etcd: Reader, notes: Notes) -> None:
        super().__init__(etcd, notes)
        self.views: Mapping[str, EndpointView] = {}
        self.held_writes = HeldWrites()
        self.periods: dict[str, deque[Period]] = {}

    async def follow(self) -> None:
        while True:
            views, held_writes = dict(self.etcd.endpoints), self.etcd.held_writes
            self.periods = {url: self._updated_periods(view) for url, view in views.items()}
            if (views, held_writes) != (self.views, self.held_writes):
                self.views, self.held_writes = views, held_writes
                self.changed()
            await asyncio.sleep(POLL_SECONDS if views else STARTUP_POLL_SECONDS)

    def _updated_periods(self, view: EndpointView) -> deque[Period]:
        periods, state = self.periods.get(view.url) or deque(maxlen=MAX_PERIODS), state_of(view)
        if not periods or periods[-1].state != state:
            periods.append(Period(time.time(), state))
        return periods
