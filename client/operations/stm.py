"""The read and write sets of software transactional memory (STM), without I/O.

The application's function reads and writes keys as if it ran alone. Its writes are buffered and
committed only if the keys that it read are unchanged. Otherwise the function runs again. The
isolation levels match clientv3's ``concurrency.NewSTM``.
"""

from random import Random
from typing import Final, Literal, TypeAlias, get_args

from ..errors import InvalidArgument, WaitTimedOut
from ..keys import KeyLike, LeaseLike, to_bytes
from ..results import KeyValue, RangeResult, TxnResult
from .compare import Compare, mod_revision
from .txn import Op, Txn, delete, get, put

Isolation: TypeAlias = Literal[
    "serializable_snapshot", "serializable", "repeatable_reads", "read_committed"
]
"""The isolation level of an STM transaction.

- ``serializable_snapshot``: All reads see one revision. The commit fails if a key that was read or
  written has changed since that revision.
- ``serializable``: All reads see one revision. The commit fails if a key that was read has changed.
- ``repeatable_reads``: Like ``serializable``, but each key may be read at a different revision.
- ``read_committed``: The commit checks nothing.
"""

ISOLATIONS: Final[tuple[str, ...]] = get_args(Isolation)


IMMEDIATE_RETRY_FRACTION: Final = 0.5
"""The fraction of retries that start without a delay."""
MAX_DELAY_FACTOR: Final = 4.0
"""The maximum delay, as a multiple of the previous attempt's duration."""
MAX_DELAY_SECONDS: Final = 0.5
"""An absolute cap on the delay, because the previous attempt may have spanned an outage."""

COMMIT_SAMPLES: Final = 4
"""The number of recent commits that predict the duration of the next."""
AMPLE_FACTOR: Final = 2.5
"""Ample time for a commit, in typical commits. It may have to create a marker first."""
MAX_MARGIN_FRACTION: Final = 0.1
"""The share of its timeout that a call gives up for a commit that only might be too slow."""


def check_isolation(value: object) -> None:
    """Raise InvalidArgument unless the value is an isolation level."""
    if value not in ISOLATIONS:
        choices = ", ".join(map(repr, ISOLATIONS))
        raise InvalidArgument(f"isolation must be one of {choices}; got {value!r}")


def pause_seconds(random: Random, run_seconds: float) -> float:
    """Return the delay before retrying a conflicting attempt that took ``run_seconds``.

    Half of the retries start immediately and reuse the values that the failed commit read, which
    puts them ahead of clients that must read first. The other half back off to reduce contention.
    The delay does not grow with the number of attempts. If it did, recent winners would keep
    winning and the other clients would starve.
    """
    if random.random() < IMMEDIATE_RETRY_FRACTION:
        return 0.0
    return random.uniform(0.0, min(MAX_DELAY_FACTOR * run_seconds, MAX_DELAY_SECONDS))


def timed_out(attempts: int) -> WaitTimedOut:
    """Return the error of a call that ran out of time between two commits."""
    return WaitTimedOut(f"transaction timed out after {attempts} attempt(s); nothing was written")


