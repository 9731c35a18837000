"""The ``pinned_single`` policy: keep a single connection, to the first endpoint that connects.

This policy models clientv3 on grpc 1.7 (etcd 3.2.10 to 3.3.13)::

                  an endpoint connects: pin it and close the others
      NO PIN  ------------------------------------------------------------>  PINNED
    (dials all <-----------------------------------------------------------
       live       the connection is lost, or a call fails over:
    endpoints)    mark the endpoint unhealthy

An endpoint is *live* if it is not on the unhealthy list, or if all endpoints are. A timer ticks
every :attr:`PinnedSingle.hold_seconds` and drops the entries that are at least that old.

The model keeps the original's weaknesses. A member that recovers immediately still goes unused for
the hold time, and a partitioned member stays pinned until a call fails on it. The sources are
etcd's client design notes ("clientv3-grpc1.7") and the released code.
"""

import math
from collections.abc import Mapping, Sequence
from typing import Any, Final

from .api import (
    Action,
    Connect,
    Connected,
    Consistency,
    Disconnect,
    Disconnected,
    Endpoint,
    EndpointsChanged,
    EndpointStatus,
    Event,
    FailedOver,
    Failure,
    Health,
    Probe,
    Probed,
    SetBalancerTimer,
    TimerFired,
)

MIN_HOLD_SECONDS: Final = 3.0
"""Minimum time that an endpoint stays on the unhealthy list."""

CHECK_SECONDS: Final = 1.0
"""The timeout of a health check."""


