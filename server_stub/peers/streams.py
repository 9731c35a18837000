"""Long-lived HTTP responses that carry Raft messages (rafthttp streams).

The receiving member dials, and the sending member writes messages into its response body. Each pair
of members has four streams: both types in :mod:`.frames`, in both directions.
"""

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from http import HTTPStatus
from typing import Final

from ..raft.messages import Message
from .connection import PeerConnection, Request, Response
from .context import TransportContext
from .frames import FORMATS, MESSAGES, Format
from .headers import CLUSTER_ID, TARGET, TOO_OLD, Program, is_too_old
from .pool import ConnectionPool
from .receiver import PeerUnreachable
from .wire import BadMessage

STREAMS: Final = "/raft/stream/"
"""The path prefix of streams. The stream type and the dialing member's ID follow."""
_STABLE_SECONDS: Final = 1.0
"""A stream that stays open this long resets the reconnect backoff."""


class StreamWriter:
    """The sending end of a stream, which the peer has opened.

    The messages of one event loop iteration are coalesced into one write. Under backpressure, they
    queue up to ``max_queued_messages`` and ``max_queued_bytes``.
    """

    def __init__(
        self, context: TransportContext, connection: PeerConnection, peer_id: int, kind: str
    ) -> None:
        identity, limits = context.identity, context.limits
        self.connection = connection
        self._limits = limits
        self._traffic = context.traffic[peer_id]
        self._format = FORMATS[kind](context.encoder, identity.id, peer_id, limits.max_frame_bytes)
        self._call_soon = asyncio.get_running_loop().call_soon
        self._parts: list[bytes] = []
        self._queued_messages = 0
        self._queued_bytes = 0
        connection.on_writable = self._flush
        connection.begin_stream(identity.of_response())

    def send(self, message: Message) -> bool:
        """Queue a message, or return False if the queue is full."""
        limits = self._limits
        if (
            self._queued_messages >= limits.max_queued_messages
            or self._queued_bytes >= limits.max_queued_bytes
        ):
            return False
        if not self._parts:
            self._call_soon(self._flush)
        frame = self._format.write(message)
        self._parts += frame
        self._queued_messages += 1
        self._queued_bytes += sum(map(len, frame))
        return True

    def tick(self) -> None:
        """Send a link heartbeat, unless data is already waiting to be sent."""
        if not self._parts and not self.connection.paused:
            self.connection.write(self._format.LINK_HEARTBEAT)

    def close(self) -> None:
        """Flush the queue and close the stream."""
        self._write()
        self.connection.close()

    def _flush(self) -> None:
        if not self.connection.paused:
            self._write()

    def _write(self) -> None:
        if self._parts:
            data = b"".join(self._parts)
            self._parts.clear()
            self._queued_messages = self._queued_bytes = 0
            self._traffic.sent_bytes += len(data)
            self.connection.write(data)


