"""The CPU of a simulated member: the cost of each kind of work, and how the cores are shared."""

import asyncio
import math
from collections import deque
from dataclasses import dataclass, fields
from typing import Final

from .process import HostProcess

TIME_SLICE_SECONDS: Final = 0.01
"""Go preempts a goroutine after this long (``forcePreemptNS`` in runtime/proc.go)."""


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
    request_seconds: float = 0.00017
    """A request that needs a quorum, such as a put or a linearizable get."""
    local_request_seconds: float = 0.00011
    """A request that the member serves alone, such as a serializable get or a health check."""
    stream_seconds: float = 0.0001
    """Opening and closing a stream."""
    message_seconds: float = 0.00004
    """A message on a stream, in either direction."""
    handshake_seconds: float = 0.0016
    """A new connection, with its TLS handshake."""
    login_seconds: float = 0.046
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
        self._queue: deque[tuple[float, int, asyncio.Future[None]]] = deque()
        self._busy_cores = 0

    def run(self, seconds: float, turns: int = 1) -> asyncio.Future[None] | None:
        """Queue a job, and return a future for its end, or None if it has ended already.

        The job needs at least ``turns`` turns. Canceling the future does not remove the job.
        """
        if not (seconds or self._queue) and self._busy_cores < self.capacity.cores:
            return None
        done = self._process.loop.create_future()
        turns = max(turns, math.ceil(seconds / TIME_SLICE_SECONDS))
        self._queue.append((seconds / turns, turns, done))
        self._dispatch()
        return done

    def _dispatch(self) -> None:
        capacity, loop = self.capacity, self._process.loop
        while self._queue and self._busy_cores < capacity.cores:
            job = self._queue.popleft()
            self._busy_cores += 1
            loop.call_later(job[0] * capacity.slowdown, self._end_turn, *job, context=self._context)

    def _end_turn(self, turn_seconds: float, turns: int, done: asyncio.Future[None]) -> None:
        self._busy_cores -= 1
        if self._process.is_killed:
            self._queue.clear()
        elif turns > 1:
            self._queue.append((turn_seconds, turns - 1, done))
        elif not done.cancelled():
            done.set_result(None)
        self._dispatch()