class PinnedSingle:
    """Balancer that keeps one connection and sends every call to that pinned endpoint.

    Args:
        dial_timeout_seconds: clientv3's DialTimeout, in seconds. It only sets
            :attr:`hold_seconds`, which is never less than 3.

    Raises:
        TypeError: ``dial_timeout_seconds`` is not a number.
        ValueError: ``dial_timeout_seconds`` is negative or not finite.
    """

    def __init__(self, *, dial_timeout_seconds: Any = 0.0) -> None:
        self.hold_seconds = max(_seconds(dial_timeout_seconds), MIN_HOLD_SECONDS)
        """Seconds between ticks, and the age at which a tick drops an unhealthy entry."""
        self._endpoints: tuple[Endpoint, ...] = ()
        self._dialed: tuple[Endpoint, ...] = ()
        """The endpoints being dialed or connected. Invariant: only the pin, if there is one."""
        self._up: set[Endpoint] = set()
        """The connected endpoints. Invariant: a subset of ``_dialed``."""
        self._pin: Endpoint | None = None
        self._unhealthy: dict[Endpoint, float] = {}
        """The time of each endpoint's last failure. Invariant: a subset of the endpoints."""
        self._times_unhealthy: dict[Endpoint, int] = {}
        """How often each endpoint became unhealthy. Invariant: keys are current endpoints."""
        self._checking: set[Endpoint] = set()
        """The endpoints whose health check is pending."""
        self._first_event_at: float | None = None
        self._next_tick: float | None = None
        """The time of the next tick, or None if a tick would change nothing."""

    def update(self, event: Event, now: float) -> Sequence[Action]:
        """Handle an event from the driver, which may pin or unpin an endpoint.

        Args:
            event: The event to handle.
            now: Monotonic time in seconds.

        Returns:
            The actions for the driver to execute, in order.
        """
        actions = self._react(event, now)
        return [*actions, *self._request_tick(now)]

    def pick(
        self, need: Consistency, now: float, tried: Sequence[Endpoint] = ()
    ) -> Endpoint | None:
        """Choose the pinned endpoint.

        Args:
            need: Ignored.
            now: Ignored.
            tried: Ignored.

        Returns:
            The pinned endpoint, or None if no endpoint is pinned.
        """
        return self._pin

    def done(
        self, endpoint: Endpoint, failure: Failure | None, seconds: float, now: float
    ) -> Sequence[Action]:
        """Ignore the outcome of a call. A failed call moves the pin only through ``FailedOver``.

        Args:
            endpoint: Ignored.
            failure: Ignored.
            seconds: Ignored.
            now: Ignored.

        Returns:
            No actions.
        """
        return ()

    def standings(self, now: float) -> Mapping[Endpoint, EndpointStatus]:
        """Report the status of every endpoint.

        Args:
            now: Ignored.

        Returns:
            The status of each endpoint. Endpoints on the unhealthy list count as ejected.
        """
        return {endpoint: self._status(endpoint) for endpoint in self._endpoints}

    def _status(self, endpoint: Endpoint) -> EndpointStatus:
        failed_at = self._unhealthy.get(endpoint)
        return EndpointStatus(
            connected=endpoint in self._up,
            eligible=endpoint == self._pin,
            pinned=endpoint == self._pin,
            ejected_until=None if failed_at is None else failed_at + self.hold_seconds,
            reason="" if failed_at is None else "unhealthy",
            ejections=self._times_unhealthy.get(endpoint, 0),
            ejected_at=failed_at,
        )

    def _react(self, event: Event, now: float) -> Sequence[Action]:
        match event:
            case EndpointsChanged(endpoints):
                return self._change(endpoints, now)
            case Connected(endpoint):
                return self._connected(endpoint, now)
            case Disconnected(endpoint):
                return self._disconnected(endpoint, now)
            case FailedOver(endpoint):
                return self._failed_over(endpoint, now)
            case Probed(endpoint, health):
                return self._health_checked(endpoint, health, now)
            case TimerFired():
                return self._tick(now)

    def _change(self, endpoints: tuple[Endpoint, ...], now: float) -> Sequence[Action]:
        """Clear the unhealthy list, and redial unless the pinned endpoint is still listed."""
        if self._first_event_at is None:
            self._first_event_at = now
        changed = set(endpoints) != set(self._endpoints)
        self._endpoints = endpoints
        if not changed:
            return ()
        self._unhealthy.clear()
        self._times_unhealthy = {e: n for e, n in self._times_unhealthy.items() if e in endpoints}
        self._checking.clear()
        return () if self._pin in endpoints else self._redial()

    def _connected(self, endpoint: Endpoint, now: float) -> Sequence[Action]:
        if endpoint not in self._dialed:  # the connection is being closed
            return ()
        self._up.add(endpoint)
        failed_at = self._unhealthy.get(endpoint)
        if failed_at is None or len(self._unhealthy) == len(self._endpoints):
            return self._make_pin(endpoint)
        if now - failed_at < self.hold_seconds:
            return ()
        self._checking.add(endpoint)
        return [Probe(endpoint, CHECK_SECONDS, fresh_connection=True)]

    def _disconnected(self, endpoint: Endpoint, now: float) -> Sequence[Action]:
        self._up.discard(endpoint)
        if endpoint != self._pin:
            return ()
        self._pin = None
        self._mark_unhealthy(endpoint, now)
        return self._dial_live()

    def _failed_over(self, endpoint: Endpoint, now: float) -> Sequence[Action]:
        """Switch only if the endpoint is pinned, so that concurrent failures switch once."""
        if endpoint not in self._endpoints:
            return ()
        self._mark_unhealthy(endpoint, now)
        return self._redial() if endpoint == self._pin else ()

    def _health_checked(self, endpoint: Endpoint, health: Health, now: float) -> Sequence[Action]:
        """Pin the endpoint if it is serving. Like clientv3, do not check that it has a leader."""
        if endpoint not in self._checking:
            return ()
        self._checking.discard(endpoint)
        if not health.serving:
            self._mark_unhealthy(endpoint, now)
            return ()
        self._unhealthy.pop(endpoint, None)
        return self._make_pin(endpoint) if endpoint in self._up else ()

    def _mark_unhealthy(self, endpoint: Endpoint, now: float) -> None:
        """Put the endpoint on the unhealthy list."""
        if endpoint not in self._unhealthy:
            self._times_unhealthy[endpoint] = self._times_unhealthy.get(endpoint, 0) + 1
        self._unhealthy[endpoint] = now

    def _tick(self, now: float) -> Sequence[Action]:
        self._next_tick = None
        oldest = now - self.hold_seconds
        self._unhealthy = {e: since for e, since in self._unhealthy.items() if since > oldest}
        return self._redial() if self._pin is None or self._pin in self._unhealthy else ()

    def _make_pin(self, endpoint: Endpoint) -> Sequence[Action]:
        """Pin the endpoint and close all others."""
        self._pin = endpoint
        others = [each for each in self._dialed if each != endpoint]
        self._dialed = (endpoint,)
        self._up = {endpoint}
        return _close(others)

    def _redial(self) -> Sequence[Action]:
        """Close every connection and dial the live endpoints."""
        closed, self._dialed = self._dialed, ()
        self._up.clear()
        self._pin = None
        dialed = self._dial_live()
        again = [each for each in closed if each in self._dialed]
        others = [each for each in closed if each not in self._dialed]
        return [*_close(again), *dialed, *_close(others)]

    def _dial_live(self) -> Sequence[Action]:
        """Dial the live endpoints, then close the others, since closing may take time."""
        live = tuple(e for e in self._endpoints if e not in self._unhealthy) or self._endpoints
        others = [each for each in self._dialed if each not in live]
        self._dialed = live
        return [*map(Connect, live), *_close(others)]

    def _request_tick(self, now: float) -> Sequence[Action]:
        """Request the next tick, if it can change anything."""
        idle = self._pin is not None and not self._unhealthy
        if idle or self._next_tick is not None or self._first_event_at is None:
            return ()
        ticks = math.floor((now - self._first_event_at) / self.hold_seconds) + 1
        tick_at = self._first_event_at + ticks * self.hold_seconds
        if tick_at - now < 1e-6 * self.hold_seconds:  # rounding gave the tick that just fired
            tick_at += self.hold_seconds
        self._next_tick = tick_at
        return [SetBalancerTimer(tick_at)]


def _close(endpoints: Sequence[Endpoint]) -> Sequence[Action]:
    return [Disconnect(each, graceful=True) for each in endpoints]


def _seconds(value: Any) -> float:
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise TypeError(f"dial_timeout_seconds must be a number; got {value!r}")
    if not 0 <= value < math.inf:
        raise ValueError(f"dial_timeout_seconds must be non-negative and finite; got {value!r}")
    return float(value)
