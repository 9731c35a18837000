"""The keys of revisions in the B+tree.

A revision key is 8 bytes of main, ``_``, and 8 bytes of sub, both big-endian, so byte order is
revision order. The index and the compaction compare and store revision keys without decoding them.
The key of a tombstone in the B+tree ends with a ``t``.

Source: etcd's data-model page.
"""

from __future__ import annotations

from struct import Struct
from typing import Final, TypeAlias

RevisionKey: TypeAlias = bytes
"""The key of a revision: 17 bytes, without a tombstone's mark."""

REVISION_KEY_BYTES: Final = 17
TOMBSTONE_MARK: Final = b"t"

_LAYOUT: Final = Struct(">QcQ")
_KEY_TAG: Final = 0x0A


def revision_key(main: int, sub: int = 0) -> RevisionKey:
    """Return the key of revision ``main``/``sub``; of ``main`` alone, the first possible key."""
    return _LAYOUT.pack(main, b"_", sub)


def main_of(key: bytes) -> int:
    """Return the main part of a revision key, with or without a tombstone's mark."""
    return int.from_bytes(key[:8], "big")


def user_key_of(value: bytes) -> bytes:
    """Return the key of a serialized ``KeyValue`` without parsing or copying its value.

    The key is field 1, so it comes first unless it is empty.
    """
    if len(value) < 2 or value[0] != _KEY_TAG:
        return b""
    if value[1] < 0x80:
        return value[2 : 2 + value[1]]
    size = start = 0
    for start, byte in enumerate(value[1:6], 2):  # a varint
        size |= (byte & 0x7F) << 7 * (start - 2)
        if byte < 0x80:
            break
    return value[start : start + size]
