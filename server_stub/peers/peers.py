"""The peer transport of one member."""

import asyncio
import ssl
from collections.abc import Collection, Iterable, Mapping, Sequence
from http import HTTPStatus
from pathlib import Path
from typing import Final

from ..client_certificates import ANY_CALLER, CallerRules
from ..raft.messages import Message
from ..version import SERVER_VERSION, Release
from .connection import PeerConnection, Request, Response
from .context import TransportContext
from .frames import FORMATS
from .headers import TARGET, Caller, Identity, Program, Rejected
from .http_client import PeerClient
from .http_handlers import NOT_FOUND, PeerHandlers, check_method
from .limits import PeerLimits
from .listener import PeerListener
from .peer import Peer
from .pipeline import MESSAGE
from .receiver import PeerUnreachable, Receiver
from .snapshot_receiver import SnapshotReceiver
from .snapshot_sender import SNAPSHOT, SnapshotSender
from .streams import STREAMS
from .traffic import Traffic
from .wire import BadMessage, check_plain, decode

_TICKS: Final = 0.25, 1.0
"""Bounds of the tick in seconds, which allow for busy hosts and differently configured members."""


class Peers:
    """The transport for Raft messages, snapshots and requests to bundled and etcd members.

    It is not thread-safe. Call it on the event loop thread.
    """

    def __init__(
        self,
        own_id: int,
        cluster_id: int,
        *,
        snapshot_dir: Path,
        election_timeout_seconds: float = 1.0,
        tls_server: ssl.SSLContext | None = None,
        tls_client: ssl.SSLContext | None = None,
        callers: CallerRules = ANY_CALLER,
        server_version: str = SERVER_VERSION,
        limits: PeerLimits | None = None,
    ) -> None:
        """Create the transport.

        Received snapshots are stored in ``snapshot_dir``. A stream is closed after about three
        election timeouts of silence. ``callers`` restricts the accepted peer certificates.
        """
        self._context = TransportContext(
            Identity(own_id, cluster_id, server_version),
            limits or PeerLimits(),
            min(max(election_timeout_seconds / 2, _TICKS[0]), _TICKS[1]),
            tls_client,
        )
        self._listener = PeerListener(self._context, self._serve, tls_server, callers)
        self._handlers = PeerHandlers(self._context)
        self._snapshot_receiver = SnapshotReceiver(self._context, snapshot_dir)
        self._snapshot_sender = SnapshotSender(self._context)
        self._peers: dict[int, Peer] = {}
        self._ticking: asyncio.TimerHandle
        self._tick()

    # Lifecycle

    def start(self, receiver: Receiver) -> None:
        """Set the receiver for incoming traffic. Call this before any other method."""
        self._context.receiver = receiver

    async def listen(self, urls: Iterable[str]) -> list[tuple[str, int]]:
        """Listen on these URLs, and return the bound hosts and ports (useful with port 0).

        Raises ``OSError``, or ``ValueError`` for an invalid URL.
        """
        return [await self._listener.listen(url) for url in urls]

    def set_members(self, members: Mapping[int, Sequence[str]]) -> None:
        """Connect to exactly these members, given as peer URLs by ID, including this member's."""
        context, identity = self._context, self._context.identity
        if context.closing:
            return
        identity.urls = members.get(identity.id, identity.urls)
        for peer_id, peer in list(self._peers.items()):
            if peer_id not in members and (peer.is_member or context.receiver.is_removed(peer_id)):
                self._forget(peer_id)
        for peer_id in members.keys() - {identity.id}:
            if peer_id not in self._peers:
                self._peers[peer_id] = Peer(context, peer_id, members[peer_id])
            self._peers[peer_id].follow(members[peer_id])

    async def close(self) -> None:
        """Flush and close all connections, and stop calling the receiver.

        No task, socket or partial file remains when this returns.
        """
        self._context.closing = True
        self._ticking.cancel()
        self._listener.close()
        for peer_id in list(self._peers):
            self._forget(peer_id)
        await self._context.close()

    # Outgoing

    def send(self, messages: Iterable[Message]) -> None:
        """Send Raft messages without blocking. Use :meth:`send_snapshot` for snapshots.

        A message that cannot be sent is dropped, and ``Receiver.unreachable`` is called later.
        """
        context = self._context
        for message in messages:
            peer = self._peers.get(message.to)
            if peer is not None and peer.send(message):
                continue
            if peer is not None:
                context.traffic[message.to].dropped_messages += 1
            context.report_unreachable(message.to)

    def ask(self, peer_id: int) -> PeerClient:
        """Return the request client for a member. Raises ``PeerUnreachable`` if disconnected."""
        if self.connected_since(peer_id) is None:
            raise PeerUnreachable(f"not connected to member {peer_id:x}")
        return self._peers[peer_id].client

    async def send_snapshot(self, message: Message, database: Path) -> bool:
        """Send a ``MsgSnap`` with a bbolt file, and return whether the member accepted it.

        ``Receiver.snapshot_status`` is called before this returns.
        """
        peer = self._peers.get(message.to)
        ok = peer is not None and await self._snapshot_sender.send(peer, message, database)
        if not self._context.closing:
            self._context.receiver.snapshot_status(message.to, ok)
        return ok

    # State

    def connected_since(self, peer_id: int) -> float | None:
        """Return the monotonic time at which a member connected, or None if disconnected."""
        peer = self._peers.get(peer_id)
        return peer.connected_since if peer is not None else None

    async def until_connected(self, peer_ids: Collection[int], count: int) -> None:
        """Wait until at least ``count`` of these members are connected."""
        while sum(self.connected_since(each) is not None for each in peer_ids) < count:
            await self._context.connections_changed.wait()

    async def until_disconnected(self, peer_id: int) -> None:
        """Wait until a member is disconnected."""
        while self.connected_since(peer_id) is not None:
            await self._context.connections_changed.wait()

    def release(self, peer_id: int) -> Release | None:
        """Return a member's release, or None while it is disconnected and could be upgrading."""
        if self.connected_since(peer_id) is None:
            return None
        program = self._peers[peer_id].program
        return program.release if program is not None else None

    def program(self, peer_id: int) -> Program | None:
        """Return the program that a member last identified itself as, or None."""
        peer = self._peers.get(peer_id)
        return None if peer is None else peer.program

    def is_bundled(self, peer_id: int) -> bool:
        """Return whether a member has identified itself as a bundled member."""
        peer = self._peers.get(peer_id)
        return peer is not None and peer.is_bundled

    def is_etcd(self, peer_id: int, min_release: Release = (0, 0)) -> bool:
        """Return whether a member last identified itself as an etcd of ``min_release`` or later."""
        program = self.program(peer_id)
        return program is not None and not program.is_bundled and program.release >= min_release

    @property
    def traffic(self) -> Mapping[int, Traffic]:
        """The traffic statistics by member ID."""
        return self._context.traffic

    def _tick(self) -> None:
        """Check all connections. This runs about twice per election timeout."""
        for peer_id, peer in list(self._peers.items()):
            peer.tick()
            if not peer.is_member and peer.connected_since is None:
                self._forget(peer_id)
        loop = asyncio.get_running_loop()
        self._ticking = loop.call_later(self._context.tick_seconds, self._tick)

    def _forget(self, peer_id: int) -> None:
        peer = self._peers.pop(peer_id)
        peer.close()
        if not peer.is_member:  # an unknown sender's ID may be made up
            del self._context.traffic[peer_id]
        self._context.connection_changed()

    # Incoming

    async def _serve(self, connection: PeerConnection, request: Request) -> Response | None:
        """Return a request's response, or None if it became a stream. Raises ``Rejected``."""
        if request.path.startswith(STREAMS):
            return self._serve_stream(connection, request)
        if request.path not in (MESSAGE.path, SNAPSHOT.path):
            return await self._handlers.handle(connection, request)
        check_method(request, "POST")
        caller = self._admit(request)
        self._peer_for(caller).heard(caller.program)
        try:
            if request.path == SNAPSHOT.path:
                return await self._snapshot_receiver.receive(connection, request, caller.id)
            return await self._receive_message(connection, caller.id)
        except BadMessage as error:
            if caller.id in self._context.traffic:
                self._context.traffic[caller.id].receive_failures += 1
            text = f"member {caller.id:x} sent {error}"
            raise Rejected(HTTPStatus.BAD_REQUEST, text) from None

    def _serve_stream(self, connection: PeerConnection, request: Request) -> Response | None:
        kind = request.path.removeprefix(STREAMS).partition("/")[0]
        if kind not in FORMATS:
            return NOT_FOUND
        check_method(request, "GET")
        caller = self._admit(request)
        peer = self._peers.get(caller.id)
        if peer is None or not peer.is_member:  # the peer's addition may not be applied here yet
            return Response.plain_text(HTTPStatus.NOT_FOUND, "error sender not found")
        self._context.identity.check_target(request.headers.get(TARGET, ""))
        peer.write_stream(connection, kind)
        peer.heard(caller.program)
        return None

    async def _receive_message(self, connection: PeerConnection, sender: int) -> Response:
        context = self._context
        traffic = context.traffic[sender]
        async with asyncio.timeout(context.limits.stalled_seconds):
            body = await connection.body(context.limits.max_frame_bytes)
        traffic.received_bytes += len(body)
        message = decode(body)
        check_plain(message, sender, context.identity.id)
        context.receiver.step(message)
        return Response(HTTPStatus.NO_CONTENT)

    def _admit(self, request: Request) -> Caller:
        caller = self._context.identity.admit(request.headers)
        if self._context.receiver.is_removed(caller.id):
            raise Rejected(
                HTTPStatus.GONE,
                "removed member",
                f"member {caller.id:x} was removed from the cluster",
                event="rejected stream from remote peer because it was removed",
            )
        return caller

    def _peer_for(self, caller: Caller) -> Peer:
        """Return the sender's Peer. The leader may not be in the local member list yet."""
        if caller.id not in self._peers:
            unknown = sum(not peer.is_member for peer in self._peers.values())
            if unknown >= self._context.limits.max_unknown_members:
                raise Rejected(HTTPStatus.SERVICE_UNAVAILABLE, "too many unknown members")
            self._peers[caller.id] = Peer(self._context, caller.id, caller.urls)
        return self._peers[caller.id]
