"""The encoding of revisions in the B+tree.

A revision key is the 8-byte main revision, ``_`` and the 8-byte sub revision. Both are big-endian,
so byte order equals revision order, and the index and compactions can compare keys without decoding
them. In the B+tree, the key of a tombstone has the suffix ``t``.

Source: etcd's data model documentation.
"""

from struct import Struct
from typing import Final, TypeAlias

RevisionKey: TypeAlias = bytes
"""A 17-byte revision key, without the tombstone suffix."""

REVISION_KEY_BYTES: Final = 17
TOMBSTONE_MARK: Final = b"t"

_LAYOUT: Final = Struct(">QcQ")
_KEY_TAG: Final = 0x0A


def revision_key(main: int, sub: int = 0) -> RevisionKey:
    """Encode a revision. Without `sub`, return the first possible key of revision `main`."""
    return _LAYOUT.pack(main, b"_", sub)


def main_of(key: bytes) -> int:
    """Return the main revision of a revision key, which may have the tombstone suffix."""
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
