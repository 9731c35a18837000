"""The interface between the store and its persistent B+tree."""

from collections.abc import Iterator
from enum import StrEnum
from typing import Final, Protocol


class Bucket(StrEnum):
    """The buckets of the B+tree. Each bucket is a separate key space."""

    KEY = "key"
    META = "meta"
    LEASE = "lease"
    ALARM = "alarm"
    CLUSTER = "cluster"
    MEMBERS = "members"
    MEMBERS_REMOVED = "members_removed"
    AUTH = "auth"
    AUTH_USERS = "authUsers"
    AUTH_ROLES = "authRoles"


SCHEDULED_COMPACT_KEY: Final = b"scheduledCompactRev"
"""In META: the revision of the last requested compaction, as a revision key."""
FINISHED_COMPACT_KEY: Final = b"finishedCompactRev"
"""In META: the revision of the last finished compaction, as a revision key."""
UNHASHED_KEY: Final = b"unhashedRevisions"
"""In META: the concatenated revision keys of the rows that HashKV skips; see :mod:`.hashing`."""
CLUSTER_VERSION_KEY: Final = b"clusterVersion"
"""In CLUSTER: the cluster version, such as 3.7.0."""
DOWNGRADE_KEY: Final = b"downgrade"
"""In CLUSTER: whether a downgrade is in progress, and to which version, as JSON."""
BUNDLED_KEY: Final = b"bundledMembers"
"""In CLUSTER: the IDs of the members that identified themselves as bundled servers, as JSON."""
RULES_KEY: Final = b"applyRules"
"""In CLUSTER: the rules by which entries are applied; see :mod:`..apply.rules`."""
RULES_ETCD: Final = b"etcd"
RULES_LEGACY: Final = b"legacy"
RULES_UPGRADED: Final = b"upgraded"
"""etcd's rules, in a cluster that may have used the legacy rules before."""
CLUSTER_KEYS: Final = (CLUSTER_VERSION_KEY, DOWNGRADE_KEY, BUNDLED_KEY, RULES_KEY)
"""The keys in CLUSTER that do not carry over to a cluster restored from a snapshot."""

PAGE_ROWS: Final = 2_000
PAGE_BYTES: Final = 2 * 2**20
"""The page size for scans of the B+tree. A page takes a few milliseconds of the event loop."""


class Rows(Protocol):
    """The read operations of a :class:`Backend`."""

    def get(self, bucket: Bucket, key: bytes, /) -> bytes | None:
        """Return the value of `key`, or None."""
        ...

    def range(
        self,
        bucket: Bucket,
        start: bytes,
        end: bytes | None = None,
        limit: int = 0,
        limit_bytes: int = 0,
        /,
    ) -> list[tuple[bytes, bytes]]:
        """Return the pairs with start <= key < end, in key order.

        An `end` of None means no upper bound. The result has at most `limit` pairs, and ends with
        the pair whose key and value bring the total to `limit_bytes`. A limit of 0 means no limit.
        Always set `limit_bytes` for a scan, because one value can be as large as a request.
        """
        ...


class Backend(Rows, Protocol):
    """A persistent B+tree of buckets, with buffered writes.

    - Reads see every earlier write, committed or not.
    - Writes reach the disk in order, in atomic batches. Writes from one event loop iteration always
      share a batch, so applying an entry and recording its index needs no transaction. A caller
      that needs several iterations must :meth:`hold` the batch.
    - After a failed commit (full disk or map), the writes stay readable, and the next ``put``,
      ``delete`` or ``commit`` raises ``BackendError``. The caller must then stop. Every
      acknowledged write is in the log, which is replayed at the next start.
    """

    def put(self, bucket: Bucket, key: bytes, value: bytes, /) -> None:
        """Set `key` to `value`."""
        ...

    def delete(self, bucket: Bucket, key: bytes, /) -> None:
        """Remove `key`, if it exists."""
        ...

    def hold(self) -> None:
        """Keep the writes from the start of this loop iteration until :meth:`release` in one batch.

        Closing the backend before the release discards the batch.
        """
        ...

    def release(self) -> None:
        """End a :meth:`hold`, if there is one."""
        ...

    def commit(self) -> None:
        """Block until every earlier write is durable."""
        ...

    @property
    def size_bytes(self) -> int:
        """The size of the B+tree on disk, including free pages."""
        ...

    @property
    def size_in_use_bytes(self) -> int:
        """The size of the B+tree, excluding free pages."""
        ...


def pages(
    rows: Rows, bucket: Bucket, end: bytes | None = None
) -> Iterator[list[tuple[bytes, bytes]]]:
    """Yield the pairs before `end` in pages, reading each page on demand."""
    start = b""
    while page := rows.range(bucket, start, end, PAGE_ROWS, PAGE_BYTES):
        yield page
        start = page[-1][0] + b"\0"
