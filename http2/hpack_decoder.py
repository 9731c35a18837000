"""An HPACK decoder (RFC 7541).

grpc-go sends a different ``grpc-timeout`` with every call, so each of its header blocks must be
decoded. The hpack package's decoder costs more than the rest of a get, so only its static table and
its Huffman code are used here.
"""

from collections import deque
from typing import Final, TypeAlias

from hpack import HPACKError
from hpack.huffman_table import decode_huffman
from hpack.table import HeaderTable

Header: TypeAlias = tuple[bytes, bytes]

_STATIC: Final[tuple[Header, ...]] = HeaderTable.STATIC_TABLE
_FIRST_DYNAMIC: Final = len(_STATIC) + 1
_TABLE_BYTES: Final = 4096
"""The default of SETTINGS_HEADER_TABLE_SIZE, which neither side changes."""
_OVERHEAD_BYTES: Final = 32
"""Added to the size of each header (RFC 7541, 4.1)."""
_MAX_INTEGER_BITS: Final = 35


class HeaderBomb(Exception):
    """A header block that would decode to far more than the limit."""


class BadBlock(Exception):
    """An invalid header block, after which the HPACK tables of both sides differ."""


class Decoder:
    """The decoding state of one connection: its dynamic table."""

    def __init__(self, max_list_bytes: int) -> None:
        self._max_list_bytes = max_list_bytes
        self._table: deque[Header] = deque()
        """Newest first."""
        self._table_bytes = 0
        self._capacity_bytes = _TABLE_BYTES
        self.changes = 0
        """The number of changes to the table so far."""

    def decode(self, block: bytes) -> tuple[list[Header], int]:
        """Return the headers of a block and their size in bytes.

        Raises:
            HeaderBomb: The headers exceed ``max_list_bytes``.
            BadBlock: The block is invalid.
        """
        try:
            return self._decode(block)
        except IndexError as error:
            raise BadBlock("header block is truncated or has an unknown index") from error
        except HPACKError as error:
            raise BadBlock(str(error)) from error

    def _decode(self, block: bytes) -> tuple[list[Header], int]:
        headers: list[Header] = []
        at = size = 0
        while at < len(block):
            first = block[at]
            if first & 0x80:  # indexed (6.1)
                index, at = _integer(block, at, 0x7F)
                header = self._lookup(index)
            elif first & 0x40:  # literal that is added to the table (6.2.1)
                header, at = self._literal(block, at, 0x3F)
                self._add(header)
            elif first & 0x20:  # table size update (6.3)
                capacity, at = _integer(block, at, 0x1F)
                if headers or capacity > _TABLE_BYTES:
                    raise BadBlock(f"table size update to {capacity} is too late or too large")
                if capacity != self._capacity_bytes:
                    self._capacity_bytes = capacity
                    self._evict()
                continue
            else:  # literal that is not added (6.2.2 and 6.2.3)
                header, at = self._literal(block, at, 0x0F)
            headers.append(header)
            size += len(header[0]) + len(header[1]) + _OVERHEAD_BYTES
            if size > self._max_list_bytes:
                raise HeaderBomb(f"headers exceed {self._max_list_bytes} bytes")
        return headers, size

    def _lookup(self, index: int) -> Header:
        if index >= _FIRST_DYNAMIC:
            return self._table[index - _FIRST_DYNAMIC]
        if index == 0:
            raise BadBlock("header index 0 is invalid")
        return _STATIC[index - 1]

    def _literal(self, block: bytes, at: int, mask: int) -> tuple[Header, int]:
        index, at = _integer(block, at, mask)
        if index:
            name = self._lookup(index)[0]
        else:
            name, at = _string(block, at)
        value, at = _string(block, at)
        return (name, value), at

    def _add(self, header: Header) -> None:
        self._table.appendleft(header)
        self._table_bytes += len(header[0]) + len(header[1]) + _OVERHEAD_BYTES
        self._evict()

    def _evict(self) -> None:
        """Count a change, and drop the oldest entries until the table fits its capacity."""
        self.changes += 1
        while self._table_bytes > self._capacity_bytes:
            name, value = self._table.pop()
            self._table_bytes -= len(name) + len(value) + _OVERHEAD_BYTES


def _integer(block: bytes, at: int, mask: int) -> tuple[int, int]:
    """Return the integer whose prefix is the bits of `mask` (5.1), and the position after it."""
    number = block[at] & mask
    if number < mask:
        return number, at + 1
    for shift in range(0, _MAX_INTEGER_BITS, 7):
        at += 1
        number += (block[at] & 0x7F) << shift
        if block[at] < 0x80:
            return number, at + 1
    raise BadBlock("integer in header block is too long")


def _string(block: bytes, at: int) -> tuple[bytes, int]:
    """Return the string at `at` (5.2), and the position after it."""
    length, start = _integer(block, at, 0x7F)
    end = start + length
    if end > len(block):
        raise BadBlock("string in header block is truncated")
    data = block[start:end]
    return decode_huffman(data) if block[at] & 0x80 else data, end
