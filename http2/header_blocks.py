"""HPACK (RFC 7541): decodes and encodes header blocks.

After its first call a peer usually sends its headers as a few indices into the HPACK table, so
decoded headers are cached by the bytes of their block, until the table changes. What is sent does
not use the table, so that its blocks are constants.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import Final

from .hpack_decoder import Decoder, Header

_CACHED_BLOCKS: Final = 256
_CACHED_BLOCK_BYTES: Final = 512
_STATIC: Final = {
    (b":method", b"POST"): b"\x83",
    (b":scheme", b"http"): b"\x86",
    (b":scheme", b"https"): b"\x87",
    (b":status", b"200"): b"\x88",
}
_HARD_LIMIT_FACTOR: Final = 4
"""Headers over the limit are refused; over this many times the limit, the connection ends."""


class Malformed(Exception):
    """Headers that are not allowed in HTTP/2 (RFC 9113, 8.1.1): the stream is reset."""


class HeadDecoder[Head]:
    """Decodes the header blocks of one connection, in the order received."""

    def __init__(
        self, max_header_list_bytes: int, parse: Callable[[Sequence[Header], bool], Head]
    ) -> None:
        """``parse`` makes a head of headers, and is told whether they exceed the limit.

        It raises Malformed.
        """
        self._max_bytes = max_header_list_bytes
        self._parse = parse
        self._decoder = Decoder(max_header_list_bytes * _HARD_LIMIT_FACTOR)
        self.known: dict[bytes, Head] = {}
        """The heads of blocks that were decoded already, and mean the same still."""

    def decode(self, block: bytes) -> Head | Malformed:
        """Decode a block. Malformed headers are returned, because the table has changed too.

        Raises HeaderBomb and BadBlock, after which the connection must end.
        """
        known = self.known.get(block)
        return known if known is not None else self._decode(block)

    def _decode(self, block: bytes) -> Head | Malformed:
        changes = self._decoder.changes
        head = self._read(*self._decoder.decode(block))
        if changes != self._decoder.changes:
            self.known.clear()
        elif len(block) <= _CACHED_BLOCK_BYTES and not isinstance(head, Malformed):
            if len(self.known) >= _CACHED_BLOCKS:
                self.known.clear()
            self.known[block] = head
        return head

    def _read(self, headers: Sequence[Header], size: int) -> Head | Malformed:
        try:
            return self._parse(headers, size > self._max_bytes)
        except Malformed as malformed:
            return malformed


def encode(headers: Iterable[Header]) -> bytes:
    """Encode headers without the table, except for a few entries of the static one."""
    parts: list[bytes] = []
    for name, value in headers:
        if (name, value) in _STATIC:
            parts.append(_STATIC[name, value])
        else:
            parts += (b"\0", _length(len(name)), name, _length(len(value)), value)
    return b"".join(parts)


def _length(number: int) -> bytes:
    """Encode an HPACK integer with a prefix of seven bits."""
    if number < 127:
        return bytes((number,))
    out = bytearray((127,))
    number -= 127
    while number >= 128:
        out.append(number & 0x7F | 0x80)
        number >>= 7
    out.append(number)
    return bytes(out)
