"""The page layout. Source: bbolt's page.go, bucket.go and meta.go, version 2 of the format."""

import struct
from typing import Final

PAGE_BYTES: Final = 4096
"""The page size that this server writes. Files from other machines may have larger pages."""
MAGIC: Final = 0xED0CDAED
VERSION: Final = 2

BRANCH, LEAF, META, FREELIST = 0x01, 0x02, 0x04, 0x10
"""The page types."""
IS_BUCKET: Final = 1
"""The flag of a leaf element whose value is a bucket."""
INLINE: Final = 0
"""The root page of an inline bucket, whose only leaf follows its header in the value."""

page_header = struct.Struct("<QHHI")  # page ID, type, element count, overflow pages
leaf_element = struct.Struct("<IIII")  # flags, key offset, key size, value size
branch_element = struct.Struct("<IIQ")  # key offset, key size, child page ID
bucket_header = struct.Struct("<QQ")  # root page, sequence
meta = struct.Struct("<IIIIQQQQQ")
"""Magic, version, page size, flags, the root bucket's header, the freelist's page ID, the page
count and the transaction ID."""
checksum = struct.Struct("<Q")

_FNV_OFFSET: Final = 0xCBF29CE484222325
_FNV_PRIME: Final = 0x100000001B3


def checksum_of(content: bytes) -> int:
    """Return the FNV-1a hash that ends a meta page."""
    value = _FNV_OFFSET
    for byte in content:
        value = (value ^ byte) * _FNV_PRIME % 2**64
    return value
