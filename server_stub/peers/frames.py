"""Sans-I/O codecs for the two rafthttp stream types. Integers are 8 bytes, big-endian.

The ``message`` stream is a sequence of length-prefixed ``raftpb.Message``.

The ``msgapp`` stream carries the messages with entries. The first byte of a frame is its type:

    =  ======================================================================================
    0  a link heartbeat, with no payload
    1  a short append: the entry count, the length-prefixed entries, and the commit index
    2  a full, length-prefixed message
    =  ======================================================================================

A short append continues the previous frame in the same term, so it omits the IDs, terms and index.
Both ends of a connection track the term and the last index.

Source: etcd's server/etcdserver/api/rafthttp (msg_codec.go, msgappv2_codec.go).
"""

import struct
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from typing import ClassVar, Final

from google.protobuf.message import DecodeError

from ...protos import raftpb
from ..raft.messages import NO_MEMBER, Message
from .wire import BadMessage, Encoder, check_plain, decode

MESSAGES: Final = "message"
APPENDS: Final = "msgapp"
"""The stream types, as they appear in URL paths."""

NUMBER: Final = struct.Struct(">Q")
_SHORT_HEAD: Final = struct.Struct(">BQ")
_LINK_HEARTBEAT, _SHORT, _FULL = range(3)
_MAX_SHORT_ENTRIES: Final = 6
"""With more entries, a full message decodes faster, and its varint lengths keep it as small."""
_HEARTBEAT: Final = raftpb.Message(type=raftpb.MsgHeartbeat).SerializeToString()


def with_length(encoder: Encoder, message: Message) -> tuple[bytes, ...]:
    """Return the buffers of a length-prefixed message."""
    head, entries = encoder.encode(message)
    return NUMBER.pack(len(head) + len(entries)), head, entries


class _Incomplete(Exception):
    """The data ends inside a frame that extends at least to offset ``end``."""

    def __init__(self, end: int) -> None:
        self.end = end


class Format(ABC):
    """The codec of one stream connection. An instance either writes or reads."""

    LINK_HEARTBEAT: ClassVar[bytes]

    def __init__(self, encoder: Encoder, sender: int, target: int, max_frame_bytes: int) -> None:
        self._encoder = encoder
        self._sender = sender
        self._target = target
        self._max_frame_bytes = max_frame_bytes
        self._rest = bytearray()
        """The buffered start of an incomplete frame."""
        self._needed_bytes = 0

    @abstractmethod
    def write(self, message: Message) -> Sequence[bytes]:
        """Return the next frame's buffers, which must be sent because later frames depend on it."""

    def read(self, data: bytes) -> Sequence[Message]:
        """Return the messages that ``data`` completes. Raises ``BadMessage``."""
        if self._rest:
            self._rest += data
            if len(self._rest) < self._needed_bytes:
                return ()
            data = bytes(self._rest)
            self._rest.clear()
        messages, start = [], 0
        try:
            while start < len(data):
                message, start = self._read_frame(data, start)
                if message is not None:
                    messages.append(message)
        except _Incomplete as incomplete:
            self._needed_bytes = incomplete.end - start
            self._rest += data[start:]
        if self._rest and self._needed_bytes > self._max_frame_bytes:
            raise BadMessage(
                f"a message of at least {self._needed_bytes} bytes, over the limit of"
                f" {self._max_frame_bytes}: use the same --max-request-bytes on all members"
            )
        return messages

    @abstractmethod
    def _read_frame(self, data: bytes, start: int) -> tuple[Message | None, int]:
        """Return the message at ``start``, or None for a link heartbeat, and the frame's end."""


class MessageFormat(Format):
    """The ``message`` stream codec. Its link heartbeat is a MsgHeartbeat without member IDs."""

    LINK_HEARTBEAT = NUMBER.pack(len(_HEARTBEAT)) + _HEARTBEAT

    def write(self, message: Message) -> Sequence[bytes]:
        return with_length(self._encoder, message)

    def _read_frame(self, data: bytes, start: int) -> tuple[Message | None, int]:
        end = _end_of_sized(data, start)
        message = decode(data[start + NUMBER.size : end])
        if message.to == NO_MEMBER and message.type == raftpb.MsgHeartbeat:
            return None, end
        check_plain(message, self._sender, self._target)
        return message, end


class AppendFormat(Format):
    """The ``msgapp`` stream codec."""

    LINK_HEARTBEAT = bytes([_LINK_HEARTBEAT])
    _term = 0
    _index = 0

    def write(self, message: Message) -> Sequence[bytes]:
        entries = message.entries
        if not (
            message.index == self._index
            and message.term == message.log_term == self._term
            and message.type == raftpb.MsgApp
            and len(entries) <= _MAX_SHORT_ENTRIES
        ):
            self._continue_after(message)
            return bytes([_FULL]), *with_length(self._encoder, message)
        parts = [_SHORT_HEAD.pack(_SHORT, len(entries))]
        for entry in entries:
            data = entry.SerializeToString()
            parts += NUMBER.pack(len(data)), data
        parts.append(NUMBER.pack(message.commit))
        self._index += len(entries)
        return parts

    def _read_frame(self, data: bytes, start: int) -> tuple[Message | None, int]:
        kind = data[start]
        if kind == _SHORT:
            return self._read_short(data, start + 1)
        if kind == _LINK_HEARTBEAT:
            return None, start + 1
        if kind != _FULL:
            raise BadMessage(f"a frame of unknown type {kind}")
        end = _end_of_sized(data, start + 1)
        message = decode(data[start + 1 + NUMBER.size : end])
        check_plain(message, self._sender, self._target)
        self._continue_after(message)
        return message, end

    def _read_short(self, data: bytes, start: int) -> tuple[Message, int]:
        count, offset = _number_at(data, start), start + NUMBER.size
        if (min_end := offset + count * NUMBER.size) > len(data):
            raise _Incomplete(min_end)
        serialized = []
        for _ in range(count):
            end = _end_of_sized(data, offset)
            serialized.append(data[offset + NUMBER.size : end])
            offset = end
        commit = _number_at(data, offset)
        try:
            entries = list(map(raftpb.Entry.FromString, serialized))
        except DecodeError:
            raise BadMessage("an append with an invalid entry") from None
        term, index = self._term, self._index
        self._index += count
        message = Message(
            raftpb.MsgApp, self._target, self._sender, term, term, index, entries or (), commit
        )
        return message, offset + NUMBER.size

    def _continue_after(self, message: Message) -> None:
        self._term = message.term
        self._index = message.entries[-1].Index if message.entries else message.index


FORMATS: Final[Mapping[str, type[Format]]] = {MESSAGES: MessageFormat, APPENDS: AppendFormat}


def _number_at(data: bytes, start: int) -> int:
    if start + NUMBER.size > len(data):
        raise _Incomplete(start + NUMBER.size)
    number: int = NUMBER.unpack_from(data, start)[0]
    return number


def _end_of_sized(data: bytes, start: int) -> int:
    """Return the end offset of the length-prefixed field at ``start``."""
    end = start + NUMBER.size + _number_at(data, start)
    if end > len(data):
        raise _Incomplete(end)
    return end
