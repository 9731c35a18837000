"""Server-sent events for one page."""

import asyncio
import logging
import signal
from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Final

from starlette.types import Receive, Scope, Send

SEND_TIMEOUT_SECONDS: Final = 30.0
"""The time after which a page that stopped reading is dropped. It reconnects by itself."""
HEARTBEAT_SECONDS: Final = 3.0
"""The interval of empty messages, which show that the console is alive even if etcd is slow."""
SHUTDOWN_POLL_SECONDS: Final = 0.5
HEADERS: Final = [
    (b"content-type", b"text/event-stream; charset=utf-8"),
    (b"x-accel-buffering", b"no"),  # nginx would buffer small messages
]

_log: Final = logging.getLogger("etcd_pinwheel.console")


class EventStream:
    """A response that lasts until the messages end, the page disconnects or the server stops."""

    def __init__(self, messages: AsyncIterator[str]) -> None:
        self._messages = messages

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        await send({"type": "http.response.start", "status": 200, "headers": HEADERS})
        jobs = [
            self._send(send),
            _send_heartbeats(send),
            _wait_for_disconnect(receive),
            _wait_for_shutdown(),
        ]
        tasks = [asyncio.ensure_future(job) for job in jobs]
        try:
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in tasks:
                task.cancel()
            results = await asyncio.gather(*tasks, return_exceptions=True)
        if isinstance(results[0], Exception) and not isinstance(results[0], TimeoutError | OSError):
            _log.error("the event stream of a page failed", exc_info=results[0])
        with suppress(OSError):
            await send({"type": "http.response.body", "body": b"", "more_body": False})

    async def _send(self, send: Send) -> None:
        async for message in self._messages:
            await _send_event(send, message)


async def _send_heartbeats(send: Send) -> None:
    while True:
        await asyncio.sleep(HEARTBEAT_SECONDS)
        await _send_event(send, "{}")


async def _send_event(send: Send, message: str) -> None:
    body = f"data: {message}\n\n".encode()
    async with asyncio.timeout(SEND_TIMEOUT_SECONDS):
        await send({"type": "http.response.body", "body": body, "more_body": True})


async def _wait_for_disconnect(receive: Receive) -> None:
    while (await receive())["type"] != "http.disconnect":
        pass


async def _wait_for_shutdown() -> None:
    """Wait until uvicorn starts to shut down.

    uvicorn waits for all responses before it notifies the application, so a stream would block it.
    The server object is reachable only through the signal handler that it installs.
    """
    while True:
        server = getattr(signal.getsignal(signal.SIGTERM), "__self__", None)
        if getattr(server, "should_exit", False):
            return
        await asyncio.sleep(SHUTDOWN_POLL_SECONDS)
