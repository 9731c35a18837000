"""A member's snapshot, verified while it is received. No I/O.

The stream has the bytes of the database, and then their SHA-256. The file keeps this trailer,
because ``etcdutl snapshot restore`` checks it. The length of a database is a multiple of 512, so
that of a file with its trailer leaves a remainder of 32, as clientv3 and etcdutl check. clientv3
leaves the digest to the restore; here it is verified before the file gets its name.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final, TypeAlias

from ...protos.etcdserverpb import SnapshotResponse
from ..errors import SnapshotCorrupt

DIGEST_BYTES: Final = 32
PAGE_BYTES: Final = 512

SnapshotProgress: TypeAlias = Callable[[int, int], None]
"""Called with (bytes received, bytes remaining as the server estimates) after each chunk."""


@dataclass(frozen=True, slots=True)
class Snapshot:
    """A complete snapshot."""

    size_bytes: int
    """The size of the file: the database and its digest."""
    sha256: bytes
    """The digest of the database."""
    revision: int
    """The store's revision; 0 if the server does not send it."""
    version: str
    """The storage version, e.g. ``3.6.0``; empty before etcd 3.6."""


class SnapshotReceiver:
    """Checks a snapshot while it is received."""

    def __init__(self) -> None:
        import hashlib  # here, because it loads OpenSSL

        self.received_bytes = 0
        self.remaining_bytes = 0
        self._digest = hashlib.sha256()
        self._tail = b""
        """The last bytes received. They may be the digest, which does not cover itself."""
        self._revision = 0
        self._version = ""

    def receive(self, response: SnapshotResponse) -> bytes:
        """Check a message; return its bytes for the file."""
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
                f"snapshot cut short: {self.received_bytes} bytes are not whole pages and a digest"
            )
        if self._digest.digest() != self._tail:
            raise SnapshotCorrupt(
                f"snapshot tampered with: its SHA-256 is {self._digest.hexdigest()}, "
                f"but its trailer says {self._tail.hex()}"
            )
        return Snapshot(self.received_bytes, self._tail, self._revision, self._version)
