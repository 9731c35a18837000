"""A remote member: its streams in both directions, and its connectivity."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from ...protos import raftpb
from ..raft.messages import Message
from .connection import PeerConnection
from .context import TransportContext
from .frames import APPENDS, FORMATS, MESSAGES
from .headers import Program
from .http_client import PeerClient
from .pipeline import Pipeline
from .pool import ConnectionPool
from .receiver import PeerUnreachable
from .streams import StreamReader, StreamWriter

_PROBE_SECONDS: Final = 2.0
"""The interval between round-trip time probes, as in etcd."""


class Peer:
    """The transport to and from one remote member.

    A peer counts as connected while its ``message`` stream is open. If that stream cannot be
    opened, a recent request from the peer also counts.
    """

    def __init__(self, context: TransportContext, peer_id: int, urls: Sequence[str]) -> None:
        self._context = context
        self._id = peer_id
        self._traffic = context.traffic[peer_id]
        self.pool = ConnectionPool(context, peer_id, urls)
        self.client = PeerClient(context, self.pool, lambda: self.is_bundled)
        self._pipeline = Pipeline(context, self.pool, peer_id)
        self._writers: dict[str, StreamWriter] = {}
        self._readers: dict[str, StreamReader] = {}
        self._probing: asyncio.Task[None] | None = None
        self._heard_ticks = 0
        """The number of ticks for which the peer's last request still counts as activity."""
        self._is_closed = False
        self.program: Program | None = None
        """The server software that the peer last reported."""
        self.connected_since: float | None = None
        """The loop time at which the peer connected, or None while it is disconnected."""

    @property
    def is_member(self) -> bool:
        """Whether the peer is in the local member list, and not just a sender of messages."""
        return bool(self._readers)

    @property
    def is_bundled(self) -> bool:
        """Whether the peer has identified itself as a bundled member."""
        return self.program is not None and self.program.is_bundled

    def follow(self, urls: Sequence[str]) -> None:
        """Set the peer's URLs and start reading its streams.

        Open streams are kept, because the peer may not listen on new URLs yet.
        """
        if self.pool.urls != tuple(urls):
            self.pool.urls = tuple(urls)
            self._retry_now()
        if not self._readers:
            self._readers = {
                kind: StreamReader(
                    self._context, self.pool, self._id, kind, self._update_connectivity
                )
                for kind in FORMATS
            }
            self._probing = self._context.spawn(self._probe())

    def close(self) -> None:
        """Flush the stream queues and close all connections, without notifying the receiver."""
        self._is_closed = True
        for stream in self._streams():
            stream.close()
        if self._probing is not None:
            self._probing.cancel()
        self._pipeline.clear()
        self.pool.abort("closed locally")

    # Sending

    def send(self, message: Message) -> bool:
        """Queue a message, or return False if it is dropped."""
        writer = self._writers.get(self._stream_for(message)) or self._writers.get(MESSAGES)
        if writer is None:
            is_failing = self.is_member and self._readers[MESSAGES].is_failing
            return not is_failing and self._pipeline.send(message)
        if writer.send(message):
            return True
        text = "the send queue for member %x is full; dropping messages"
        self._context.limited_log.log((self._id, text), text, self._id)
        return False

    def _stream_for(self, message: Message) -> str:
        """Choose a stream so that large entries do not delay heartbeats.

        Only bundled peers get proposals on the ``msgapp`` stream.
        """
        if message.type == raftpb.MsgProp and self.is_bundled:
            return APPENDS
        return APPENDS if message.type == raftpb.MsgApp else MESSAGES

    def write_stream(self, connection: PeerConnection, kind: str) -> None:
        """Serve the peer's request for a stream, replacing any older stream of that type."""
        older = self._writers.get(kind)
        writer = self._writers[kind] = StreamWriter(self._context, connection, self._id, kind)
        connection.closed.add_done_callback(lambda _: self._lost(kind, writer))
        if older is not None:
            older.connection.abort("replaced by a newer connection")
            self._context.report_unreachable(self._id)
        self._retry_now()

    def _lost(self, kind: str, writer: StreamWriter) -> None:
        if self._writers.get(kind) is writer and not self._is_closed:
            del self._writers[kind]
            self._context.report_unreachable(self._id)
            self._heard_ticks = 0
            self._update_connectivity()

    # Connectivity

    def heard(self, program: Program) -> None:
        """Record a request from the peer."""
        self._heard_ticks = self._context.read_timeout_ticks(program)
        self._update_connectivity(program)

    def tick(self) -> None:
        """Send link heartbeats, and time out a silent peer."""
        for stream in self._streams():
            stream.tick()
        if self._heard_ticks:
            self._heard_ticks -= 1
            self._update_connectivity()

    def _update_connectivity(self, program: Program | None = None) -> None:
        is_read = self.is_member and self._readers[MESSAGES].connection is not None
        is_connected = is_read or self._heard_ticks > 0
        was_connected = self.connected_since is not None
        self.program = program or self.program
        if is_connected == was_connected:
            return
        self.connected_since = asyncio.get_running_loop().time() if is_connected else None
        if not is_connected:
            self._traffic.disconnections += 1
            self.pool.abort("the peer disconnected")
            self._context.report_unreachable(self._id)
        self._context.connection_changed()

    def _streams(self) -> list[StreamWriter | StreamReader]:
        return [*self._writers.values(), *self._readers.values()]

    def _retry_now(self) -> None:
        for reader in self._readers.values():
            reader.retry_now()

    async def _probe(self) -> None:
        """Measure the round-trip time periodically, for metrics."""
        clock = asyncio.get_running_loop().time
        while True:
            while self.connected_since is None:
                await self._context.connections_changed.wait()
            with suppress(PeerUnreachable):
                began = clock()
                await self.client.probe(self._context.limits.stalled_seconds)
                self._traffic.round_trips.observe(clock() - began)
            await asyncio.sleep(_PROBE_SECONDS)
