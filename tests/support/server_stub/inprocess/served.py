"""A member in this process whose services are called directly, without a socket."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator
from pathlib import Path
from typing import Any, Self

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.errors import Refusal, Refused
from etcd_pinwheel.protos.rpc import Rpc
from etcd_pinwheel.server_stub.api import http_routes, services
from etcd_pinwheel.server_stub.api.call import Call, ClientBytes, HttpRequest, HttpResponse, Pieces
from etcd_pinwheel.server_stub.config import Settings
from etcd_pinwheel.server_stub.member import lifecycle
from etcd_pinwheel.server_stub.member.member import Member

WAIT_SECONDS = 20
"""A generous timeout, which only failing tests reach."""


class Served:
    """A member with its services; ``async with`` starts and stops it."""

    def __init__(self, data_dir: Path, **settings: Any) -> None:
        self.settings = Settings(data_dir=data_dir, **settings)
        self.member: Member
        self._streams: list[Stream] = []

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.stop()

    async def start(self) -> None:
        self._attach(await lifecycle.start(self.settings))

    def run(self, work: Any) -> Any:
        """Return an awaitable that runs a coroutine in the member's process."""
        return work

    def _attach(self, member: Member) -> None:
        self.member = member
        self.methods = services(self.member)
        self.routes = http_routes(self.member, self.methods, ClientBytes())

    async def stop(self) -> None:
        for stream in self._streams:
            await stream.close()
        self._streams.clear()
        async with asyncio.timeout(WAIT_SECONDS):
            await lifecycle.stop(self.member)

    async def restart(self) -> None:
        await self.stop()
        await self.start()

    async def __call__(self, rpc: Rpc[Any, Any], /, **fields: Any) -> Any:
        """Call a unary method with a request made of `fields`."""
        reply = await self.run(self.methods[rpc.path].serve(rpc.request(**fields), Call({})))
        return rpc.reply.FromString(reply.joined()) if isinstance(reply, Pieces) else reply

    async def put(self, key: bytes, value: bytes = b"", **fields: Any) -> int:
        """Put a key; return the revision."""
        reply = await self(rpcs.KV_PUT, key=key, value=value, **fields)
        revision: int = reply.header.revision
        return revision

    async def refusal(self, rpc: Rpc[Any, Any], /, **fields: Any) -> Refusal:
        """Call a method that must reject the request, and return the error."""
        try:
            await self(rpc, **fields)
        except Refused as refused:
            return refused.refusal
        raise AssertionError(f"{rpc.name} was not refused")

    async def replies(self, rpc: Rpc[Any, Any], /, **fields: Any) -> list[Any]:
        """Call a server-streaming method, and return all replies."""
        made = self.methods[rpc.path].serve(rpc.request(**fields), Call({}))
        return [reply async for reply in made]

    def stream(self, rpc: Rpc[Any, Any], **metadata: str) -> Stream:
        """Open a bidirectional stream."""
        stream = Stream(rpc, self.methods[rpc.path].serve, metadata, self.run)
        self._streams.append(stream)
        return stream

    async def http(self, path: str, method: str = "GET", **query: list[str]) -> HttpResponse:
        """Send a plain HTTP request."""
        return await self.run(self.routes[path](HttpRequest(method, path, query)))


class Stream:
    """The client's side of a bidirectional stream."""

    def __init__(self, rpc: Rpc[Any, Any], serve: Any, metadata: dict[str, str], run: Any) -> None:
        self._rpc, self._run = rpc, run
        self._requests: asyncio.Queue[Any] = asyncio.Queue()
        self._replies: AsyncGenerator[Any] = serve(self._sent(), Call(metadata))

    async def _sent(self) -> AsyncIterator[Any]:
        while (request := await self._requests.get()) is not None:
            yield request

    def send(self, **fields: Any) -> None:
        self._requests.put_nowait(self._rpc.request(**fields))

    def half_close(self) -> None:
        self._requests.put_nowait(None)

    async def next(self) -> Any:
        """Return the next reply."""
        return await self._run(self._next())

    async def _next(self) -> Any:
        async with asyncio.timeout(WAIT_SECONDS):
            return await anext(self._replies)

    async def ask(self, **fields: Any) -> Any:
        """Send a request and return the next reply."""
        self.send(**fields)
        return await self.next()

    async def close(self) -> None:
        await self._replies.aclose()
