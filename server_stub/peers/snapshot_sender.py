"""Sends snapshots: each in one request, as the message behind its length, then a bbolt file."""

from __future__ import annotations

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
from .connection import Connection, Request, Response
from .context import TransportContext
from .frames import with_length
from .peer import Peer
from .receiver import PeerUnreachable

SNAPSHOT: Final = Request("POST", "/raft/snapshot", {"content-type": "application/octet-stream"})
DIGEST: Final = "content-digest"
"""Of the body (RFC 9530). etcd neither sends nor checks one."""


def digest_header(digest: bytes) -> str:
    """Return the value of ``DIGEST`` for a SHA-256."""
    return f"sha-256=:{base64.b64encode(digest).decode()}:"


class SnapshotSender:
    """Sends snapshots to other members, at most ``max_snapshots`` at a time."""

    def __init__(self, context: TransportContext) -> None:
        self._context = context
        self._limits = context.limits
        self._transfers = 0

    async def send(self, peer: Peer, message: Message, database: Path) -> bool:
        """Return whether the member has stored the database and given Raft the message."""
        context, target = self._context, message.to
        traffic = context.traffic[target]
        self._transfers += 1
        try:
            if self._transfers > self._limits.max_snapshots:
                raise PeerUnreachable("too many snapshots are being sent")
            with traffic.sending_snapshot(), database.open("rb") as file:
                response = await self._transfer(peer, message, file)
                if response.status != HTTPStatus.NO_CONTENT:
                    raise PeerUnreachable(f"it answers {response}")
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
        # Before the call: an etcd gives up on a connection that is silent for five seconds
        digest, length = await in_thread(partial(_measure, part, file))
        headers = {**context.identity.of_request(), **SNAPSHOT.headers, DIGEST: digest}
        connection = await peer.calls.dial()
        try:
            connection.begin_upload(replace(SNAPSHOT, headers=headers), length)
            while part and connection.is_open:  # a member that refuses it closes early
                connection.upload(part)
                context.traffic[message.to].sent_bytes += len(part)
                length -= len(part)
                async with asyncio.timeout(limits.stalled_seconds):
                    await connection.drained()
                part = await in_thread(partial(file.read, min(length, limits.chunk_bytes)))
            if length and connection.is_open:
                raise OSError(f"the file is {length} bytes shorter than before")
            return await self._response(peer, connection)
        finally:
            connection.abort()

    async def _response(self, peer: Peer, connection: Connection) -> Response:
        """Wait as long as the member is heard: it may convert a large database for minutes."""
        seconds = self._limits.stalled_seconds
        while peer.connected_since is not None:
            with suppress(TimeoutError):
                await asyncio.wait_for(connection.beginning(), seconds)
                break
        async with asyncio.timeout(seconds):
            return await connection.response(self._limits.max_request_bytes)


def _measure(beginning: bytes, file: BinaryIO) -> tuple[str, int]:
    """Return the digest and the length of a body."""
    digest = hashlib.sha256(beginning)
    while chunk := file.read(1 << 20):
        digest.update(chunk)
    length = len(beginning) + file.tell()
    file.seek(0)
    return digest_header(digest.digest()), length
