"""State that all of a member's peer connections share."""

import asyncio
import logging
import math
import ssl
from collections import defaultdict
from collections.abc import Coroutine
from typing import Any

from ...base.ordered_set import OrderedSet
from ..rate_limited_log import RateLimitedLog
from .connection import PeerConnection
from .dialer import Dialer
from .headers import Identity, Program
from .limits import PeerLimits
from .receiver import Receiver
from .traffic import Traffic
from .wire import Encoder

log = logging.getLogger(__package__)


class TransportContext:
    """A member's identity and limits, with its open connections, tasks and counters."""

    def __init__(
        self,
        identity: Identity,
        limits: PeerLimits,
        tick_seconds: float,
        tls_client: ssl.SSLContext | None,
    ) -> None:
        self.identity = identity
        self.limits = limits
        self.tick_seconds = tick_seconds
        self.dialer = Dialer(tls_client, limits, self.track)
        self.receiver: Receiver
        """Set by :meth:`.peers.Peers.start`, before any data can arrive."""
        self.encoder = Encoder()
        self.traffic: dict[int, Traffic] = defaultdict(Traffic)
        self.connections: OrderedSet[PeerConnection] = OrderedSet()
        self.connections_changed = asyncio.Event()
        """Pulsed whenever a peer connects or disconnects."""
        self.tasks: set[asyncio.Task[None]] = set()
        self.closing = False
        """Whether shutdown has begun. The receiver is not called after that."""
        now = asyncio.get_running_loop().time
        self.limited_log = RateLimitedLog(log, limits.log_interval_seconds, now)
        self._unreachable: set[int] = set()
        self._removed = False

    def read_timeout_ticks(self, program: Program) -> int:
        """Return how many ticks a stream from this peer may stay silent."""
        limits = self.limits
        if program.is_bundled:
            return limits.silent_ticks
        return max(limits.silent_ticks, math.ceil(limits.etcd_silent_seconds / self.tick_seconds))

    async def close(self) -> None:
        """Cancel all tasks and close all connections."""
        for task in self.tasks:
            task.cancel()
        await asyncio.gather(*self.tasks, return_exceptions=True)
        for connection in self.connections:
            connection.close()
        for connection in list(self.connections):
            await connection.wait_closed()

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Start a task that :meth:`close` will cancel."""
        task = asyncio.create_task(work)
        self.tasks.add(task)
        task.add_done_callback(self._ended)
        return task

    def _ended(self, task: asyncio.Task[None]) -> None:
        self.tasks.discard(task)
        if not task.cancelled() and task.exception() is not None:
            log.error("a peer transport task failed", exc_info=task.exception())

    def track(self, connection: PeerConnection) -> None:
        """Register a new connection, so that :meth:`close` closes it."""
        if self.closing:
            connection.abort()
        self.connections.add(connection)
        connection.closed.add_done_callback(lambda _: self.connections.discard(connection))

    def connection_changed(self) -> None:
        """Wake the tasks that wait for a peer to connect or disconnect."""
        self.connections_changed.set()
        self.connections_changed.clear()

    def report_unreachable(self, peer_id: int) -> None:
        """Tell the receiver, on the next loop iteration, that messages to a peer were lost."""
        if not self._unreachable:
            asyncio.get_running_loop().call_soon(self._flush_unreachable)
        self._unreachable.add(peer_id)

    def _flush_unreachable(self) -> None:
        lost, self._unreachable = self._unreachable, set()
        if not self.closing:
            for peer_id in sorted(lost):
                self.receiver.unreachable(peer_id)

    def report_removed(self) -> None:
        """Tell the receiver, at most once, that a peer reported this member's removal."""
        if not self._removed and not self.closing:
            self._removed = True
            self.receiver.removed()
