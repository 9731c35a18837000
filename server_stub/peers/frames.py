"""The formats of the two streams between members, without I/O. Numbers are 8 bytes, big-endian.

``message``: a length and a ``raftpb.Message``, again and again.

``msgapp`` has the messages with entries. The first byte of a frame says what follows:

    =  ==========================================================================
    0  nothing: a sign of life
    1  a short append: the number of entries, each with its length; commit index
    2  a length and a whole message
    =  ==========================================================================

A short append continues the frame before it, in the same term, so it needs no ids, terms or index.
Both sides keep the term and the last index, for each connection.

Source: etcd's server/etcdserver/api/rafthttp (msg_codec.go, msgappv2_codec.go).
"""

from __future__ import annotations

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
"""The names of the streams in their paths."""

NUMBER: Final = struct.Struct(">Q")
_SHORT_HEAD: Final = struct.Struct(">BQ")
_ALIVE, _SHORT, _WHOLE = range(3)
_MOST_IN_SHORT: Final = 6
"""More entries are read faster as one message, and are not larger: lengths are shorter there."""
_HEARTBEAT: Final = raftpb.Message(type=raftpb.MsgHeartbeat).SerializeToString()


def with_length(encoder: Encoder, message: Message) -> tuple[bytes, ...]:
    """Return a message behind its length, in parts."""
    head, entries = encoder.encode(message)
    return NUMBER.pack(len(head) + len(entries)), head, entries


class _Incomplete(Exception):
    """The data ends within a frame, which is known to go at least up to ``end``."""

    def __init__(self, end: int) -> None:
        self.end = end


class Format(ABC):
    """One connection's frames: a member either writes them or reads them."""

    SIGN_OF_LIFE: ClassVar[bytes]

    def __init__(self, encoder: Encoder, sender: int, target: int, max_frame_bytes: int) -> None:
        self._encoder = encoder
        self._sender = sender
        self._target = target
        self._max_frame_bytes = max_frame_bytes
        self._rest = bytearray()
        """The beginning of a frame."""
        self._needed_bytes = 0

    @abstractmethod
    def write(self, message: Message) -> Sequence[bytes]:
        """Return the next frame, in parts. It must be sent: later ones may depend on it."""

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
                f"a message of {self._needed_bytes} bytes or more, above {self._max_frame_bytes}:"
                " give all members the same --max-request-bytes"
            )
        return messages

    @abstractmethod
    def _read_frame(self, data: bytes, start: int) -> tuple[Message | None, int]:
        """Return the message at ``start``, None for a sign of life, and where its frame ends."""


class MessageFormat(Format):
    """The format of the stream ``message``. Its sign of life is a heartbeat from and to no one."""

    SIGN_OF_LIFE = NUMBER.pack(len(_HEARTBEAT)) + _HEARTBEAT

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
    """The format of the stream ``msgapp``."""

    SIGN_OF_LIFE = bytes([_ALIVE])
    _term = 0
    _index = 0

    def write(self, message: Message) -> Sequence[bytes]:
        entries = message.entries
        if not (
            message.index == self._index
            and message.term == message.log_term == self._term
            and message.type == raftpb.MsgApp
            and len(entries) <= _MOST_IN_SHORT
        ):
            self._continue_after(message)
            return bytes([_WHOLE]), *with_length(self._encoder, message)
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
        if kind == _ALIVE:
            return None, start + 1
        if kind != _WHOLE:
            raise BadMessage(f"a frame of unknown kind {kind}")
        end = _end_of_sized(data, start + 1)
        message = decode(data[start + 1 + NUMBER.size : end])
        check_plain(message, self._sender, self._target)
        self._continue_after(message)
        return message, end

    def _read_short(self, data: bytes, start: int) -> tuple[Message, int]:
        count, place = _number_at(data, start), start + NUMBER.size
        if (least := place + count * NUMBER.size) > len(data):
            raise _Incomplete(least)
        serialized = []
        for _ in range(count):
            end = _end_of_sized(data, place)
            serialized.append(data[place + NUMBER.size : end])
            place = end
        commit = _number_at(data, place)
        try:
            entries = list(map(raftpb.Entry.FromString, serialized))
        except DecodeError:
            raise BadMessage("an append with what is no entry") from None
        term, index = self._term, self._index
        self._index += count
        message = Message(
            raftpb.MsgApp, self._target, self._sender, term, term, index, entries or (), commit
        )
        return message, place + NUMBER.size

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
    """Return where the bytes end whose length is at ``start``."""
    end = start + NUMBER.size + _number_at(data, start)
    if end > len(data):
        raise _Incomplete(end)
    return end
