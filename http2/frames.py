"""Encodes HTTP/2 frames, with their constants (RFC 9113, sections 4, 6 and 7)."""

import struct
from enum import IntEnum
from typing import Final

PREFACE: Final = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

HEADER_BYTES: Final = 9
MAX_FRAME_BYTES: Final = 16_384
"""The largest payload of a frame, unless SETTINGS allow more; ours never do."""
MAX_WINDOW: Final = 2**31 - 1
MAX_STREAM_ID: Final = 2**31 - 1
DEFAULT_WINDOW: Final = 65_535

# Frame types. Plain integers, because they are compared for every frame.
DATA: Final = 0x0
HEADERS: Final = 0x1
PRIORITY: Final = 0x2
RST_STREAM: Final = 0x3
SETTINGS: Final = 0x4
PUSH_PROMISE: Final = 0x5
PING: Final = 0x6
GOAWAY: Final = 0x7
WINDOW_UPDATE: Final = 0x8
CONTINUATION: Final = 0x9

# Flags
ACK: Final = 0x1
END_STREAM: Final = 0x1
END_HEADERS: Final = 0x4
PADDED: Final = 0x8
PRIORITIZED: Final = 0x20


class ErrorCode(IntEnum):
    """Error codes of streams and connections (RFC 9113, section 7)."""

    NO_ERROR = 0x0
    PROTOCOL_ERROR = 0x1
    INTERNAL_ERROR = 0x2
    FLOW_CONTROL_ERROR = 0x3
    SETTINGS_TIMEOUT = 0x4
    STREAM_CLOSED = 0x5
    FRAME_SIZE_ERROR = 0x6
    REFUSED_STREAM = 0x7
    CANCEL = 0x8
    COMPRESSION_ERROR = 0x9
    CONNECT_ERROR = 0xA
    ENHANCE_YOUR_CALM = 0xB
    INADEQUATE_SECURITY = 0xC
    HTTP_1_1_REQUIRED = 0xD


class Setting(IntEnum):
    """Identifiers in SETTINGS (RFC 9113, section 6.5.2)."""

    HEADER_TABLE_SIZE = 0x1
    ENABLE_PUSH = 0x2
    MAX_CONCURRENT_STREAMS = 0x3
    INITIAL_WINDOW_SIZE = 0x4
    MAX_FRAME_SIZE = 0x5
    MAX_HEADER_LIST_SIZE = 0x6


_HEADER: Final = struct.Struct(">LBL")
_SETTING: Final = struct.Struct(">HL")
_UINT32: Final = struct.Struct(">L")

unpack_header = _HEADER.unpack_from
"""Read (length << 8 | type, flags, stream id with its reserved bit)."""
pack_header = _HEADER.pack
"""The reverse of ``unpack_header``."""


def header(length: int, kind: int, flags: int, stream_id: int) -> bytes:
    """Return the nine bytes before a payload."""
    return pack_header(length << 8 | kind, flags, stream_id)


def settings(values: dict[Setting, int]) -> bytes:
    """Return a SETTINGS frame."""
    payload = b"".join(_SETTING.pack(name, value) for name, value in values.items())
    return header(len(payload), SETTINGS, 0, 0) + payload


SETTINGS_ACK: Final = header(0, SETTINGS, ACK, 0)


def read_settings(payload: bytes) -> list[tuple[int, int]]:
    """Return the (name, value) pairs of a SETTINGS payload, in order."""
    return list(_SETTING.iter_unpack(payload))


def ping(data: bytes, flags: int = 0) -> bytes:
    """Return a PING frame with eight bytes of data. The ACK flag makes it an acknowledgment."""
    return header(8, PING, flags, 0) + data


def rst_stream(stream_id: int, code: ErrorCode) -> bytes:
    """Return an RST_STREAM frame."""
    return header(4, RST_STREAM, 0, stream_id) + _UINT32.pack(code)


def window_update(stream_id: int, increment: int) -> bytes:
    """Return a WINDOW_UPDATE frame; stream 0 is the connection."""
    return header(4, WINDOW_UPDATE, 0, stream_id) + _UINT32.pack(increment)


def goaway(last_stream_id: int, code: ErrorCode, text: str) -> bytes:
    """Return a GOAWAY frame; ``text`` tells the peer why."""
    payload = _UINT32.pack(last_stream_id) + _UINT32.pack(code) + text.encode()
    return header(len(payload), GOAWAY, 0, 0) + payload


def uint31(payload: bytes) -> int:
    """Decode four bytes whose highest bit is reserved."""
    number: int = _UINT32.unpack(payload)[0]
    return number & 0x7FFF_FFFF
