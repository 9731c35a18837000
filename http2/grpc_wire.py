"""gRPC's encodings on top of HTTP/2: messages, timeouts, status texts and binary metadata.

Source: grpc/doc/PROTOCOL-HTTP2.md. The error texts are those of grpc-go, which etcd uses.
"""

import base64
import binascii
import re
import struct
import zlib
from typing import Final

from ..protos.errors import Code, Refusal, Refused

PREFIX_BYTES: Final = 5
_PREFIX: Final = struct.Struct(">BL")
unpack_prefix = _PREFIX.unpack_from
"""Read (whether it is compressed, length) from the beginning of a message."""
ENCODINGS: Final = ("identity", "gzip")
"""Of requests; replies are never compressed."""
MAX_STATUS_CHARACTERS: Final = 1024
"""Longer texts are truncated: clients limit metadata, and would lose the status code too."""

_TIMEOUT: Final = re.compile(r"([0-9]{1,8})([HMSmun])", re.ASCII)
_UNIT_SECONDS: Final = {"H": 3600.0, "M": 60.0, "S": 1.0, "m": 1e-3, "u": 1e-6, "n": 1e-9}
_ESCAPED: Final = re.compile(rb"%([0-9A-Fa-f]{2})")
_NOT_PRINTABLE: Final = re.compile(rb"[^\x20-\x24\x26-\x7e]")
_GZIP_WINDOW_BITS: Final = 31
_GZIP_MEMBERS: Final = 16
"""The most in one message, because each costs a copy of all that follow it."""


def timeout_seconds(text: str) -> float:
    """Decode a ``grpc-timeout``; raises ValueError if malformed."""
    match = _TIMEOUT.fullmatch(text)
    if match is None:
        raise ValueError(f"malformed grpc-timeout: {text!r}")
    return int(match[1]) * _UNIT_SECONDS[match[2]]


def percent_encode(text: str) -> bytes:
    """Encode a ``grpc-message``: UTF-8, with everything but printable ASCII as %XX."""
    if len(text) > MAX_STATUS_CHARACTERS:
        text = text[:MAX_STATUS_CHARACTERS] + "..."
    return _NOT_PRINTABLE.sub(lambda m: b"%%%02X" % m[0][0], text.encode("utf-8", "replace"))


def percent_decode(value: bytes) -> str:
    """Decode a ``grpc-message``; what is not valid stays as it is."""
    if b"%" in value:
        value = _ESCAPED.sub(lambda m: bytes((int(m[1], 16),)), value)
    return value.decode("utf-8", "replace")


def decode_binary(value: bytes) -> bytes:
    """Decode the value of a ``-bin`` key (base64, padded or not); raises ValueError."""
    first = value.partition(b",")[0].strip()
    try:
        return base64.b64decode(first + b"=" * (-len(first) % 4), validate=True)
    except binascii.Error as error:
        raise ValueError(str(error)) from error


def frame(message: bytes) -> bytes:
    """Prefix a message, uncompressed, with its length."""
    return _PREFIX.pack(0, len(message)) + message


def prefix(size: int) -> bytes:
    """Return the prefix of an uncompressed message of this size."""
    return _PREFIX.pack(0, size)


def whole_message(data: bytes, max_bytes: int) -> bytes | None:
    """Return the message if ``data`` is exactly one uncompressed message: the common case."""
    size = len(data) - PREFIX_BYTES
    if 0 <= size <= max_bytes and data[0] == 0 and int.from_bytes(data[1:5], "big") == size:
        return data[PREFIX_BYTES:]
    return None


class MessageReader:
    """Splits the data of a call into messages.

    Buffers at most one incomplete message of ``max_bytes``; a longer one is refused as soon as its
    prefix is read.
    """

    __slots__ = ("_buffer", "_encoding", "_max_bytes", "_need")

    def __init__(self, max_bytes: int, encoding: str = "identity") -> None:
        self._max_bytes = max_bytes
        self._encoding = encoding
        self._buffer = bytearray()
        self._need = PREFIX_BYTES

    @property
    def buffered_bytes(self) -> int:
        """Bytes of the incomplete message."""
        return len(self._buffer)

    @property
    def missing_bytes(self) -> int:
        """How many bytes it takes at least to complete the message, or its prefix."""
        return self._need - len(self._buffer) if self._buffer else 0

    def feed(self, data: bytes) -> list[bytes]:
        """Return the messages that ``data`` completes. Raises Refused on an invalid message."""
        if not self._buffer:
            return self._split(data)
        self._buffer += data
        if len(self._buffer) < self._need:
            return []
        buffered, self._buffer = self._buffer, bytearray()
        return self._split(memoryview(buffered))  # saves a copy of a large message

    def _split(self, data: bytes | memoryview) -> list[bytes]:
        messages: list[bytes] = []
        start, total = 0, len(data)
        self._need = PREFIX_BYTES
        while total - start >= PREFIX_BYTES:
            length = int.from_bytes(data[start + 1 : start + PREFIX_BYTES], "big")
            if length > self._max_bytes:
                raise _too_large("message", length, self._max_bytes)
            end = start + PREFIX_BYTES + length
            if end > total:
                self._need = PREFIX_BYTES + length
                break
            payload = bytes(data[start + PREFIX_BYTES : end])
            messages.append(self._decompress(data[start], payload))
            start = end
        if start < total:
            self._buffer += data[start:]
        return messages

    def _decompress(self, flag: int, payload: bytes) -> bytes:
        if flag == 0:
            return payload
        if flag != 1:
            text = f"grpc: received unexpected payload format {flag}"
            raise Refused(Refusal(Code.INTERNAL, text))
        if self._encoding == "identity":
            text = "grpc: compressed flag set with identity or empty encoding"
            raise Refused(Refusal(Code.INTERNAL, text))
        return _gunzip(payload, self._max_bytes)


def _gunzip(payload: bytes, max_bytes: int) -> bytes:
    """Decompress a message, which may consist of several gzip members (RFC 1952, 2.2)."""
    message = bytearray()
    for _ in range(_GZIP_MEMBERS):
        inflater = zlib.decompressobj(_GZIP_WINDOW_BITS)
        try:
            message += inflater.decompress(payload, max_bytes - len(message) + 1)
        except zlib.error as error:
            raise _not_inflated(str(error)) from error
        if len(message) > max_bytes:
            raise _too_large("message after decompression", len(message), max_bytes)
        if not inflater.eof:
            raise _not_inflated("unexpected EOF")
        payload = inflater.unused_data
        if not payload:
            return bytes(message)
    raise _not_inflated(f"more than {_GZIP_MEMBERS} members")


def _not_inflated(why: str) -> Refused:
    text = f"grpc: failed to decompress the received message: {why}"
    return Refused(Refusal(Code.INTERNAL, text))


def _too_large(what: str, size: int, limit: int) -> Refused:
    text = f"grpc: received {what} larger than max ({size} vs. {limit})"
    return Refused(Refusal(Code.RESOURCE_EXHAUSTED, text))
