"""The stream of requests that a streaming method iterates over."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Callable
from typing import Any, Final

_MESSAGE_BYTES: Final = 64
"""The overhead of a stored message."""


class Requests(AsyncIterator[Any]):
    """An iterator that waits for the client's requests, and ends when the client half-closes.

    ``decode`` is called when a request is consumed, not when it arrives. ``emptied`` is called when
    all requests received are consumed, so that the client may send more.
    """

    __slots__ = ("_decode", "_emptied", "_ended", "_messages", "_waiter", "size_bytes")

    def __init__(self, decode: Callable[[bytes], Any], emptied: Callable[[], None]) -> None:
        self._decode = decode
        self._emptied = emptied
        self._messages: deque[bytes] = deque()
        self._ended = False
        self.size_bytes = 0
        """Size of the requests that are not consumed yet."""
        self._waiter: asyncio.Future[None] | None = None

    def put(self, messages: list[bytes], ended: bool) -> None:
        """Add received messages; ``ended``: they are the last."""
        self._messages += messages
        self.size_bytes += sum(len(message) + _MESSAGE_BYTES for message in messages)
        self._ended = self._ended or ended
        waiter, self._waiter = self._waiter, None
        if waiter is not None and not waiter.done():
            waiter.set_result(None)

    async def __anext__(self) -> Any:
        while not self._messages:
            if self._ended:
                raise StopAsyncIteration
            self._waiter = asyncio.get_running_loop().create_future()
            await self._waiter
        payload = self._messages.popleft()
        self.size_bytes -= len(payload) + _MESSAGE_BYTES
        if not self._messages:
            self._emptied()
        return self._decode(payload)
