"""A TCP load balancer in front of the members."""

import asyncio
from collections.abc import Sequence
from contextlib import closing, suppress
from typing import Any, Final

from .host import SimulatedHost
from .member import CLIENT_PORT, SimulatedMember
from .network_loop import NetworkLoop, TcpServer

_CHECK_TIMEOUT_SECONDS: Final = 1.0
"""The default of a Kubernetes readiness probe."""


class SimulatedLoadBalancer(SimulatedHost):
    """A host that forwards each new connection to the next member that accepts it.

    Like a Kubernetes service, it leaves established connections alone, even if their member is
    unhealthy. Create it with ``cluster.load_balancer``.
    """

    def __init__(
        self,
        loop: NetworkLoop,
        name: str,
        backends: Sequence[SimulatedMember],
        health_check_seconds: float | None,
    ) -> None:
        super().__init__(loop, name)
        self.endpoint = f"{self.address}:{CLIENT_PORT}"
        """The address for clients, as ``host:port``."""
        self.backends = backends
        """The members that get new connections. Assign a list to change them."""
        self.accepted_connections = 0
        """The number of connections that clients have opened so far."""
        self._health_check_seconds = health_check_seconds
        self._unhealthy: set[SimulatedMember] = set()
        self._turn = self._process.random.getrandbits(16)
        self.call(self._listen)

    def kill(self) -> None:
        """Kill the load balancer, which closes all its connections, and start it again at once."""
        super().kill()
        self.call(self._listen)

    def forward_next_to(self, member: SimulatedMember) -> None:
        """Choose the member that gets the next connection, if all members are healthy.

        Args:
            member: One of ``backends``. The others follow in their order.

        Raises:
            ValueError: The member is not a backend.
        """
        self._turn = self.backends.index(member) - 1

    def _listen(self) -> None:
        TcpServer(self._process.listen((self.address, CLIENT_PORT)), self._count_and_accept)
        if self._health_check_seconds is not None:
            self.create_task(self._check_health(self._health_check_seconds))

    def _count_and_accept(self) -> asyncio.Protocol:
        self.accepted_connections += 1
        return self._accept()

    def _accept(self) -> asyncio.Protocol:
        front = _Relay()
        self.create_task(self._connect(front))
        return front

    async def _connect(self, front: _Relay) -> None:
        await asyncio.sleep(0)  # for connection_made
        healthy = [each for each in self.backends if each not in self._unhealthy]
        self._turn += 1
        for turn in range(self._turn, self._turn + len(healthy)):
            member = healthy[turn % len(healthy)]
            with suppress(OSError):
                _, back = await self._loop.create_connection(_Relay, member.address, CLIENT_PORT)
                self._record("client", "forwarded", to=member.name)
                front.forward_to(back.transport)
                back.forward_to(front.transport)
                return
        front.transport.close()

    async def _check_health(self, interval_seconds: float) -> None:
        while True:
            await asyncio.gather(asyncio.sleep(interval_seconds), *map(self._check, self.backends))

    async def _check(self, member: SimulatedMember) -> None:
        with suppress(OSError):  # includes the timeout
            async with asyncio.timeout(_CHECK_TIMEOUT_SECONDS):
                reader, writer = await asyncio.open_connection(member.address, CLIENT_PORT)
                with closing(writer):
                    writer.write(b"GET /readyz HTTP/1.0\r\n\r\n")
                    if b" 200 " in await reader.readline():
                        self._unhealthy.discard(member)
                        return
        self._unhealthy.add(member)


class _Relay(asyncio.Protocol):
    """One side of a forwarded connection. It reads only while the other side can write."""

    transport: asyncio.Transport
    _other: asyncio.Transport

    def connection_made(self, transport: Any) -> None:
        self.transport = self._other = transport
        transport.pause_reading()

    def forward_to(self, other: asyncio.Transport) -> None:
        self._other = other
        if other.is_closing():
            self.transport.close()
        self.transport.resume_reading()

    def data_received(self, data: bytes) -> None:
        self._other.write(data)

    def pause_writing(self) -> None:
        self._other.pause_reading()

    def resume_writing(self) -> None:
        self._other.resume_reading()

    def connection_lost(self, exc: Exception | None) -> None:
        self._other.close()
