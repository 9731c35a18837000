"""Another member: the streams to and from it, and whether it is connected."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from ...protos import raftpb
from ..raft.messages import Message
from .calls import Calls
from .connection import Connection
from .context import TransportContext
from .frames import APPENDS, FORMATS, MESSAGES
from .headers import Program
from .http_client import Questions
from .pipeline import Pipeline
from .receiver import PeerUnreachable
from .streams import StreamReader, StreamWriter

_PROBE_SECONDS: Final = 2.0
"""Between two measurements of the round trip, as in etcd."""


class Peer:
    """What this member sends to one other, and reads from it.

    It is connected while it is heard: on its stream of messages or, if that cannot be opened, in
    its requests.
    """

    def __init__(self, context: TransportContext, peer_id: int, urls: Sequence[str]) -> None:
        self._context = context
        self._id = peer_id
        self._traffic = context.traffic[peer_id]
        self.calls = Calls(context, peer_id, urls)
        self.questions = Questions(context, self.calls, lambda: self.is_bundled)
        self._pipeline = Pipeline(context, self.calls, peer_id)
        self._writers: dict[str, StreamWriter] = {}
        self._readers: dict[str, StreamReader] = {}
        self._probing: asyncio.Task[None] | None = None
        self._heard_ticks = 0
        """For how many more ticks its last request counts."""
        self._is_closed = False
        self.program: Program | None = None
        """What it runs, as it last said."""
        self.connected_since: float | None = None
        """On the loop's clock; None: it is not connected."""

    @property
    def is_member(self) -> bool:
        """Whether it is in this member's list; if not, it only has sent messages."""
        return bool(self._readers)

    @property
    def is_bundled(self) -> bool:
        """Whether it has said that it runs this server, and not etcd."""
        return self.program is not None and self.program.is_bundled

    def follow(self, urls: Sequence[str]) -> None:
        """Read its streams from now on. Open ones stay: it may not listen at new URLs yet."""
        if self.calls.urls != tuple(urls):
            self.calls.urls = tuple(urls)
            self._retry_now()
        if not self._readers:
            self._readers = {
                kind: StreamReader(self._context, self.calls, self._id, kind, self._review)
                for kind in FORMATS
            }
            self._probing = self._context.spawn(self._probe())

    def close(self) -> None:
        """Send what is queued in streams, and end all connections. Reports nothing."""
        self._is_closed = True
        for stream in self._streams():
            stream.close()
        if self._probing is not None:
            self._probing.cancel()
        self._pipeline.clear()
        self.calls.abort("closed by us")

    # To it

    def send(self, message: Message) -> bool:
        """Queue a message; return False if it is dropped."""
        writer = self._writers.get(self._stream_for(message)) or self._writers.get(MESSAGES)
        if writer is None:
            is_refused = self.is_member and self._readers[MESSAGES].is_refused
            return not is_refused and self._pipeline.send(message)
        if writer.send(message):
            return True
        text = "the queue to member %x is full: dropping messages"
        self._context.limited_log.log((self._id, text), text, self._id)
        return False

    def _stream_for(self, message: Message) -> str:
        """Keep entries apart, so that megabytes delay no heartbeat; for etcd only appends."""
        if message.type == raftpb.MsgProp and self.is_bundled:
            return APPENDS
        return APPENDS if message.type == raftpb.MsgApp else MESSAGES

    def write_stream(self, connection: Connection, kind: str) -> None:
        """Answer its request for a stream, which replaces an older one."""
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
            self._review()

    # Whether it is there

    def heard(self, program: Program) -> None:
        """Record a request of it."""
        self._heard_ticks = self._context.patience_ticks(program)
        self._review(program)

    def tick(self) -> None:
        """Send signs of life, and miss those of the other member."""
        for stream in self._streams():
            stream.tick()
        if self._heard_ticks:
            self._heard_ticks -= 1
            self._review()

    def _review(self, program: Program | None = None) -> None:
        is_read = self.is_member and self._readers[MESSAGES].connection is not None
        is_connected, was_connected = is_read or self._heard_ticks > 0, self.connected_since
        self.program = program or self.program
        if is_connected == (was_connected is not None):
            return
        self.connected_since = asyncio.get_running_loop().time() if is_connected else None
        if not is_connected:
            self._traffic.disconnections += 1
            self.calls.abort("the member was lost")
            self._context.report_unreachable(self._id)
        self._context.connection_changed()

    def _streams(self) -> list[StreamWriter | StreamReader]:
        return [*self._writers.values(), *self._readers.values()]

    def _retry_now(self) -> None:
        for reader in self._readers.values():
            reader.retry_now()

    async def _probe(self) -> None:
        """Measure the round trip again and again, for metrics."""
        clock = asyncio.get_running_loop().time
        while True:
            while self.connected_since is None:
                await self._context.connections_changed.wait()
            with suppress(PeerUnreachable):
                began = clock()
                await self.questions.probe(self._context.limits.stalled_seconds)
                self._traffic.round_trips.observe(clock() - began)
            await asyncio.sleep(_PROBE_SECONDS)
