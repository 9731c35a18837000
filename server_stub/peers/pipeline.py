"""Single messages, a request each: for a member that has not asked for a stream."""

from __future__ import annotations

from collections import deque
from http import HTTPStatus
from typing import Final

from ..raft.messages import Message
from .calls import Calls, within
from .connection import Request
from .context import TransportContext
from .headers import PROTOBUF
from .receiver import PeerUnreachable

MESSAGE: Final = Request("POST", "/raft", PROTOBUF)
_AT_ONCE: Final = 4
"""Requests under way, as in etcd. They may overtake each other, which Raft allows."""


class Pipeline:
    """Posts messages to one member, each at most once: a proposal must not be appended twice."""

    def __init__(self, context: TransportContext, calls: Calls, peer_id: int) -> None:
        self._context = context
        self._calls = calls
        self._peer_id = peer_id
        self._traffic = context.traffic[peer_id]
        self._queue: deque[Message] = deque()
        self._posting = 0

    def send(self, message: Message) -> bool:
        """Queue a message; return False if the queue is full."""
        if len(self._queue) >= self._context.limits.max_posted_messages:
            return False
        self._queue.append(message)
        if self._posting < _AT_ONCE:
            self._posting += 1
            self._context.spawn(self._post_all())
        return True

    def clear(self) -> None:
        """Drop the messages that wait."""
        self._traffic.dropped_messages += len(self._queue)
        self._queue.clear()

    async def _post_all(self) -> None:
        try:
            while self._queue:
                if not await self._post(self._queue.popleft()):
                    self._traffic.dropped_messages += 1
                    self.clear()  # they would be old by now, and Raft repeats what is needed
                    self._context.report_unreachable(self._peer_id)
        finally:
            self._posting -= 1

    async def _post(self, message: Message) -> bool:
        context = self._context
        body = b"".join(context.encoder.encode(message))
        try:
            async with within(context.limits.stalled_seconds):
                response = await self._calls.call(MESSAGE, body)
        except PeerUnreachable:  # the readers of its streams log why
            return False
        if response.status != HTTPStatus.NO_CONTENT:
            key, text = (self._peer_id, response.status), "member %x has refused a message: %s"
            context.limited_log.log(key, text, self._peer_id, response)
        return response.status == HTTPStatus.NO_CONTENT
