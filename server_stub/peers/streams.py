"""Streams: requests that are answered slowly, and for ever.

The member that wants messages dials, and the member called writes them into the body of its answer.
So each pair of members has four: both kinds of :mod:`.frames`, each way.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from http import HTTPStatus
from typing import Final

from ..raft.messages import Message
from .calls import Calls
from .connection import Connection, Request, Response
from .context import TransportContext
from .frames import FORMATS, MESSAGES, Format
from .headers import CLUSTER_ID, TARGET, Program
from .receiver import PeerUnreachable
from .wire import BadMessage

STREAMS: Final = "/raft/stream/"
"""The beginning of their paths; kind and caller follow."""
_STABLE_SECONDS: Final = 1.0
"""After a stream that lasted this long, the pause between attempts starts anew."""


class StreamWriter:
    """Writes messages to a member that has asked for them.

    All messages of one turn of the loop are one write. What the member does not take waits here, up
    to ``max_queued_messages`` and ``max_queued_bytes``.
    """

    def __init__(
        self, context: TransportContext, connection: Connection, peer_id: int, kind: str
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
        """Queue a message; return False if the queue is full."""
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
        """Show the member that this one is alive."""
        if not self._parts and not self.connection.paused:
            self.connection.write(self._format.SIGN_OF_LIFE)

    def close(self) -> None:
        """Send what is queued, and end the stream."""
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
    """Asks a member for its messages, passes them on, and asks again when the stream has ended.

    Silence is counted in ticks, not seconds, so that a process that was paused does not close its
    connections when it continues.
    """

    def __init__(
        self,
        context: TransportContext,
        calls: Calls,
        peer_id: int,
        kind: str,
        changed: Callable[[Program | None], None],
    ) -> None:
        """``changed`` is called when a stream begins, with what the member runs, and ends."""
        self._context = context
        self._calls = calls
        self._peer_id = peer_id
        self._kind = kind
        self._changed = changed
        self._traffic = context.traffic[peer_id]
        self._format: Format
        self._silent_ticks = 0
        self._patience_ticks = 0
        self._retry_now = asyncio.Event()
        self.connection: Connection | None = None
        """Of the stream, while there is one."""
        self.is_refused = False
        """Whether the last attempt has failed for a reason that single messages have, too."""
        self._task = context.spawn(self._keep_reading())

    def retry_now(self) -> None:
        """Ask now instead of after the pause, because that is likely to succeed."""
        if self.connection is None:
            self.is_refused = False
            self._retry_now.set()

    def tick(self) -> None:
        """End a stream on which nothing arrives."""
        self._silent_ticks += 1
        if self.connection is not None and self._silent_ticks > self._patience_ticks:
            self.connection.abort("the other side is silent")

    def close(self) -> None:
        """End the stream for good."""
        self._task.cancel()
        if self.connection is not None:
            self.connection.abort()

    async def _keep_reading(self) -> None:
        limits, clock = self._context.limits, asyncio.get_running_loop().time
        pause_seconds = limits.first_pause_seconds
        while True:
            self._retry_now.clear()
            if opened := await self._open():
                began = clock()
                await self._read(*opened)
                if clock() - began >= _STABLE_SECONDS:
                    pause_seconds = limits.first_pause_seconds
            with suppress(TimeoutError):
                async with asyncio.timeout(pause_seconds):
                    await self._retry_now.wait()
            pause_seconds = min(2 * pause_seconds, limits.longest_pause_seconds)

    async def _open(self) -> tuple[Connection, Program] | None:
        """Ask for the stream at each URL in turn; None: there is none now."""
        context, identity = self._context, self._context.identity
        headers = {**identity.of_request(), TARGET: f"{self._peer_id:x}"}
        request = Request("GET", f"{STREAMS}{self._kind}/{identity.id:x}", headers)
        failures, is_early = [], False
        for url in self._calls.urls_in_order():
            try:
                connection, response = await context.dialer.dial_and(
                    url, lambda connection: connection.open_stream(request)
                )
            except PeerUnreachable as error:
                failures.append(str(error))
                continue
            is_ours = identity.is_same_cluster(response.headers)
            if is_ours and response.status == HTTPStatus.OK:
                self._calls.good_url, self.is_refused = url, False
                return connection, Program.of(response.headers)
            connection.abort()
            if is_ours and response.status == HTTPStatus.GONE:
                context.report_removed()
            is_early |= is_ours and response.status == HTTPStatus.NOT_FOUND
            failures.append(f"{url}: {_why(response, is_ours=is_ours)}")
        self._failed("; ".join(failures) or "it has no URL", is_early=is_early)
        return None

    def _failed(self, reason: str, *, is_early: bool) -> None:
        """``is_early``: the member has not applied the addition of this one yet."""
        self._traffic.connection_failures += 1
        self.is_refused = not is_early and not self._retry_now.is_set()
        self._context.limited_log.log(
            (self._peer_id, reason),
            "cannot connect to member %x: %s",
            self._peer_id,
            reason,
            level=logging.INFO if is_early else logging.WARNING,
        )

    async def _read(self, connection: Connection, program: Program) -> None:
        """Pass on the messages of a stream until it ends."""
        context = self._context
        self._format = FORMATS[self._kind](
            context.encoder, self._peer_id, context.identity.id, context.limits.max_frame_bytes
        )
        self._silent_ticks, self._patience_ticks = 0, context.patience_ticks(program)
        self.connection = connection
        if self._kind == MESSAGES:
            self._log("established TCP streaming connection with remote peer")
        self._changed(program)
        connection.stream_to(self._take)
        await connection.wait_closed()
        self.connection = None
        self._log("lost TCP streaming connection with remote peer", connection.reason)
        self._changed(None)

    def _take(self, data: bytes) -> None:
        self._silent_ticks = 0
        self._traffic.received_bytes += len(data)
        try:
            messages = self._format.read(data)
        except BadMessage as error:
            self._traffic.receive_failures += 1
            assert self.connection is not None
            self.connection.abort(f"it sent {error}")
            return
        step = self._context.receiver.step
        for message in messages:
            step(message)

    def _log(self, text: str, error: str = "") -> None:
        """Log a change of the connection, in etcd's words."""
        said = {"remote-peer-id": f"{self._peer_id:x}", **({"error": error} if error else {})}
        key, level = (self._peer_id, text, error), logging.WARNING if error else logging.INFO
        self._context.limited_log.log(key, text, level=level, extra=lambda: said)


def _why(response: Response, *, is_ours: bool) -> str:
    """Say why an answer is not the stream."""
    if not is_ours:
        other = response.headers.get(CLUSTER_ID)
        return f"it is in cluster {other[:16]}" if other else f"it is no member: {response}"
    if response.status == HTTPStatus.GONE:
        return "it says that this member was removed from the cluster"
    if response.status == HTTPStatus.NOT_FOUND:
        return "it does not know this member yet"
    return f"it answers {response}"
