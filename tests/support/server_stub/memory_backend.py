"""A backend in memory, for tests."""

from etcd_pinwheel.server_stub.mvcc.backend import Bucket
from etcd_pinwheel.server_stub.mvcc.sorted_map import SortedMap
from etcd_pinwheel.server_stub.storage.write_buffer import first_of


class MemoryBackend:
    """Implements ``mvcc.backend.Backend`` without a disk; every write counts as durable."""

    def __init__(self) -> None:
        self._trees: dict[Bucket, SortedMap[bytes]] = {bucket: SortedMap() for bucket in Bucket}
        self.size_bytes: int = 0
        """Bytes of all keys and values."""

    @property
    def size_in_use_bytes(self) -> int:
        """The same as ``size_bytes``, because there are no free pages."""
        return self.size_bytes

    def get(self, bucket: Bucket, key: bytes) -> bytes | None:
        """Return the value of `key`, or None."""
        return self._trees[bucket].get(key)

    def range(
        self,
        bucket: Bucket,
        start: bytes,
        end: bytes | None = None,
        limit: int = 0,
        limit_bytes: int = 0,
    ) -> list[tuple[bytes, bytes]]:
        """Return pairs as ``mvcc.backend.Rows.range`` does."""
        return first_of(self._trees[bucket].items(start, end), limit, limit_bytes)

    def put(self, bucket: Bucket, key: bytes, value: bytes) -> None:
        """Set `key` to `value`."""
        self.delete(bucket, key)
        self._trees[bucket][key] = value
        self.size_bytes += len(key) + len(value)

    def delete(self, bucket: Bucket, key: bytes) -> None:
        """Remove `key`; nothing happens if there is none."""
        value = self.get(bucket, key)
        if value is not None:
            del self._trees[bucket][key]
            self.size_bytes -= len(key) + len(value)

    def hold(self) -> None:
        """Do nothing: there is no batch."""

    def release(self) -> None:
        """Do nothing."""

    def commit(self) -> None:
        """Return at once."""
