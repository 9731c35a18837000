"""Record framing for the write-ahead log, byte-compatible with etcd.

A frame consists of an 8-byte little-endian length field, a ``walpb.Record``, and padding to a
multiple of 8 bytes. The low 56 bits of the length field hold the record's size. If there is
padding, the top byte is ``0x80 | padding``.

A record's ``crc`` is the running CRC-32C of all record data up to and including its own. The
checksum spans segments, because each segment starts with a record that carries it over.
"""

import struct
from collections.abc import Callable, Iterable
from enum import IntEnum
from typing import BinaryIO, Final, cast

import google_crc32c
from google.protobuf.message import DecodeError

from ...protos import walpb

extend_crc = cast("Callable[[int, bytes], int]", google_crc32c.extend)
"""Extend a running CRC-32C with more data."""

SECTOR_BYTES: Final = 512
"""The size of an atomic disk write."""
LENGTH_BYTES: Final = 8


class RecordType(IntEnum):
    """The type of a record's data."""

    METADATA = 1
    """An ``etcdserverpb.Metadata`` that identifies the log's owner. All segments have the same."""
    ENTRY = 2
    """A ``raftpb.Entry``."""
    STATE = 3
    """A ``raftpb.HardState``."""
    CRC = 4
    """The running checksum at the end of the previous segment, without data."""
    SNAPSHOT = 5
    """A ``walpb.Snapshot``, which marks that a snapshot on disk covers the log up to its index."""


_KNOWN_TYPES: Final = frozenset(int(kind) for kind in RecordType)


class BadRecord(Exception):
    """An incomplete or invalid record at ``offset``.

    ``torn`` is true if the record looks like a write interrupted by a crash or power loss, because
    it runs past the end of the file or has an unwritten sector. A record that is fully written but
    invalid is corrupt, not torn.
    """

    def __init__(self, offset: int, reason: str, *, torn: bool, past_end: bool = False) -> None:
        super().__init__(f"offset {offset}: {reason}")
        self.offset = offset
        self.reason = reason
        self.torn = torn
        self.past_end = past_end


_pack_length = struct.Struct("<Q").pack
_PADDINGS: Final = tuple(bytes(size) for size in range(8))
_LOW_7_BITS: Final = tuple(bytes((low | 128,)) for low in range(128))
_LOW_14_BITS: Final = tuple(low + high for high in _LOW_7_BITS for low in _LOW_7_BITS)
_ONE_BYTE: Final = tuple(bytes((value,)) for value in range(128))


def _varint(value: int) -> bytes:
    """Encode an unsigned integer as a protobuf varint."""
    encoded = bytearray()
    while value > 127:
        encoded.append(value & 127 | 128)
        value >>= 7
    encoded.append(value)
    return bytes(encoded)


class RecordEncoder:
    """A record framer with the running checksum. A log uses one encoder for all its segments."""

    __slots__ = ("crc",)

    def __init__(self, crc: int = 0) -> None:
        self.crc = crc

    def frame(self, kind: RecordType, data: bytes) -> bytes:
        """Frame one record."""
        return self.frames(kind, (data,))[0]

    def frames(self, kind: RecordType, payloads: Iterable[bytes]) -> list[bytes]:
        """Frame one record for each item of ``payloads``.

        The records are serialized by hand. Compared with protobuf, that saves a fifth of the time
        per batch, and it emits zero-valued fields as etcd's encoder does.
        """
        head = b"\x08%c\x10" % kind
        crc = self.crc
        framed: list[bytes] = []
        add = framed.append
        for data in payloads:
            crc = extend_crc(crc, data)
            high = crc >> 28
            if high:
                crc_varint = _LOW_14_BITS[crc & 16383] + _LOW_14_BITS[crc >> 14 & 16383]
                crc_varint += _ONE_BYTE[high]
            else:
                crc_varint = _varint(crc)
            length = len(data)
            length_varint = _ONE_BYTE[length] if length < 128 else _varint(length)
            size = 4 + len(crc_varint) + len(length_varint) + length
            padding = -size & 7
            field = size | (0x80 | padding) << 56 if padding else size
            add(
                b"%b%b%b\x1a%b%b%b"
                % (_pack_length(field), head, crc_varint, length_varint, data, _PADDINGS[padding])
            )
        self.crc = crc
        return framed

    def frame_crc(self) -> bytes:
        """Frame a segment's first record, which carries over the running checksum."""
        body = b"\x08%c\x10%b" % (RecordType.CRC, _varint(self.crc))
        padding = -len(body) & 7
        field = len(body) | (0x80 | padding) << 56 if padding else len(body)
        return _pack_length(field) + body + _PADDINGS[padding]


class RecordDecoder:
    """A sequential reader that verifies one segment's records against the running checksum."""

    def __init__(self, file: BinaryIO, size: int, crc: int, offset: int = 0) -> None:
        self._file = file
        self._size = size
        self.crc = crc
        self.offset = offset
        """The offset of the next record, which is also the end of the last valid one."""
        file.seek(offset)

    def next(self) -> walpb.Record | None:
        """Read the next record, or return None at EOF or at the preallocated zeros.

        Raises:
            BadRecord: The data at the current offset is not a valid record.
        """
        start = self.offset
        field = self._file.read(LENGTH_BYTES)
        if not field.strip(b"\0"):
            return None
        size, padding = self._sizes(start, field)
        body = self._file.read(size + padding)
        try:
            record = walpb.Record.FromString(body[:size])
            self._check(record)
        except (DecodeError, ValueError) as error:
            reason = "malformed record" if isinstance(error, DecodeError) else str(error)
            torn = has_unwritten_sector(start, field + body[:size])
            raise BadRecord(start, reason, torn=torn) from None
        self.offset = start + LENGTH_BYTES + size + padding
        return record

    def _sizes(self, start: int, field: bytes) -> tuple[int, int]:
        """Decode a length field into the sizes of the record and its padding."""
        if len(field) < LENGTH_BYTES:
            raise BadRecord(start, "truncated length field", torn=True, past_end=True)
        top = field[7]
        size = int.from_bytes(field[:7], "little")
        if top & 0x78 or (top and not top & 0x80):
            raise BadRecord(start, "invalid length field", torn=False)
        padding = top & 7
        if size + padding > self._size - start - LENGTH_BYTES:
            raise BadRecord(start, "runs past the end of the file", torn=True, past_end=True)
        return size, padding

    def _check(self, record: walpb.Record) -> None:
        """Verify a record and advance the running checksum. Raises ``ValueError``."""
        if record.type == RecordType.CRC:
            if self.crc not in (0, record.crc) or record.data:
                raise ValueError("checksum does not match the previous segment")
            self.crc = record.crc
            return
        crc = extend_crc(self.crc, record.data)
        if crc != record.crc:
            raise ValueError(f"checksum mismatch: stored {record.crc:08x}, computed {crc:08x}")
        if record.type not in _KNOWN_TYPES:
            raise ValueError(f"unknown record type {record.type}")
        self.crc = crc


def has_unwritten_sector(start: int, frame: bytes) -> bool:
    """Return whether ``frame``, at file offset ``start``, is all zeros within any one sector.

    Segments are preallocated with zeros, and a torn write leaves whole sectors unwritten. etcd uses
    the same test.
    """
    cut = SECTOR_BYTES - start % SECTOR_BYTES
    sectors = [frame[:cut]]
    sectors += [frame[at : at + SECTOR_BYTES] for at in range(cut, len(frame), SECTOR_BYTES)]
    return any(not sector.strip(b"\0") for sector in sectors if sector)