class CommitTimes:
    """The durations of a client's recent commits. Threads may share it without a lock."""

    def __init__(self) -> None:
        self._recent: tuple[float, ...] = ()

    def add(self, seconds: float) -> None:
        self._recent = (seconds, *self._recent[: COMMIT_SAMPLES - 1])

    def ample(self) -> float:
        """Return the seconds in which a commit is very likely to finish."""
        recent = sorted(self._recent)
        return AMPLE_FACTOR * recent[len(recent) // 2] if recent else 0.0

    def gap(self) -> float:
        """Return the seconds in which a rival can learn of its conflict and send another commit."""
        return min(2 * min(self._recent, default=0.0), MAX_DELAY_SECONDS)

    def needed(self, timeout: float, *, is_retry: bool) -> float:
        """Return the seconds that a call must have left to start a commit.

        A commit that the deadline cuts off has an unknown outcome. Too high an estimate fails a
        call that would have succeeded, and a single duration may include an outage or the creation
        of a marker. Only a retry is sure to follow a commit that shows the cluster's current speed.
        """
        recent, limit = self._recent, MAX_MARGIN_FRACTION * timeout
        if not recent:
            return 0.0
        if not is_retry:
            return min(*recent, limit)
        return max(min(recent) if len(recent) > 1 else 0.0, min(2 * max(recent), limit))


class StmAttempt:
    """The read set and write set of one attempt."""

    def __init__(self, isolation: Isolation) -> None:
        self._isolation: Isolation = isolation
        self._reads: dict[bytes, KeyValue | None] = {}
        self._writes: dict[bytes, tuple[bytes | None, Op]] = {}
        self._revision = 0

    @property
    def revision(self) -> int:
        """The store revision at the first read, or 0 before it."""
        return self._revision

    @property
    def read_revision(self) -> int:
        """The revision to read at, or 0 for the latest."""
        return self._revision if self._isolation.startswith("serializable") else 0

    @property
    def needs_commit(self) -> bool:
        """Whether there are writes, or reads of several revisions to validate."""
        return bool(self._writes) or (
            self._isolation == "repeatable_reads" and len(self._reads) > 1
        )

    def is_known(self, key: bytes) -> bool:
        """Return whether this attempt has already read or written the key."""
        return key in self._writes or key in self._reads

    def value(self, key: bytes) -> bytes | None:
        """Return the key's buffered write if there is one, or else its cached read."""
        if key in self._writes:
            return self._writes[key][0]
        known = self._reads[key]
        return known.value if known else None

    def lease_of(self, key: bytes) -> int:
        """Return the lease ID of a key as it was read, or 0 if it had none or did not exist."""
        known = self._reads[key]
        return known.lease if known else 0

    def record(self, key: bytes, found: RangeResult) -> None:
        """Cache the result of a read."""
        self._revision = self._revision or found.revision
        self._reads[key] = found.kvs[0] if found.kvs else None

    def put(
        self, key: KeyLike, value: KeyLike, lease: LeaseLike | None, ignore_lease: bool
    ) -> None:
        name, data = to_bytes(key), to_bytes(value, "value")
        self._writes[name] = data, put(name, data, lease=lease, ignore_lease=ignore_lease)

    def delete(self, key: KeyLike) -> None:
        name = to_bytes(key)
        self._writes[name] = None, delete(name)

    def amend(self, key: bytes, value: bytes | None) -> None:
        """Change the value of a buffered put."""
        request = self._writes[key][1].to_pb().request_put
        self.put(key, value or b"", request.lease or None, request.ignore_lease)

    def replaced_keys(self) -> dict[bytes, int]:
        """Return the keys that the commit both checks and writes, with their create revisions."""
        if self._isolation == "read_committed":
            return {}
        reads = self._reads.items()
        return {key: kv.create_revision if kv else 0 for key, kv in reads if key in self._writes}

    def commit(self) -> Txn | None:
        """Build the commit transaction, or return None if no commit is necessary.

        On a conflict, the transaction reads the same keys again. A read-only attempt that saw a
        single revision needs no validation.
        """
        if not self.needs_commit:
            return None
        txn = Txn().when(*self._conditions()).then(*(op for _, op in self._writes.values()))
        return txn.otherwise(*map(get, self._reads))

    def again(self, result: TxnResult) -> StmAttempt:
        """Return the next attempt, prefilled with the values that the failed commit read."""
        following = StmAttempt(self._isolation)
        for key, found in zip(self._reads, result.responses, strict=True):
            assert isinstance(found, RangeResult)
            following.record(key, found)
        return following

    def applied(self, result: TxnResult) -> StmAttempt:
        """Return an attempt that has read the same keys just after this one's commit."""
        following = StmAttempt(self._isolation)
        following._revision = revision = result.revision
        for key, old in self._reads.items():
            new = old
            if key in self._writes:
                value, op = self._writes[key]
                request = op.to_pb().request_put
                lease = self.lease_of(key) if request.ignore_lease else request.lease
                created, version = (old.create_revision, old.version) if old else (revision, 0)
                new = KeyValue(key, value or b"", created, revision, version + 1, lease)
                new = None if value is None else new
            following._reads[key] = new
        return following

    def rebased(self, latest: StmAttempt | None) -> StmAttempt:
        """Return the next attempt, prefilled with what a newer one knows about this one's keys."""
        following = StmAttempt(self._isolation)
        if latest is not None:
            following._revision = latest._revision
            following._reads = {key: kv for key, kv in latest._reads.items() if key in self._reads}
        return following

    def _conditions(self) -> list[Compare]:
        if self._isolation == "read_committed":
            return []
        conditions = [
            mod_revision(key) == (kv.mod_revision if kv else 0) for key, kv in self._reads.items()
        ]
        if self._isolation == "serializable_snapshot" and self._revision:
            unread = self._writes.keys() - self._reads.keys()
            conditions += [mod_revision(key) < self._revision + 1 for key in sorted(unread)]
        return conditions
