"""Software transactional memory: what one attempt at a transaction has read and written. No I/O.

A function reads and writes keys as if it were alone. Its writes are collected, and committed on the
condition that what it has read is unchanged; otherwise it runs again. The isolation levels are
those of clientv3's ``concurrency.NewSTM``, which say how much "what it has read" covers.
"""

from __future__ import annotations

from random import Random
from typing import Final, Literal, TypeAlias, get_args

from ..errors import InvalidArgument
from ..keys import KeyLike, LeaseLike, to_bytes
from ..results import KeyValue, RangeResult, TxnResult
from .compare import Compare, mod_revision
from .txn import Op, Txn, delete, get, put

Isolation: TypeAlias = Literal[
    "serializable_snapshot", "serializable", "repeatable_reads", "read_committed"
]
"""How far a transaction is kept from the effects of others.

``serializable_snapshot``: all reads show one revision, and neither what was read nor what is
written has changed since. ``serializable``: what is written may have changed, if it was not read.
``repeatable_reads``: as that, but different keys may be read as of different revisions.
``read_committed``: nothing is checked.
"""

ISOLATIONS: Final[tuple[str, ...]] = get_args(Isolation)


AT_ONCE: Final = 0.5
"""How many of the runs follow the one before without a pause."""
MAX_PAUSE_RUNS: Final = 4.0
"""The longest pause, as a multiple of the run before."""
MAX_PAUSE_SECONDS: Final = 0.5
"""The run before may have lasted through an outage."""


def check_isolation(value: object) -> None:
    """Raise InvalidArgument unless it is an isolation level."""
    if value not in ISOLATIONS:
        raise InvalidArgument(f"isolation: one of {', '.join(ISOLATIONS)} is needed, not {value!r}")


def pause_seconds(random: Random, run_seconds: float) -> float:
    """Return how long to wait before a function runs again; 0: not at all.

    ``run_seconds``: how long the run that was in vain took. Half of the time the next one begins at
    once, with what the failed commit has read: that is ahead of clients that have to read first.
    The pauses leave room when many compete. They do not grow with the number of runs, or else those
    that have just succeeded would do so again and again, and the others never.
    """
    if random.random() < AT_ONCE:
        return 0.0
    return random.uniform(0.0, min(MAX_PAUSE_RUNS * run_seconds, MAX_PAUSE_SECONDS))


class StmAttempt:
    """The reads and writes of a function that runs once."""

    def __init__(self, isolation: Isolation) -> None:
        self._isolation: Isolation = isolation
        self._reads: dict[bytes, KeyValue | None] = {}
        self._writes: dict[bytes, tuple[bytes | None, Op]] = {}
        self._revision = 0
        """The revision that the first read showed."""

    @property
    def read_revision(self) -> int:
        """The revision to read at; 0: the present one."""
        return self._revision if self._isolation.startswith("serializable") else 0

    def is_known(self, key: bytes) -> bool:
        """Whether a key has been read or written already."""
        return key in self._writes or key in self._reads

    def value(self, key: bytes) -> bytes | None:
        """Return what the function sees: its own write, or else what it has read."""
        if key in self._writes:
            return self._writes[key][0]
        known = self._reads[key]
        return known.value if known else None

    def record(self, key: bytes, found: RangeResult) -> None:
        """Remember the result of a read."""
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

    def commit(self) -> Txn | None:
        """Return what commits it, and else reads the same keys again; None: nothing is left to do.

        Reads of one revision need no check if nothing is written.
        """
        if not self._writes and (self._isolation != "repeatable_reads" or len(self._reads) < 2):
            return None
        txn = Txn().when(*self._conditions()).then(*(op for _, op in self._writes.values()))
        return txn.otherwise(*map(get, self._reads))

    def again(self, answer: TxnResult) -> StmAttempt:
        """Return the next attempt, which knows already what the failed commit has read."""
        following = StmAttempt(self._isolation)
        for key, found in zip(self._reads, answer.responses, strict=True):
            assert isinstance(found, RangeResult)
            following.record(key, found)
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
