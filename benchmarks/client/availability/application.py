"""An application under test: one client, its requests, a watch and a lease."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from functools import partial
from time import monotonic
from typing import Any, Final, NamedTuple

from etcd_pinwheel import AsyncClient, CallError, Client, ClientClosed
from etcd_pinwheel.loadgen.background import in_background
from etcd_pinwheel.loadgen.open_loop import OpenLoop

VARIANTS: Final[dict[str, tuple[type[Any], Any]]] = {
    f"{client.__name__}, {transport}": (client, transport)
    for client in (Client, AsyncClient)
    for transport in ("http2", "grpcio")
}
INTERVAL_SECONDS: Final = 0.1
LEASE_SECONDS: Final = 10
WATCHED_KEY: Final = "watched"

Schedule = Sequence[Callable[[], Coroutine[Any, Any, None]]]
"""The operations that a client cycles through."""


class Request(NamedTuple):
    """A finished request, with times on the monotonic clock."""

    method: str
    start: float
    end: float
    error: CallError | None


class Application:
    """A client of any variant, driven from the event loop. Blocking calls run on threads."""

    def __init__(self, variant: str, endpoints: Sequence[str], **settings: Any) -> None:
        client_type, transport = VARIANTS[variant]
        self.client: Any = client_type(endpoints, transport=transport, **settings)
        self._is_async = client_type is AsyncClient
        self.requests: list[Request] = []
        self.events: list[tuple[float, float]] = []
        """When each watched write started, and when its event arrived."""
        self.lease: Any = None
        self._watching: asyncio.Task[None] | None = None

    async def _call(self, function: Callable[..., Any], *args: Any, **options: Any) -> Any:
        if self._is_async:
            return await function(*args, **options)
        return await asyncio.to_thread(function, *args, **options)

    async def request(self, method: str, *args: Any, **options: Any) -> None:
        """Call a method of the client, and record the outcome."""
        start, error = monotonic(), None
        try:
            await self._call(getattr(self.client, method), *args, **options)
        except CallError as failure:
            error = failure
        self.requests.append(Request(method, start, monotonic(), error))

    async def read(self) -> None:
        await self.request("get", "key")

    async def write(self) -> None:
        await self.request("put", "key", "value")

    async def write_watched(self) -> None:
        await self.request("put", WATCHED_KEY, str(monotonic()))

    async def open_streams(self) -> None:
        """Start the watch and the lease's keep-alive."""
        watch = await self._call(self.client.watch(WATCHED_KEY).open)
        self._watching = asyncio.create_task(self._watch(watch))
        lease = self.client.lease(LEASE_SECONDS)
        self.lease = await self._call(lease.__aenter__ if self._is_async else lease.__enter__)

    async def _watch(self, watch: Any) -> None:
        with suppress(ClientClosed):
            while event := await self._call(watch.next_event):
                self.events.append((float(event.text), monotonic()))

    async def close(self) -> None:
        await self._call(self.client.close)
        if self._watching is not None:
            await self._watching


@asynccontextmanager
async def connected(applications: Sequence[Application]) -> AsyncIterator[None]:
    """Warm up the clients with a few requests, and close them at the end."""
    try:
        for operation in (Application.read, Application.write) * 3:
            await asyncio.gather(*map(operation, applications))
        for each in applications:
            if error := each.requests[-1].error:
                raise error
            each.requests.clear()
        yield
    finally:
        await asyncio.gather(*(each.close() for each in applications))


def load(
    schedules: Iterable[Schedule], interval_seconds: float = INTERVAL_SECONDS
) -> AbstractAsyncContextManager[None]:
    """Start the next operation of each schedule at every interval, and await them at the end."""

    async def call(schedule: Schedule, number: int) -> str:
        await schedule[number % len(schedule)]()
        return ""

    return in_background(
        *(
            OpenLoop(partial(call, each), every_seconds=interval_seconds, failures=CallError)
            for each in schedules
        )
    )
