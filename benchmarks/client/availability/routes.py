"""The routes from clients to a local cluster: member addresses, a DNS name and a load balancer."""

from __future__ import annotations

import asyncio
import random
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, closing, suppress
from functools import partial
from typing import Final

from etcd_pinwheel.benchmarks.failover.dns_stub import dns_record
from etcd_pinwheel.server_stub.local.ports import HOST

NAME: Final = "etcd.test"
ENDPOINTS: Final = "three endpoints"
DNS: Final = "DNS name"
LOAD_BALANCER: Final = "load balancer"
CHUNK_BYTES: Final = 16 * 1024


class Routes:
    """TCP relays on loopback addresses, so that all routes have the same overhead.

    The load balancer has no health checks. It picks a random member that accepts the connection.
    """

    def __init__(self, members: Sequence[str]) -> None:
        self._members = members
        self._relays: set[asyncio.Task[None]] = set()
        self.endpoints: dict[str, list[str]] = {}
        """The client's ``endpoints`` setting for each route."""
        self.only: str | None = None
        """The only member that gets new connections, or None for all."""
        self.bytes_per_second: float | None = None
        """The bandwidth of each connection in each direction."""

    @asynccontextmanager
    async def serving(self) -> AsyncIterator[None]:
        hosts = [f"127.0.0.{number}" for number in range(2, len(self._members) + 2)]
        backends = [self._members, *([each] for each in self._members)]
        async with AsyncExitStack() as stack:
            port = 0
            for host, members in zip([HOST, *hosts], backends, strict=True):
                server = await asyncio.start_server(partial(self._accept, members), host, port)
                stack.callback(server.close)
                port = server.sockets[0].getsockname()[1]
            stack.enter_context(dns_record(NAME, hosts))
            self.endpoints = {
                ENDPOINTS: [f"{host}:{port}" for host in hosts],
                DNS: [f"{NAME}:{port}"],
                LOAD_BALANCER: [f"{HOST}:{port}"],
            }
            yield

    def _accept(
        self, members: Sequence[str], reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        allowed = [each for each in members if self.only in (None, each)]
        relay = asyncio.create_task(self._relay(allowed, reader, writer))
        self._relays.add(relay)
        relay.add_done_callback(self._relays.discard)

    async def _relay(
        self, members: Sequence[str], reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        for member in random.sample(members, len(members)):
            with suppress(OSError):
                responses, requests = await asyncio.open_connection(*member.split(":"))
                await asyncio.gather(self._copy(reader, requests), self._copy(responses, writer))
                break
        writer.close()

    async def _copy(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError):
            while data := await reader.read(CHUNK_BYTES):
                if self.bytes_per_second:
                    await asyncio.sleep(len(data) / self.bytes_per_second)
                writer.write(data)
                await writer.drain()
