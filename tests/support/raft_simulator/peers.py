"""The peer transport of a simulated member, which uses the virtual network instead of sockets."""

import tempfile
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.raft.messages import Message

from .probes import current_member
from .violation import Violation


class VirtualPeers:
    """A stand-in for ``server_stub.peers.Peers``, in a cluster of current bundled members."""

    def __init__(self, *_: Any, snapshot_dir: Path, **__: Any) -> None:
        self._member = current_member()
        self._world = self._member.world
        self._directory = snapshot_dir
        self._receiving: set[int] = set()
        """The indexes of the snapshots that are being received."""

    def start(self, receiver: Any) -> None:
        """Deliver messages to the server's ``PeerMessages``."""
        self._receiver = receiver

    def set_members(self, urls: object) -> None:
        """Do nothing, because the network delivers by member ID."""

    def is_bundled(self, member_id: int) -> bool:
        return True

    def is_etcd(self, member_id: int, min_release: object) -> bool:
        return False

    def connected_since(self, member_id: int) -> float:
        return 0.0

    # Sending

    def send(self, messages: Iterable[Message]) -> None:
        member, world = self._member, self._world
        for number, message in enumerate(messages):
            member.point("between messages" if number else "before send")
            world.rules.sends(member, message)
            if not world.send(message) and world.random.random() < 0.3:
                world.clock.call_soon(self._receiver.unreachable, message.to)

    async def send_snapshot(self, message: Message, database: Path) -> bool:
        try:
            self._world.rules.sends(self._member, message)
        except Violation as violation:  # the caller would only log it
            self._world.clock.fail(violation)
        data = database.read_bytes()  # noqa: ASYNC240 (it takes no virtual time)
        ok = await self._world.send_snapshot(message, data)
        self._receiver.snapshot_status(message.to, ok)
        return ok

    # Receiving

    def receive(self, message: Message, database: bytes = b"") -> None:
        """Pass a message to the server. A ``MsgSnap`` comes with its ``database``."""
        if self._receiver.is_removed(message.sender):
            return
        self._world.trace.note(self._member.name, f"gets {_described(message)}")
        if message.snapshot is None or not self._receiver.needs_snapshot(message):
            self._receiver.step(message)
        elif (index := message.snapshot.metadata.index) not in self._receiving:
            self._receiving.add(index)
            path = Path(tempfile.mkdtemp(dir=self._directory), "bbolt")
            path.write_bytes(database)
            self._member.server.background.start(self._offer(message, index, path))

    async def _offer(self, message: Message, index: int, path: Path) -> None:
        await self._receiver.snapshot_arrived(message, path)
        self._receiving.remove(index)


def _described(message: Message) -> str:
    """Return a message as one line of text."""
    line = f"{raftpb.MessageType.Name(message.type)[3:]} from m{message.sender} t{message.term}"
    if message.entries:
        line += f" {message.index}/{message.log_term}+{len(message.entries)}"
    else:
        line += f" {message.index}/{message.log_term}"
    if message.reject:
        line += f" REJECT hint {message.reject_hint}"
    if message.snapshot is not None:
        line += f" snapshot {message.snapshot.metadata.index}"
    return f"{line} c{message.commit}"
