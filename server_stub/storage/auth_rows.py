"""The backend keys of user and role records.

etcd stores each record under its name, which may have up to 32,768 bytes. LMDB allows 511, so a
longer name is stored under a marker byte and its SHA-256. A name that starts with the marker is
hashed too, so that no name can collide with a hashed key. UTF-8 never contains the marker, so
every UTF-8 name that fits is its own key.
"""

import hashlib
from collections.abc import Iterator
from heapq import merge
from typing import Final

from google.protobuf.wrappers_pb2 import BytesValue

from ..mvcc.backend import Bucket, Rows, pages
from .backend import MAX_KEY_BYTES

NAMED_BUCKETS: Final = (Bucket.AUTH_USERS, Bucket.AUTH_ROLES)
REVISION_KEY: Final = b"authRevision"
"""In AUTH: the auth revision, as 8 big-endian bytes. Missing until the first change."""
FIRST_REVISION: Final = 1
_HASHED: Final = b"\xff"


def key_for(name: bytes) -> bytes:
    """Return the backend key of the user or role with this name."""
    if len(name) > MAX_KEY_BYTES or name.startswith(_HASHED):
        return _HASHED + hashlib.sha256(name).digest()
    return name


def rows_by_name(store: Rows, bucket: Bucket) -> Iterator[tuple[bytes, bytes]]:
    """Return the records of a bucket as etcd stores them: under their names, in that order."""
    plain = (row for page in pages(store, bucket, _HASHED) for row in page)
    # The name is field 1 of both record types, like the only field of BytesValue.
    hashed = sorted(
        (BytesValue.FromString(record).value, record) for _, record in store.range(bucket, _HASHED)
    )
    return merge(plain, hashed)
