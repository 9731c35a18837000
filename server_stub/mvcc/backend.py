"""The interface between the store and its persistent B+tree."""

from __future__ import annotations

from collections.abc import Iterator
from enum import StrEnum
from typing import Final, Protocol


class Bucket(StrEnum):
    """The buckets of the B+tree; each is a key space of its own."""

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
"""In CLUSTER: the version that all members speak, such as 3.7.0."""
DOWNGRADE_KEY: Final = b"downgrade"
"""In CLUSTER: whether a downgrade is in progress, and to which version, as JSON."""
BUNDLED_KEY: Final = b"bundledMembers"
"""In CLUSTER: the ids of the members that have said that they run this server, as JSON."""
RULES_KEY: Final = b"applyRules"
"""In CLUSTER: the rules by which entries are applied; see :mod:`..apply.rules`."""
CLUSTER_KEYS: Final = (CLUSTER_VERSION_KEY, DOWNGRADE_KEY, BUNDLED_KEY, RULES_KEY)
"""They mean nothing in a cluster that is restored from a snapshot."""

PAGE_ROWS: Final = 2_000
PAGE_BYTES: Final = 2 * 2**20
"""The page size for walking the B+tree: a few milliseconds of an event loop."""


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
        """Return the pairs with start <= key < end in key order.

        An `end` of None means no upper limit. The result has at most `limit` pairs, and it ends
        with the pair at which keys and values reach `limit_bytes`; 0 means no limit. Set
        `limit_bytes` to read much data: a value may be as large as a request.
        """
        ...


class Backend(Rows, Protocol):
    """A persistent B+tree of buckets, with buffered writes.

    - Reads see every write made before them, committed or not.
    - Writes reach the disk in order, in atomic batches. Writes made within one turn of the event
      loop are never split over two batches. So applying an entry and recording its index in one
      turn needs no transaction. A caller that needs several turns for it holds the batch meanwhile.
    - A failed write (disk full, map full) is kept: the writes stay readable, and the next ``put``,
      ``delete`` or ``commit`` raises a ``BackendError``. The caller must stop then. The log has
      every acknowledged write and applies it again at the next start.
    """

    def put(self, bucket: Bucket, key: bytes, value: bytes, /) -> None:
        """Set `key` to `value`."""
        ...

    def delete(self, bucket: Bucket, key: bytes, /) -> None:
        """Remove `key`, if it exists."""
        ...

    def hold(self) -> None:
        """Keep all writes since the beginning of this turn of the loop in one batch.

        The batch ends with :meth:`release`. If the backend is closed before that, the batch is
        dropped.
        """
        ...

    def release(self) -> None:
        """End a :meth:`hold`, if there is one."""
        ...

    def commit(self) -> None:
        """Return when every write so far is durable."""
        ...

    @property
    def size_bytes(self) -> int:
        """Size of the B+tree on disk, including free pages."""
        ...

    @property
    def size_in_use_bytes(self) -> int:
        """Size of the B+tree without free pages."""
        ...


def pages(
    rows: Rows, bucket: Bucket, end: bytes | None = None
) -> Iterator[list[tuple[bytes, bytes]]]:
    """Yield the pairs before `end` in pages; each page is read when it is requested."""
    start = b""
    while page := rows.range(bucket, start, end, PAGE_ROWS, PAGE_BYTES):
        yield page
        start = page[-1][0] + b"\0"
