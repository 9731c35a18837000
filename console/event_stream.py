"""Server-sent events: messages to one page, until it goes away."""

from __future__ import annotations

import asyncio
import logging
import signal
from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Final

from starlette.types import Receive, Scope, Send

UNREAD_SECONDS: Final = 30.0
"""A page that does not read for so long is dropped. It begins again by itself."""
BEAT_SECONDS: Final = 3.0
"""How often an empty message tells the page that the console is there, however slow etcd is."""
LOOK_SECONDS: Final = 0.5
HEADERS: Final = [
    (b"content-type", b"text/event-stream; charset=utf-8"),
    (b"x-accel-buffering", b"no"),  # nginx would keep small messages back
]

_log: Final = logging.getLogger("etcd_pinwheel.console")


class EventStream:
    """An answer that goes on, until the page leaves or the server is asked to end."""

    def __init__(self, messages: AsyncIterator[str]) -> None:
        self._messages = messages

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        await send({"type": "http.response.start", "status": 200, "headers": HEADERS})
        works = [self._send(send), _beat(send), _page_left(receive), _server_ends()]
        tasks = [asyncio.ensure_future(work) for work in works]
        try:
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in tasks:
                task.cancel()
            results = await asyncio.gather(*tasks, return_exceptions=True)
        if isinstance(results[0], Exception) and not isinstance(results[0], TimeoutError | OSError):
            _log.error("a page gets no messages any more", exc_info=results[0])
        with suppress(OSError):
            await send({"type": "http.response.body", "body": b"", "more_body": False})

    async def _send(self, send: Send) -> None:
        async for message in self._messages:
            await _send_event(send, message)


async def _beat(send: Send) -> None:
    while True:
        await asyncio.sleep(BEAT_SECONDS)
        await _send_event(send, "{}")


async def _send_event(send: Send, message: str) -> None:
    body = f"data: {message}\n\n".encode()
    async with asyncio.timeout(UNREAD_SECONDS):
        await send({"type": "http.response.body", "body": body, "more_body": True})


async def _page_left(receive: Receive) -> None:
    while (await receive())["type"] != "http.disconnect":
        pass


async def _server_ends() -> None:
    """Wait until uvicorn is asked to end. It tells no application, and waits for all answers.

    While it runs, it is its method that handles signals.
    """
    while True:
        server = getattr(signal.getsignal(signal.SIGTERM), "__self__", None)
        if getattr(server, "should_exit", False):
            return
        await asyncio.sleep(LOOK_SECONDS)
