"""The CPU of a simulated member: the cost of each kind of work, and how the cores are shared."""

from __future__ import annotations

import asyncio
import math
from collections import deque
from dataclasses import dataclass, fields
from typing import Final

from .process import HostProcess

TIME_SLICE_SECONDS: Final = 0.01
"""Go preempts a goroutine after this long (``forcePreemptNS`` in runtime/proc.go)."""
_ROUNDING_SECONDS: Final = 1e-12


@dataclass(frozen=True, kw_only=True)
class Capacity:
    """The CPU of each simulated member, and the CPU time that its clients' work takes.

    The defaults were measured on etcd 3.7 with TLS. Work that a member has received is paid for
    even if the client cancels it or disconnects.

        simulate(scenario, capacity=Capacity(slowdown=20))  # each client stands for 20

    Raises:
        ValueError: A value is out of range.
    """

    cores: int = 2
    """The number of cores of each member."""
    slowdown: float = 1.0
    """A factor for all costs, so that a few clients keep a member as busy as many would."""
    request_seconds: float = 0.0003
    """A request that needs a quorum, such as a put or a linearizable get."""
    local_request_seconds: float = 0.0001
    """A request that the member serves alone, such as a serializable get or a health check."""
    stream_seconds: float = 0.0001
    """Opening and closing a stream."""
    message_seconds: float = 0.00003
    """A message on a stream, in either direction."""
    handshake_seconds: float = 0.002
    """A new connection, with its TLS handshake."""
    login_seconds: float = 0.06
    """Hashing a password. ``--bcrypt-cost`` has no effect on it."""

    def __post_init__(self) -> None:
        if type(self.cores) is not int or self.cores < 1:
            raise ValueError(f"cores must be a positive integer; got {self.cores!r}")
        for name in (each.name for each in fields(self)):
            value = getattr(self, name)
            if not (isinstance(value, int | float) and 0 <= value < math.inf):
                raise ValueError(f"{name} must be a finite number of at least 0; got {value!r}")
        if not self.slowdown:
            raise ValueError(f"slowdown must be positive; got {self.slowdown!r}")


def check_capacity(capacity: object) -> None:
    """Raise ``TypeError`` unless an argument is a capacity or None."""
    if not (capacity is None or isinstance(capacity, Capacity)):
        raise TypeError(f"capacity must be a Capacity or None; got {capacity!r}")


class Cpu:
    """The cores of one process, shared as Go's scheduler shares them.

    Jobs take turns in the order of their arrival, and a long one goes to the back of the queue
    after each time slice. So a request does not wait for whole logins, but it waits for one slice
    of every login in progress. The queue of a paused process waits, and that of a killed one is
    dropped.
    """

    def __init__(self, process: HostProcess, capacity: Capacity) -> None:
        self.capacity = capacity
        self._process = process
        self._context = process.new_context()
        self._queue: deque[tuple[float, asyncio.Future[None]]] = deque()
        self._busy_cores = 0

    def run(self, seconds: float) -> asyncio.Future[None] | None:
        """Queue a job, and return a future for its end, or None if it has ended already.

        Canceling the future does not remove the job.
        """
        if not (seconds or self._queue) and self._busy_cores < self.capacity.cores:
            return None
        done = self._process.loop.create_future()
        self._queue.append((seconds, done))
        self._dispatch()
        return done

    def _dispatch(self) -> None:
        capacity, loop = self.capacity, self._process.loop
        while self._queue and self._busy_cores < capacity.cores:
            seconds, done = self._queue.popleft()
            turn = min(seconds, TIME_SLICE_SECONDS)
            self._busy_cores += 1
            delay = turn * capacity.slowdown
            loop.call_later(delay, self._end_turn, seconds - turn, done, context=self._context)

    def _end_turn(self, left_seconds: float, done: asyncio.Future[None]) -> None:
        self._busy_cores -= 1
        if self._process.is_killed:
            self._queue.clear()
        elif left_seconds > _ROUNDING_SECONDS:
            self._queue.append((left_seconds, done))
        elif not done.cancelled():
            done.set_result(None)
        self._dispatch()
