"""Outgoing snapshots. Each request has a length-prefixed Raft message, then a bbolt file."""

import asyncio
import base64
import hashlib
from contextlib import suppress
from dataclasses import replace
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import BinaryIO, Final

from ..blocking import in_thread
from ..raft.messages import Message
from .connection import PeerConnection, Request, Response
from .context import TransportContext
from .frames import with_length
from .peer import Peer
from .receiver import PeerUnreachable

SNAPSHOT: Final = Request("POST", "/raft/snapshot", {"content-type": "application/octet-stream"})
DIGEST: Final = "content-digest"
"""The header with the body's digest (RFC 9530). etcd neither sends nor checks it."""


def digest_header(digest: bytes) -> str:
    """Format a SHA-256 digest as the value of the ``DIGEST`` header."""
    return f"sha-256=:{base64.b64encode(digest).decode()}:"


class SnapshotSender:
    """The sender of snapshots to peers, limited to ``max_snapshots`` concurrent transfers."""

    def __init__(self, context: TransportContext) -> None:
        self._context = context
        self._limits = context.limits
        self._transfers = 0

    async def send(self, peer: Peer, message: Message, database: Path) -> bool:
        """Send a snapshot, and return whether the peer stored it and passed it to Raft."""
        context, target = self._context, message.to
        traffic = context.traffic[target]
        self._transfers += 1
        try:
            if self._transfers > self._limits.max_snapshots:
                raise PeerUnreachable("too many snapshots are being sent")
            with traffic.sending_snapshot(), database.open("rb") as file:
                response = await self._transfer(peer, message, file)
                if response.status != HTTPStatus.NO_CONTENT:
                    raise PeerUnreachable(f"unexpected response: {response}")
        except (OSError, PeerUnreachable) as error:
            traffic.snapshot_send_failures += 1
            reason = str(error) or f"no progress for {self._limits.stalled_seconds:g} s"
            text = "cannot send a snapshot to member %x: %s"
            context.limited_log.log((target, "snapshot"), text, target, reason)
            return False
        finally:
            self._transfers -= 1
        return True

    async def _transfer(self, peer: Peer, message: Message, file: BinaryIO) -> Response:
        context, limits = self._context, self._limits
        part = b"".join(with_length(context.encoder, message))
        # Hash before dialing, because etcd closes a connection that is silent for five seconds.
        digest, length = await in_thread(partial(_measure, part, file))
        headers = {**context.identity.of_request(), **SNAPSHOT.headers, DIGEST: digest}
        connection = await peer.pool.dial()
        try:
            connection.begin_upload(replace(SNAPSHOT, headers=headers), length)
            while part and connection.is_open:  # a peer that rejects it closes early
                connection.upload(part)
                context.traffic[message.to].sent_bytes += len(part)
                length -= len(part)
                async with asyncio.timeout(limits.stalled_seconds):
                    await connection.drained()
                part = await in_thread(partial(file.read, min(length, limits.chunk_bytes)))
            if length and connection.is_open:
                raise OSError(f"the file shrank by {length} bytes during the transfer")
            return await self._response(peer, connection)
        finally:
            connection.abort()

    async def _response(self, peer: Peer, connection: PeerConnection) -> Response:
        """Wait for the response while the peer is connected.

        There is no fixed timeout, because converting a large database can take minutes.
        """
        seconds = self._limits.stalled_seconds
        while peer.connected_since is not None:
            with suppress(TimeoutError):
                await asyncio.wait_for(connection.first_bytes(), seconds)
                break
        async with asyncio.timeout(seconds):
            return await connection.response(self._limits.max_request_bytes)


def _measure(first_bytes: bytes, file: BinaryIO) -> tuple[str, int]:
    """Return the digest header and the length of the request body."""
    digest = hashlib.sha256(first_bytes)
    while chunk := file.read(1 << 20):
        digest.update(chunk)
    length = len(first_bytes) + file.tell()
    file.seek(0)
    return digest_header(digest.digest()), length
