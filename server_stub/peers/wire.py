"""Conversion of Raft messages to and from serialized ``raftpb.Message``.

Entries make up most of the bytes and go to every follower, so they are serialized only once. This
works because protobuf merges concatenated messages.
"""

from typing import Any, Final

from google.protobuf.message import DecodeError

from ...protos import raftpb
from ..raft.messages import Message

_READ_INDEX_TYPES: Final = frozenset({raftpb.MsgReadIndex, raftpb.MsgReadIndexResp})
"""Types whose context is sent as a single entry. An etcd leader crashes on a request without it."""
_FORWARDED: Final = frozenset({raftpb.MsgProp, raftpb.MsgReadIndex, raftpb.MsgTransferLeader})
"""Types that an etcd follower may forward with another member as the sender."""


class BadMessage(Exception):
    """Invalid Raft message data, or a message that is not allowed on its connection.

    The text is a noun phrase that completes "the peer sent ...".
    """


class Encoder:
    """A message serializer that caches the last message's entries."""

    def __init__(self) -> None:
        self._entries: tuple[raftpb.Entry, ...] = ()
        self._encoded = b""

    def encode(self, message: Message) -> tuple[bytes, bytes]:
        """Serialize a message as two buffers, to be sent in order."""
        fields: dict[str, Any] = {
            "type": message.type,
            "to": message.to,
            "from": message.sender,
            "term": message.term,
            "logTerm": message.log_term,
            "index": message.index,
            "commit": message.commit,
            "vote": message.vote,
            "reject": message.reject,
            "rejectHint": message.reject_hint,
            "snapshot": message.snapshot,
        }
        if message.type in _READ_INDEX_TYPES:
            fields["entries"] = [raftpb.Entry(Data=message.context)]
        elif message.context:
            fields["context"] = message.context
        head = raftpb.Message(**fields).SerializeToString()
        return head, self._encode_entries(message) if message.entries else b""

    def _encode_entries(self, message: Message) -> bytes:
        entries = tuple(message.entries)
        if entries != self._entries:  # fast for identical objects
            self._entries = entries
            self._encoded = raftpb.Message(entries=entries).SerializeToString()
        return self._encoded


def decode(data: bytes) -> Message:
    """Decode a message, or raise ``BadMessage``."""
    try:
        read = raftpb.Message.FromString(data)
    except DecodeError:
        raise BadMessage("data that is not a raft message") from None
    kind, entries, context = read.type, list(read.entries), read.context
    if entries and kind in _READ_INDEX_TYPES:
        entries, context = [], entries[0].Data
    return Message(
        type=kind,
        to=read.to,
        sender=getattr(read, "from"),
        term=read.term,
        log_term=read.logTerm,
        index=read.index,
        entries=entries or (),
        commit=read.commit,
        vote=read.vote,
        reject=read.reject,
        reject_hint=read.rejectHint,
        context=context,
        # etcd 3.5 writes an empty snapshot into every message
        snapshot=read.snapshot if kind == raftpb.MsgSnap and read.HasField("snapshot") else None,
    )


def check_ends(message: Message, sender: int, target: int) -> None:
    """Raise ``BadMessage`` unless member ``sender`` may send this message to ``target``."""
    if message.to != target:
        raise BadMessage(f"a message to member {message.to:x}")
    if message.sender != sender and message.type not in _FORWARDED:
        raise BadMessage(f"a message on behalf of member {message.sender:x}")


def check_plain(message: Message, sender: int, target: int) -> None:
    """Check a message like :func:`check_ends`, and reject a MsgSnap, which needs its database."""
    check_ends(message, sender, target)
    if message.type == raftpb.MsgSnap:
        raise BadMessage("a snapshot without its database")
