"""Incremental verification of a snapshot stream, without I/O.

The stream carries the database followed by its SHA-256 digest. The saved file keeps this trailer
because ``etcdutl snapshot restore`` checks it. A database's size is a multiple of 512 bytes, so a
complete file's size modulo 512 is 32, which clientv3 and etcdutl also check. clientv3 does not
verify the digest until the restore. This client verifies it before renaming the file.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final, TypeAlias
lazy import hashlib

from ...protos.etcdserverpb import SnapshotResponse
from ..errors import SnapshotCorrupt

DIGEST_BYTES: Final = 32
PAGE_BYTES: Final = 512

SnapshotProgress: TypeAlias = Callable[[int, int], None]
"""A callback for each chunk, given the bytes received and the estimated bytes remaining."""


@dataclass(frozen=True, slots=True)
class Snapshot:
    """The metadata of a complete, verified snapshot."""

    size_bytes: int
    """The size of the file, including the digest trailer."""
    sha256: bytes
    """The SHA-256 digest of the database."""
    revision: int
    """The store's revision, or 0 if the server does not send it."""
    version: str
    """The storage version, such as ``3.6.0``. Empty before etcd 3.6."""


class SnapshotReceiver:
    """The running digest and progress of a snapshot download."""

    def __init__(self) -> None:
        self.received_bytes = 0
        self.remaining_bytes = 0
        self._digest = hashlib.sha256()
        self._tail = b""
        """The last bytes received. They may be the trailer, so they are not hashed yet."""
        self._revision = 0
        self._version = ""

    def receive(self, response: SnapshotResponse) -> bytes:
        """Process a response, and return the bytes to write to the file."""
        blob = response.blob
        self._revision = self._revision or response.header.revision
        self._version = self._version or response.version
        self.received_bytes += len(blob)
        self.remaining_bytes = response.remaining_bytes
        seen = self._tail + blob
        self._digest.update(seen[:-DIGEST_BYTES])
        self._tail = seen[-DIGEST_BYTES:]
        return blob

    def finish(self) -> Snapshot:
        """Verify the snapshot after the stream has ended normally. Raises SnapshotCorrupt."""
        if self.received_bytes % PAGE_BYTES != DIGEST_BYTES:
            raise SnapshotCorrupt(
                f"snapshot is truncated: {self.received_bytes} bytes is not a whole number of"
                " pages plus a digest"
            )
        if self._digest.digest() != self._tail:
            raise SnapshotCorrupt(
                f"snapshot checksum mismatch: SHA-256 is {self._digest.hexdigest()}, "
                f"but the trailer has {self._tail.hex()}"
            )
        return Snapshot(self.received_bytes, self._tail, self._revision, self._version)