class StreamReader:
    """The receiving end of a stream. It dials the peer, delivers its messages and reconnects.

    The read timeout is counted in ticks instead of seconds, so that a suspended process does not
    close its connections when it resumes.
    """

    def __init__(
        self,
        context: TransportContext,
        pool: ConnectionPool,
        peer_id: int,
        kind: str,
        changed: Callable[[Program | None], None],
    ) -> None:
        """Start reading. ``changed`` gets the peer's software on connect, and None on close."""
        self._context = context
        self._pool = pool
        self._peer_id = peer_id
        self._kind = kind
        self._changed = changed
        self._traffic = context.traffic[peer_id]
        self._format: Format
        self._silent_ticks = 0
        self._read_timeout_ticks = 0
        self._retry_now = asyncio.Event()
        self.connection: PeerConnection | None = None
        """The stream's connection, or None while it is disconnected."""
        self.is_failing = False
        """Whether the last attempt failed for a reason that would also fail the pipeline."""
        self._task = context.spawn(self._keep_reading())

    def retry_now(self) -> None:
        """Skip the backoff, because an attempt is likely to succeed now."""
        if self.connection is None:
            self.is_failing = False
            self._retry_now.set()

    def tick(self) -> None:
        """Close the stream if it has been silent for too long."""
        self._silent_ticks += 1
        if self.connection is not None and self._silent_ticks > self._read_timeout_ticks:
            self.connection.abort("the peer is silent")

    def close(self) -> None:
        """Close the stream and stop reconnecting."""
        self._task.cancel()
        if self.connection is not None:
            self.connection.abort()

    async def _keep_reading(self) -> None:
        limits, clock = self._context.limits, asyncio.get_running_loop().time
        backoff_seconds = limits.min_backoff_seconds
        while True:
            self._retry_now.clear()
            if opened := await self._open():
                began = clock()
                await self._read(*opened)
                if clock() - began >= _STABLE_SECONDS:
                    backoff_seconds = limits.min_backoff_seconds
            with suppress(TimeoutError):
                async with asyncio.timeout(backoff_seconds):
                    await self._retry_now.wait()
            backoff_seconds = min(2 * backoff_seconds, limits.max_backoff_seconds)

    async def _open(self) -> tuple[PeerConnection, Program] | None:
        """Request the stream at each URL in turn, or return None if all attempts fail."""
        context, identity = self._context, self._context.identity
        headers = {**identity.of_request(), TARGET: f"{self._peer_id:x}"}
        request = Request("GET", f"{STREAMS}{self._kind}/{identity.id:x}", headers)
        failures, is_early = [], False
        for url in self._pool.urls_in_order():
            try:
                connection, response = await context.dialer.dial_and(
                    url, lambda connection: connection.open_stream(request)
                )
            except PeerUnreachable as error:
                failures.append(str(error))
                continue
            is_same_cluster = identity.is_same_cluster(response.headers)
            if is_same_cluster and is_too_old(response.headers):
                connection.abort()
                failures.append(f"{url}: {TOO_OLD}")
                continue
            if is_same_cluster and response.status == HTTPStatus.OK:
                self._pool.good_url, self.is_failing = url, False
                return connection, Program.of(response.headers)
            connection.abort()
            if is_same_cluster and response.status == HTTPStatus.GONE:
                context.report_removed()
            if is_same_cluster and response.status == HTTPStatus.NOT_FOUND:
                is_early = True
            failures.append(f"{url}: {_failure_reason(response, is_same_cluster=is_same_cluster)}")
        self._failed("; ".join(failures) or "the member has no peer URL", is_early=is_early)
        return None

    def _failed(self, reason: str, *, is_early: bool) -> None:
        """Record a failure. ``is_early``: the peer has not applied this member's addition yet."""
        self._traffic.connection_failures += 1
        self.is_failing = not is_early and not self._retry_now.is_set()
        self._context.limited_log.log(
            (self._peer_id, reason),
            "cannot connect to member %x: %s",
            self._peer_id,
            reason,
            level=logging.INFO if is_early else logging.WARNING,
        )

    async def _read(self, connection: PeerConnection, program: Program) -> None:
        """Deliver the stream's messages until it closes."""
        context = self._context
        self._format = FORMATS[self._kind](
            context.encoder, self._peer_id, context.identity.id, context.limits.max_frame_bytes
        )
        self._silent_ticks, self._read_timeout_ticks = 0, context.read_timeout_ticks(program)
        self.connection = connection
        if self._kind == MESSAGES:
            self._log("established TCP streaming connection with remote peer")
        self._changed(program)
        connection.stream_to(self._on_data)
        await connection.wait_closed()
        self.connection = None
        self._log("lost TCP streaming connection with remote peer", connection.reason)
        self._changed(None)

    def _on_data(self, data: bytes) -> None:
        self._silent_ticks = 0
        self._traffic.received_bytes += len(data)
        try:
            messages = self._format.read(data)
        except BadMessage as error:
            self._traffic.receive_failures += 1
            assert self.connection is not None
            self.connection.abort(f"the peer sent {error}")
            return
        step = self._context.receiver.step
        for message in messages:
            step(message)

    def _log(self, text: str, error: str = "") -> None:
        """Log a connection change with etcd's message."""
        fields = {"remote-peer-id": f"{self._peer_id:x}", **({"error": error} if error else {})}
        key, level = (self._peer_id, text, error), logging.WARNING if error else logging.INFO
        self._context.limited_log.log(key, text, level=level, extra=lambda: fields)


def _failure_reason(response: Response, *, is_same_cluster: bool) -> str:
    """Explain why a response did not open the stream."""
    if not is_same_cluster:
        other = response.headers.get(CLUSTER_ID)
        if other:
            return f"the peer is in cluster {other[:16]}"
        return f"the response is not from an etcd member: {response}"
    if response.status == HTTPStatus.GONE:
        return "the peer reports that this member was removed from the cluster"
    if response.status == HTTPStatus.NOT_FOUND:
        return "the peer does not know this member yet"
    return f"unexpected response: {response}"
