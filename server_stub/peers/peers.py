"""The transport of one member: its connections to and from the others."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Collection, Iterable, Mapping, Sequence
from http import HTTPStatus
from pathlib import Path
from typing import Final

from ..client_certificates import ANY_CALLER, CallerRules
from ..raft.messages import Message
from ..version import SERVER_VERSION, Release
from .connection import Connection, Request, Response
from .context import TransportContext
from .frames import FORMATS
from .headers import TARGET, Caller, Identity, Program, Rejected
from .http_client import Questions
from .http_handlers import NOT_FOUND, Answers, check_method
from .limits import PeerLimits
from .listener import Listener
from .peer import Peer
from .pipeline import MESSAGE
from .receiver import PeerUnreachable, Receiver
from .snapshot_receiver import SnapshotReceiver
from .snapshot_sender import SNAPSHOT, SnapshotSender
from .streams import STREAMS
from .traffic import Traffic
from .wire import BadMessage, check_plain, decode

_TICKS: Final = 0.25, 1.0
"""Bounds in seconds, because machines may be busy and members configured differently."""


class Peers:
    """Exchanges messages, questions and snapshots with the other members, of either kind.

    Not thread-safe: call it on the loop's thread.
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
        """``snapshot_dir`` is where received snapshots are stored. A stream on which nothing
        arrives for about three election timeouts is closed. ``callers`` says which certificates
        may be shown.
        """
        self._context = TransportContext(
            Identity(own_id, cluster_id, server_version),
            limits or PeerLimits(),
            min(max(election_timeout_seconds / 2, _TICKS[0]), _TICKS[1]),
            tls_client,
        )
        self._listener = Listener(self._context, self._serve, tls_server, callers)
        self._answers = Answers(self._context)
        self._snapshot_receiver = SnapshotReceiver(self._context, snapshot_dir)
        self._snapshot_sender = SnapshotSender(self._context)
        self._peers: dict[int, Peer] = {}
        self._ticking: asyncio.TimerHandle
        self._tick()

    # Life

    def start(self, receiver: Receiver) -> None:
        """Pass on to ``receiver`` what arrives; call it before :meth:`listen` and the rest."""
        self._context.receiver = receiver

    async def listen(self, urls: Iterable[str]) -> list[tuple[str, int]]:
        """Accept connections at these URLs; return the hosts and ports bound, e.g. for port 0.

        Raises ``OSError``, or ValueError for an unusable URL.
        """
        return [await self._listener.listen(url) for url in urls]

    def set_members(self, members: Mapping[int, Sequence[str]]) -> None:
        """Connect to these members, and to no others: peer URLs by id, also of this one."""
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
        """Send what is buffered, and close every connection. The receiver is not called any more.

        When it returns, no task, socket or unfinished file is left.
        """
        self._context.closing = True
        self._ticking.cancel()
        self._listener.close()
        for peer_id in list(self._peers):
            self._forget(peer_id)
        await self._context.close()

    # To others

    def send(self, messages: Iterable[Message]) -> None:
        """Send messages, each to its member ``to``; never blocks. Snapshots: ``send_snapshot``.

        Messages that cannot be sent are dropped; afterwards ``Receiver.unreachable`` is called.
        """
        context = self._context
        for message in messages:
            peer = self._peers.get(message.to)
            if peer is not None and peer.send(message):
                continue
            if peer is not None:
                context.traffic[message.to].dropped_messages += 1
            context.report_unreachable(message.to)

    def ask(self, peer_id: int) -> Questions:
        """Return what can be asked of a member. Raises ``PeerUnreachable``."""
        if self.connected_since(peer_id) is None:
            raise PeerUnreachable(f"not connected to member {peer_id:x}")
        return self._peers[peer_id].questions

    async def send_snapshot(self, message: Message, database: Path) -> bool:
        """Send a ``MsgSnap`` with a bbolt file; return whether the member has accepted it.

        ``Receiver.snapshot_status`` is called before.
        """
        peer = self._peers.get(message.to)
        ok = peer is not None and await self._snapshot_sender.send(peer, message, database)
        if not self._context.closing:
            self._context.receiver.snapshot_status(message.to, ok)
        return ok

    # State

    def connected_since(self, peer_id: int) -> float | None:
        """Return since when a member is heard (``time.monotonic``); None: it is not."""
        peer = self._peers.get(peer_id)
        return peer.connected_since if peer is not None else None

    async def until_connected(self, peer_ids: Collection[int], count: int) -> None:
        """Wait until there are connections to so many of these members."""
        while sum(self.connected_since(each) is not None for each in peer_ids) < count:
            await self._context.connections_changed.wait()

    async def until_disconnected(self, peer_id: int) -> None:
        """Wait until there is no connection to a member."""
        while self.connected_since(peer_id) is not None:
            await self._context.connections_changed.wait()

    def release(self, peer_id: int) -> Release | None:
        """Return the release that a member runs; None: it is away, and may return with another."""
        if self.connected_since(peer_id) is None:
            return None
        program = self._peers[peer_id].program
        return program.release if program is not None else None

    def program(self, peer_id: int) -> Program | None:
        """Return the program that a member last identified itself as, or None."""
        peer = self._peers.get(peer_id)
        return None if peer is None else peer.program

    def is_legacy(self, peer_id: int) -> bool:
        """Return whether a member last identified itself as an earlier bundled server."""
        program = self.program(peer_id)
        return program is not None and program.is_legacy

    def is_bundled(self, peer_id: int) -> bool:
        """Return whether a member has said that it runs this server, and not etcd."""
        peer = self._peers.get(peer_id)
        return peer is not None and peer.is_bundled

    @property
    def traffic(self) -> Mapping[int, Traffic]:
        """The counters, by member id."""
        return self._context.traffic

    def _tick(self) -> None:
        """Check all connections, twice in an election timeout."""
        for peer_id, peer in list(self._peers.items()):
            peer.tick()
            if not peer.is_member and peer.connected_since is None:
                self._forget(peer_id)
        loop = asyncio.get_running_loop()
        self._ticking = loop.call_later(self._context.tick_seconds, self._tick)

    def _forget(self, peer_id: int) -> None:
        peer = self._peers.pop(peer_id)
        peer.close()
        if not peer.is_member:  # it may have invented its id
            del self._context.traffic[peer_id]
        self._context.connection_changed()

    # From others

    async def _serve(self, connection: Connection, request: Request) -> Response | None:
        """Return the answer to a request; None: it has become a stream. Raises ``Rejected``."""
        if request.path.startswith(STREAMS):
            return self._serve_stream(connection, request)
        if request.path not in (MESSAGE.path, SNAPSHOT.path):
            return await self._answers.answer(connection, request)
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

    def _serve_stream(self, connection: Connection, request: Request) -> Response | None:
        kind = request.path.removeprefix(STREAMS).partition("/")[0]
        if kind not in FORMATS:
            return NOT_FOUND
        check_method(request, "GET")
        caller = self._admit(request)
        peer = self._peers.get(caller.id)
        if peer is None or not peer.is_member:  # its addition may not be applied here yet
            return Response.saying(HTTPStatus.NOT_FOUND, "error sender not found")
        self._context.identity.check_target(request.headers.get(TARGET, ""))
        peer.write_stream(connection, kind)
        peer.heard(caller.program)
        return None

    async def _receive_message(self, connection: Connection, sender: int) -> Response:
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
        """Return who has sent a message. A leader may be newer than this member's list."""
        if caller.id not in self._peers:
            unknown = sum(not peer.is_member for peer in self._peers.values())
            if unknown >= self._context.limits.max_unknown_members:
                raise Rejected(HTTPStatus.SERVICE_UNAVAILABLE, "too many unknown members call")
            self._peers[caller.id] = Peer(self._context, caller.id, caller.urls)
        return self._peers[caller.id]
