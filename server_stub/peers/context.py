"""What all connections of one member share."""

from __future__ import annotations

import asyncio
import logging
import math
import ssl
from collections import defaultdict
from collections.abc import Coroutine
from typing import Any

from ..rate_limited_log import RateLimitedLog
from . import legacy_protocol
from .connection import Connection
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
        greeting = legacy_protocol.greeting(identity.cluster_id, identity.id)
        self.dialer = Dialer(tls_client, limits, self.track, greeting)
        self.receiver: Receiver
        """Set by :meth:`.peers.Peers.start`, before anything can arrive."""
        self.encoder = Encoder()
        self.traffic: dict[int, Traffic] = defaultdict(Traffic)
        self.connections: set[Connection] = set()
        self.connections_changed = asyncio.Event()
        """Set for a moment when ``connected_since`` of a member becomes or stops being None."""
        self.tasks: set[asyncio.Task[None]] = set()
        self.closing = False
        """From now on the receiver is not called."""
        now = asyncio.get_running_loop().time
        self.limited_log = RateLimitedLog(log, limits.log_interval_seconds, now)
        self._unreachable: set[int] = set()
        self._removed = False

    def patience_ticks(self, program: Program) -> int:
        """Return for how many ticks a member may be silent."""
        limits = self.limits
        if program.is_bundled:
            return limits.silent_ticks
        return max(limits.silent_ticks, math.ceil(limits.etcd_silent_seconds / self.tick_seconds))

    async def close(self) -> None:
        """End all tasks and connections."""
        for task in self.tasks:
            task.cancel()
        await asyncio.gather(*self.tasks, return_exceptions=True)
        for connection in self.connections:
            connection.close()
        for connection in list(self.connections):
            await connection.wait_closed()

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Start a task, which :meth:`close` cancels."""
        task = asyncio.create_task(work)
        self.tasks.add(task)
        task.add_done_callback(self._ended)
        return task

    def _ended(self, task: asyncio.Task[None]) -> None:
        self.tasks.discard(task)
        if not task.cancelled() and task.exception() is not None:
            log.error("a task of the peer transport has failed", exc_info=task.exception())

    def track(self, connection: Connection) -> None:
        """Have :meth:`close` close this new connection too."""
        if self.closing:
            connection.abort()
        self.connections.add(connection)
        connection.closed.add_done_callback(lambda _: self.connections.discard(connection))

    def connection_changed(self) -> None:
        """Wake what waits for a connection to be made or lost."""
        self.connections_changed.set()
        self.connections_changed.clear()

    def report_unreachable(self, peer_id: int) -> None:
        """Report to the receiver, in the next turn of the loop, that messages were lost."""
        if not self._unreachable:
            asyncio.get_running_loop().call_soon(self._flush_unreachable)
        self._unreachable.add(peer_id)

    def _flush_unreachable(self) -> None:
        lost, self._unreachable = self._unreachable, set()
        if not self.closing:
            for peer_id in sorted(lost):
                self.receiver.unreachable(peer_id)

    def report_removed(self) -> None:
        """Report to the receiver, once, that this member was removed, as a peer says."""
        if not self._removed and not self.closing:
            self._removed = True
            self.receiver.removed()
