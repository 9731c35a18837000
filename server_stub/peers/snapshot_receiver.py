"""Incoming snapshots, which are written to a file, verified and handed to the member."""

import asyncio
import hashlib
import os
import shutil
import tempfile
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import BinaryIO, Final

from ...protos import raftpb
from ..blocking import in_thread
from ..raft.messages import Message
from .connection import PeerConnection, Request, Response
from .context import TransportContext
from .frames import NUMBER
from .headers import Rejected
from .receiver import UnusableSnapshot
from .snapshot_sender import DIGEST, digest_header
from .traffic import Traffic
from .wire import BadMessage, check_ends, decode

_PARTIAL: Final = ".snap.db.partial"
"""The suffix of a transfer's temporary directory."""


class SnapshotReceiver:
    """The handler for snapshot requests. Each transfer gets its own temporary directory.

    Invariant: concurrent transfers have different snapshot indexes.
    """

    def __init__(self, context: TransportContext, directory: Path) -> None:
        """Delete the partial transfers that an earlier process left in ``directory``."""
        self._context = context
        self._directory = directory
        self._indexes: set[int] = set()
        """The indexes of the snapshots that are being stored."""
        self._transfers = 0
        for path in directory.glob(f"*{_PARTIAL}"):
            _delete(path)

    async def receive(self, connection: PeerConnection, request: Request, sender: int) -> Response:
        """Handle a snapshot request. Raises ``Rejected`` or ``BadMessage``."""
        context = self._context
        if self._transfers >= context.limits.max_snapshots:
            raise Rejected(HTTPStatus.SERVICE_UNAVAILABLE, "too many snapshots are being received")
        traffic = context.traffic[sender]
        body = _Body(context, connection, traffic, request.headers.get(DIGEST))
        self._transfers += 1
        try:
            with traffic.receiving_snapshot():
                await self._receive(body, sender)
            return Response(HTTPStatus.NO_CONTENT)
        except (OSError, UnusableSnapshot) as error:
            traffic.snapshot_receive_failures += 1
            reason = str(error) or "timed out waiting for data"
        finally:
            self._transfers -= 1
        text = "failed to receive a snapshot from member %x: %s"
        context.limited_log.log((sender, "snapshot"), text, sender, reason)
        # Delay the response. The leader resends immediately, and a full disk tends to stay full.
        await asyncio.wait({connection.closed}, timeout=context.limits.rejection_delay_seconds)
        text = f"failed to save KV snapshot ({reason})"
        return Response.plain_text(HTTPStatus.INTERNAL_SERVER_ERROR, text)

    async def _receive(self, body: _Body, sender: int) -> None:
        receiver = self._context.receiver
        message = await body.message()
        check_ends(message, sender, self._context.identity.id)
        if message.type != raftpb.MsgSnap or message.snapshot is None:
            raise BadMessage("a snapshot whose message is not a MsgSnap")
        index = message.snapshot.metadata.index
        if index in self._indexes:
            raise UnusableSnapshot("this snapshot is already being received")
        if not receiver.needs_snapshot(message):
            while await body.part():  # an interrupted sender could miss the response
                pass
            receiver.step(message)
            return
        self._indexes.add(index)
        try:
            await self._store(body, message)
        finally:
            self._indexes.discard(index)

    async def _store(self, body: _Body, message: Message) -> None:
        self._directory.mkdir(parents=True, exist_ok=True, mode=0o700)
        # The absolute path from mkdtemp would need permission for all directories above
        own = self._directory / Path(tempfile.mkdtemp(_PARTIAL, dir=self._directory)).name
        try:
            with _create(own / "bbolt") as file:
                while part := await body.part():
                    await in_thread(partial(file.write, part))
            await self._context.receiver.snapshot_arrived(message, own / "bbolt")
        finally:
            await in_thread(partial(_delete, own))


class _Body:
    """An incremental reader for the body of a snapshot request."""

    def __init__(
        self,
        context: TransportContext,
        connection: PeerConnection,
        traffic: Traffic,
        digest: str | None,
    ) -> None:
        self._limits = context.limits
        self._connection = connection
        self._traffic = traffic
        self._expected_digest = digest
        self._digest = hashlib.sha256()
        self._buffer = bytearray()
        self._has_ended = False

    async def message(self) -> Message:
        """Read the Raft message that precedes the database. Raises ``BadMessage``."""
        (length,) = NUMBER.unpack(await self._exactly(NUMBER.size))
        if length > self._limits.max_frame_bytes:
            raise BadMessage(f"a snapshot with a message of {length} bytes")
        return decode(await self._exactly(length))

    async def part(self) -> bytes:
        """Return the next chunk of the database, or an empty one at its end."""
        await self._fill(self._limits.chunk_bytes)
        part = bytes(self._buffer)
        self._buffer.clear()
        if not part and self._expected_digest not in (None, digest_header(self._digest.digest())):
            raise UnusableSnapshot("checksum mismatch")
        return part

    async def _exactly(self, size: int) -> bytes:
        await self._fill(size)
        if len(self._buffer) < size:
            raise BadMessage("a snapshot without a message")
        taken = bytes(self._buffer[:size])
        del self._buffer[:size]
        return taken

    async def _fill(self, size: int) -> None:
        while len(self._buffer) < size and not self._has_ended:
            async with asyncio.timeout(self._limits.stalled_seconds):
                part = await self._connection.part()
            self._has_ended = not part
            self._traffic.received_bytes += len(part)
            self._digest.update(part)
            self._buffer += part


def _create(path: Path) -> BinaryIO:
    return os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "wb")


def _delete(path: Path) -> None:
    """Delete a transfer's directory, or the plain file that earlier versions used."""
    if path.is_dir():
        shutil.rmtree(path, ignore_errors=True)
    else:
        path.unlink(missing_ok=True)
