"""The rafthttp pipeline: one POST per message, for a peer that has not opened a stream."""

from collections import deque
from http import HTTPStatus
from typing import Final

from ..raft.messages import Message
from .connection import Request
from .context import TransportContext
from .headers import PROTOBUF
from .pool import ConnectionPool, within
from .receiver import PeerUnreachable

MESSAGE: Final = Request("POST", "/raft", PROTOBUF)
_MAX_IN_FLIGHT: Final = 4
"""The number of concurrent requests, as in etcd. Raft tolerates the resulting reordering."""


class Pipeline:
    """The pipeline to one peer. It never retries, because a proposal must not be appended twice."""

    def __init__(self, context: TransportContext, pool: ConnectionPool, peer_id: int) -> None:
        self._context = context
        self._pool = pool
        self._peer_id = peer_id
        self._traffic = context.traffic[peer_id]
        self._queue: deque[Message] = deque()
        self._posting = 0

    def send(self, message: Message) -> bool:
        """Queue a message, or return False if the queue is full."""
        if len(self._queue) >= self._context.limits.max_posted_messages:
            return False
        self._queue.append(message)
        if self._posting < _MAX_IN_FLIGHT:
            self._posting += 1
            self._context.spawn(self._post_all())
        return True

    def clear(self) -> None:
        """Drop the queued messages."""
        self._traffic.dropped_messages += len(self._queue)
        self._queue.clear()

    async def _post_all(self) -> None:
        try:
            while self._queue:
                if not await self._post(self._queue.popleft()):
                    self._traffic.dropped_messages += 1
                    self.clear()  # the rest are stale, and Raft resends what it needs
                    self._context.report_unreachable(self._peer_id)
        finally:
            self._posting -= 1

    async def _post(self, message: Message) -> bool:
        context = self._context
        body = b"".join(context.encoder.encode(message))
        try:
            async with within(context.limits.stalled_seconds):
                response = await self._pool.call(MESSAGE, body)
        except PeerUnreachable:  # the stream readers log the reason
            return False
        if response.status != HTTPStatus.NO_CONTENT:
            key, text = (self._peer_id, response.status), "member %x rejected a message: %s"
            context.limited_log.log(key, text, self._peer_id, response)
        return response.status == HTTPStatus.NO_CONTENT
