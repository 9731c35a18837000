"""Statistics of a snapshot file, as ``etcdutl snapshot status`` reports them."""

import hashlib
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from google.protobuf.message import DecodeError

from ...protos.mvccpb import KeyValue
from ..bbolt.reader import BboltDamaged, BboltReader
from ..mvcc.backend import Bucket
from ..mvcc.revision import REVISION_KEY_BYTES, TOMBSTONE_MARK
from .record import extend_crc

DIGEST_BYTES: Final = 32
PAGE_BYTES: Final = 512
_BLOCK_BYTES: Final = 1 << 20
_VERSION: Final = (Bucket.META.encode(), b"storageVersion")


@dataclass(frozen=True, slots=True)
class SnapshotStatus:
    """A summary of a snapshot."""

    hash: int
    """CRC-32C of all buckets' names, keys and values."""
    revision: int
    """The revision of the last change, or 0 if there is none."""
    rows: int
    """The number of rows in all buckets. Each revision of a key is a row."""
    keys: int
    """The number of live keys."""
    version: str
    """The storage version, e.g. ``3.7.0``; empty before etcd 3.6."""
    size_bytes: int
    """The size of the store, without the snapshot's trailing digest."""


def read_status(path: Path) -> SnapshotStatus:
    """Read a whole snapshot, and check its digest if it has one.

    Raises ``BboltDamaged``, ``OSError``.
    """
    _check_digest(path)
    checksum = revision = rows = 0
    keys: set[bytes] = set()
    version = b""
    with BboltReader(path) as file:
        for bucket in file.buckets:
            checksum = extend_crc(checksum, bucket)
            for key, value in file.rows(bucket):
                checksum = extend_crc(extend_crc(checksum, key), value)
                rows += 1
                if bucket == Bucket.KEY.encode():
                    revision = int.from_bytes(key[:8], "big")
                    is_deleted = key[REVISION_KEY_BYTES:] == TOMBSTONE_MARK
                    (keys.discard if is_deleted else keys.add)(_key_of(value))
                elif (bucket, key) == _VERSION:
                    version = value
        return SnapshotStatus(
            checksum, revision, rows, len(keys), version.decode(errors="replace"), file.size_bytes
        )


def _key_of(stored: bytes) -> bytes:
    try:
        return KeyValue.FromString(stored).key
    except DecodeError as error:
        raise BboltDamaged(f"a row of the key bucket is not a KeyValue: {error}") from error


def _check_digest(path: Path) -> None:
    """Raise ``BboltDamaged`` unless the trailing SHA-256, if any, matches the pages."""
    remaining_bytes = path.stat().st_size - DIGEST_BYTES
    if remaining_bytes < 0 or remaining_bytes % PAGE_BYTES:
        return
    digest = hashlib.sha256()
    with path.open("rb") as file:
        while remaining_bytes and (block := file.read(min(_BLOCK_BYTES, remaining_bytes))):
            digest.update(block)
            remaining_bytes -= len(block)
        if file.read() != digest.digest():
            raise BboltDamaged("its contents do not match its trailing SHA-256")
