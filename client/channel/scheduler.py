"""Scheduling of reconnects and balancer wake-ups on a single timer."""

from __future__ import annotations

import math
import weakref
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import TypeAlias

from .subchannel import Subchannel


@dataclass(frozen=True, slots=True)
class Reconnect:
    """Replace an endpoint's connection, which failed, was lost, or may be dead."""

    endpoint: str


@dataclass(frozen=True, slots=True)
class ScheduleTimer:
    """Set the timer to ``time``, replacing any earlier timer."""

    time: float


class ElectCluster:
    """Count the cluster IDs without waiting any longer for the remaining endpoints."""


@dataclass(frozen=True, slots=True)
class ResolveName:
    """Look up the addresses of an endpoint's DNS name."""

    endpoint: str


class UpdateAddresses:
    """Add and remove subchannels, because the addresses of a name have changed."""


Task: TypeAlias = ResolveName | UpdateAddresses | Reconnect | ScheduleTimer | ElectCluster


class Scheduler:
    """Tracks when to wake the balancer and when to reconnect each endpoint."""

    def __init__(self) -> None:
        self.balancer_wakes_at = math.inf
        self.elects_at = math.inf
        """When to yield :class:`ElectCluster`."""
        self.resolves_at = math.inf
        """When a DNS name next needs attention."""
        self._timer_at = math.inf
        """When the timer fires, or ``math.inf`` if it is not set."""
        self._fired_at = -math.inf
        """The latest time that the timer fired for. It may be slightly ahead of the clock."""

    def now(self, clock_time: float) -> float:
        """Return the time to compare due times with, allowing for a timer that fired early."""
        return max(clock_time, self._fired_at)

    def tasks(self, subchannels: Iterable[Subchannel], now: float) -> Iterator[Task]:
        """Yield the due tasks, then a timer for the next event unless it is already set."""
        now = self.now(now)
        if self.elects_at <= now:
            self.elects_at = math.inf
            yield ElectCluster()
        timer_at = min(self.balancer_wakes_at, self.resolves_at, self.elects_at)
        for subchannel in subchannels:
            if not subchannel.wanted:
                continue
            attempts = subchannel.attempts
            if attempts.deadline <= now:
                attempts.fail(now)
            if attempts.due is not None and attempts.due <= now:
                yield Reconnect(subchannel.url)
            else:
                due = attempts.deadline if attempts.due is None else attempts.due
                timer_at = min(timer_at, due)
        if timer_at < math.inf and timer_at != self._timer_at:
            self._timer_at = timer_at
            yield ScheduleTimer(timer_at)

    def wake(self, moment: float) -> bool:
        """Record that the timer for ``moment`` fired, and return whether to wake the balancer."""
        self._fired_at = max(self._fired_at, moment)
        if self._timer_at <= moment:
            self._timer_at = math.inf
        if self.balancer_wakes_at > moment:
            return False
        self.balancer_wakes_at = math.inf
        return True


def waking(woken: weakref.WeakMethod[Callable[[float], None]], moment: float) -> Callable[[], None]:
    """Return a timer callback that does not keep a dropped client alive."""

    def wake() -> None:
        if (callback := woken()) is not None:
            callback(moment)

    return wake
