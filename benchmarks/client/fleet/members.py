"""A limit on the capacity of simulated members, and counters of the traffic that they receive.

Code takes no virtual time, so without this limit, a simulated member is never overloaded.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import Any, Final
from unittest import mock

from etcd_pinwheel import environment
from etcd_pinwheel.client.channel.checks.health import HEALTH_CHECK
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.server_stub.api import interceptor
from etcd_pinwheel.server_stub.api.call import Call, Method
from etcd_pinwheel.server_stub.listener.connection import UnknownConnection
from etcd_pinwheel.server_stub.simulation.member import CLIENT_PORT

KEY: Final = b"fleet"
"""The key of the applications' requests. A linearizable read of another key is a quorum check."""
SERVICE_SECONDS: Final = 0.0003
"""A member's service time per request. Requests are serial, so the limit is 3,300 per second."""
LOCAL_SECONDS: Final = 0.0001
"""The service time of a request that needs neither the disk nor peers, such as Status."""
HANDSHAKE_SECONDS: Final = 0.0005
"""The service time of a new connection, mostly for TLS."""


@dataclass(eq=False)
class Server:
    """The request queue of one member, with counters for each second."""

    clock: Callable[[], float]
    slowness: float = 1.0
    """A factor for all its service times."""
    dials: Counter[int] = field(default_factory=Counter)
    probes: Counter[int] = field(default_factory=Counter)
    checks: Counter[int] = field(default_factory=Counter)
    _busy_until: float = 0.0

    def enqueue(self, work_seconds: float) -> float:
        """Queue some work, and return the seconds until it is done."""
        now = self.clock()
        self._busy_until = max(now, self._busy_until) + self.slowness * work_seconds
        return self._busy_until - now

    def accept(self) -> float:
        """Queue a handshake, and return the seconds until it is done."""
        self.dials[int(self.clock())] += 1
        return self.enqueue(HANDSHAKE_SECONDS)

    async def serve(self, method: Method, request: Any, call: Call) -> Any:
        """Serve a request in its turn. One that times out meanwhile has still used its time."""
        is_linearizable = method.rpc is rpcs.KV_RANGE and not request.serializable
        self.probes[int(self.clock())] += method.rpc.path == HEALTH_CHECK.path  # one per probe
        self.checks[int(self.clock())] += is_linearizable and request.key != KEY
        needs_quorum = is_linearizable or method.rpc is rpcs.KV_PUT
        await asyncio.sleep(self.enqueue(SERVICE_SECONDS if needs_quorum else LOCAL_SECONDS))
        return await method.serve(request, call)


@contextmanager
def limited_capacity(servers: Mapping[str, Server]) -> Iterator[None]:
    """Send the unary requests and the connections of each member through its queue, by name."""
    guarded, connection_made = interceptor.guarded, UnknownConnection.connection_made

    def server() -> Server:
        return servers[environment.current().name]  # type: ignore[attr-defined]

    def queued(*arguments: Any) -> Method:
        method = guarded(*arguments)
        if method.rpc.server_streaming:
            return method
        return replace(method, serve=lambda *each: server().serve(method, *each), is_light=False)

    def accept(connection: UnknownConnection, transport: asyncio.Transport) -> None:
        def begin() -> None:
            if not transport.is_closing():
                connection_made(connection, transport)
                transport.resume_reading()

        is_client = transport.get_extra_info("sockname")[1] == CLIENT_PORT
        transport.pause_reading()
        asyncio.get_running_loop().call_later(server().accept() if is_client else 0, begin)

    with (
        mock.patch.object(interceptor, "guarded", queued),
        mock.patch.object(UnknownConnection, "connection_made", accept),
    ):
        yield
