"""Key layout and transactions of the job queue (sans-I/O).

Keys under ``<name>.queue/``::

    jobs/<id>           a due job; its version counts how often it was claimed
    claims/<id>         the worker that holds the job, attached to that worker's lease
    later/<time>-<id>   a delayed job; the time is in milliseconds since the epoch
    notes/<id>          metadata that survives a move (see Note)
    withdrawn/<id>      its version counts the claims that do not count as attempts
    cutoffs/<bidder>    voids a competing worker's earlier bids (see job_bid.py), on its lease
    arrival             written and deleted when a client first waits (see job_contention.py)
    dedup/<key>         the ID of the last job that was put with this dedup key
    failed.queue/...    the dead-letter queue

A worker takes a job by creating its claim. If the worker dies, the lease expires and frees the job,
so no other client has to clean up. Each move is one transaction that permanently falsifies its own
condition, which makes it idempotent. Older releases know only ``jobs/`` and ``claims/``.

A key under ``dedup/`` is only a pointer. It outlives its job if an older release finishes the job
or an operator deletes it, so a producer checks that the job still exists.

Jobs are taken in ID order. An ID consists of the priority and the store revision just before the
put. A job enqueued after another put has completed therefore has a higher revision, regardless of
the client or its clock.

A retry keeps its ID, so it would overtake every newer job, and a few slow failures could occupy a
worker forever. A delayed job therefore has a place: the ID that it would have got from a put at the
time of its delay. Even if it is due, it stays under ``later/`` while a free job has a lower ID.
A free job that has been attempted, and may be returned forever, counts from its last claim.

Times are in seconds since the epoch. Leases are poor timers, because etcd resets the TTL of every
lease at each leader election. Only a job that is too large to move waits for a lease to expire.
"""

import json
import math
from collections.abc import Iterable
from dataclasses import asdict, dataclass, replace
from typing import Final

from ...base import environment
from ...base.text.nesting import parse_json
from ..arguments import INT64_MAX, INT64_MIN, seconds, whole_number
from ..keys import prefix_end
from ..operations.compare import create_revision, mod_revision, value
from ..operations.txn import Txn, delete, get, put
from ..results import KeyValue, RangeResult, TxnResult

MAX_PRIORITY: Final = 0xFFFF
MAX_BYTES_MOVED: Final = 256 * 1024
"""Byte limit per transaction, well below etcd's request limit. A single job may exceed it."""

_FAILED: Final = b"failed.queue/"
_DELAYED: Final = b"delayed"
"""The value of a claim that only keeps a job from running."""
_TIME_DIGITS: Final = 15
"""Wide enough for any datetime. The fixed width makes keys sort by time."""


def new_worker_id(name: bytes) -> bytes:
    """Return the value of a claim: the worker's name and a random suffix unique to the claim."""
    return b"%s %08x" % (name, environment.current().random.getrandbits(32))


def new_job_id(priority: int, revision: int) -> bytes:
    """Return the ID for a job enqueued after this revision. Raises InvalidArgument."""
    number = whole_number("priority", priority, 0, MAX_PRIORITY)
    return b"%04x-%016x-%08x" % (number, revision, environment.current().random.getrandbits(32))


def place_at(job_id: bytes, revision: int) -> bytes:
    """Return the place of a job that joins its priority at a revision. It compares with IDs."""
    return b"%s-%016x" % (job_id.partition(b"-")[0], revision)


@dataclass(frozen=True, slots=True)
class Note:
    """Job metadata that survives a move.

    It needs a separate key because the job's value belongs to the application, and the job's
    version resets when it moves.
    """

    attempts: int = 0
    """Attempts in this queue before the move."""
    failed_after: int = 0
    """Attempts in the queue where the job failed."""
    error: str | None = None
    """The reason for that failure."""
    dedup_key: bytes | None = None
    """Older releases drop this field and the next when they move a job."""
    due: float | None = None
    """The last due time of a job with a dedup key, which locates the job under ``later/``."""
    returned: int = 0
    """The last attempt after which a worker returned the job without moving it."""

    def to_json(self) -> str:
        fields = asdict(self)
        if not self.returned:
            del fields["returned"]
        if self.dedup_key is None:
            del fields["dedup_key"], fields["due"]
        else:
            fields["dedup_key"] = self.dedup_key.decode(errors="surrogateescape")
        return json.dumps(fields)

    @classmethod
    def from_json(cls, data: bytes) -> Note:
        """Parse a note. A malformed note is treated as empty, so that it cannot block the queue."""
        try:
            found = parse_json(data)
            attempts = whole_number("attempts", found["attempts"], INT64_MIN, INT64_MAX)
            failed_after = whole_number("failed_after", found["failed_after"], INT64_MIN, INT64_MAX)
            error = found["error"] if isinstance(found["error"], str) else None
            returned = whole_number("returned", found.get("returned", 0), INT64_MIN, INT64_MAX)
            if "dedup_key" not in found:
                return cls(attempts, failed_after, error, returned=returned)
            dedup_key = str.encode(found["dedup_key"], errors="surrogateescape")
            due = seconds("due", found["due"], or_zero=True)
            return cls(attempts, failed_after, error, dedup_key, due, returned)
        except ValueError, TypeError, KeyError:
            return cls()


@dataclass(frozen=True, slots=True)
class Taken:
    """A job held by a worker."""

    job: KeyValue
    claim: KeyValue
    note: Note
    attempts: int
    """The number of attempts, including this one."""
    side_keys: tuple[bytes, ...]
    """The job's keys under ``notes/`` and ``withdrawn/``. Most jobs have none."""
    withdrawn: KeyValue | None
    """The job's key under ``withdrawn/``."""

    @property
    def lost_attempts(self) -> int:
        """The attempts just before this one whose workers never reported an outcome."""
        return self.attempts - 1 - max(self.note.attempts, self.note.returned)


@dataclass(frozen=True, slots=True)
class FreeJob:
    """A job that had no claim when it was read."""

    id: bytes
    mod_revision: int


@dataclass(frozen=True, slots=True)
class Uniqueness:
    """Snapshot of a dedup key."""

    revision: int
    pointer_revision: int
    """The mod revision of the key under ``dedup/``, or 0 if there is none."""
    unfinished_id: bytes | None
    """The ID of the unfinished job that has the dedup key, or None if the key is free."""


@dataclass(frozen=True, slots=True)
class JobKeys:
    """The keys of one queue."""

    prefix: bytes

    @property
    def jobs(self) -> bytes:
        return self.prefix + b"jobs/"

    @property
    def claims(self) -> bytes:
        return self.prefix + b"claims/"

    @property
    def later(self) -> bytes:
        return self.prefix + b"later/"

    @property
    def arrival(self) -> bytes:
        return self.prefix + b"arrival"

    @property
    def failed(self) -> JobKeys:
        """The dead-letter queue."""
        return JobKeys(self.prefix + _FAILED)

    @property
    def origin(self) -> JobKeys | None:
        """The queue that this is the dead-letter queue of, or None for a regular queue."""
        is_dead_letter = self.prefix.endswith(b".queue/" + _FAILED)
        return JobKeys(self.prefix.removesuffix(_FAILED)) if is_dead_letter else None

    @property
    def not_done(self) -> tuple[bytes, bytes]:
        """The key range of all jobs. ``later/`` sorts after ``jobs/``, so one read covers both."""
        return self.jobs, prefix_end(self.later)

    def due_by(self, now: float) -> tuple[bytes, bytes]:
        """Return the key range of the delayed jobs that are due at ``now``."""
        nearest = round(now * 1000)  # The comparison below must agree with due_of.
        last = nearest if nearest / 1000 <= now else nearest - 1
        return self.later, prefix_end(self._later_at(last))

    def key_of(self, job_id: bytes, due: float | None) -> bytes:
        """Return the key for a job that is due at ``due``, or immediately if that is None."""
        if due is None:
            return self.jobs + job_id
        milliseconds = math.ceil(min(due * 1000, 10**_TIME_DIGITS - 1))
        return self._later_at(milliseconds) + job_id

    def id_of(self, job: KeyValue) -> bytes:
        return job.key.removeprefix(self.jobs)

    def id_of_delayed(self, job: KeyValue) -> bytes:
        return job.key.removeprefix(self.later).partition(b"-")[2]

    def place_of_delayed(self, job: KeyValue) -> bytes:
        """Return a delayed job's place in the queue, which can be compared with IDs."""
        return place_at(self.id_of_delayed(job), job.create_revision)

    def pointer_of(self, dedup_key: bytes) -> bytes:
        return self.prefix + b"dedup/" + dedup_key

    def _later_at(self, milliseconds: int) -> bytes:
        return b"%s%0*d-" % (self.later, _TIME_DIGITS, milliseconds)

    def note_of(self, job_id: bytes) -> bytes:
        return self.prefix + b"notes/" + job_id

    def withdrawn_of(self, job_id: bytes) -> bytes:
        return self.prefix + b"withdrawn/" + job_id

    def side_keys_of(self, job_id: bytes) -> tuple[bytes, bytes]:
        return self.note_of(job_id), self.withdrawn_of(job_id)

    def cutoff_of(self, lease_id: int, bidder: int) -> bytes:
        return b"%scutoffs/%x-%08x" % (self.prefix, lease_id, bidder)

    # Adding a unique job

    def add_unique(
        self, job_id: bytes, data: bytes, due: float | None, dedup_key: bytes, seen: Uniqueness
    ) -> Txn:
        """Add a job and point its dedup key at it, unless the pointer has changed since ``seen``.

        The pointer can be absent again later, so this transaction must be sent exactly once.
        """
        pointer, note = self.pointer_of(dedup_key), Note(dedup_key=dedup_key, due=due)
        return (
            Txn()
            .when(mod_revision(pointer) == seen.pointer_revision)
            .then(put(self.key_of(job_id, due), data), put(pointer, job_id))
            .then(put(self.note_of(job_id), note.to_json()))
        )

    # Delayed jobs

    def due_of(self, key: bytes) -> float:
        """Return the due time of a key under ``later/``, or ``math.inf`` for any other key."""
        digits, dash, _ = key.removeprefix(self.later).partition(b"-")
        is_time = dash and len(digits) == _TIME_DIGITS and digits.isdigit()
        return int(digits) / 1000 if key.startswith(self.later) and is_time else math.inf

    def admit(self, due: Iterable[KeyValue]) -> Txn:
        """Move a batch of due jobs from ``later/`` to ``jobs/``, unless another worker did."""
        txn, size = Txn(), 0
        for job in due:
            size += len(job.key) + len(job.value)
            if txn.success and size > MAX_BYTES_MOVED:
                break
            txn = txn.when(mod_revision(job.key) == job.mod_revision)
            txn = txn.then(delete(job.key), put(self.jobs + self.id_of_delayed(job), job.value))
        return txn

    # Settling a job. Except for a discount, these write nothing if the worker has lost its claim.

    def refund(self, taken: Taken) -> Txn:
        """Make a job available to other workers, and do not count this attempt.

        This also works after the claim's lease has ended, until another worker claims the job.
        """
        return self.release(taken).then(self.discount(taken)).otherwise(self.discount(taken))

    def discount(self, taken: Taken) -> Txn:
        """Do not count this attempt, however it ends. A repetition changes nothing."""
        withdrawn = self.withdrawn_of(self.id_of(taken.job))
        is_untouched = (
            mod_revision(taken.job.key) == taken.job.mod_revision,
            mod_revision(withdrawn) == (taken.withdrawn.mod_revision if taken.withdrawn else 0),
        )
        return Txn().when(*is_untouched).then(put(withdrawn))

    def release(self, taken: Taken) -> Txn:
        """Make a job available to other workers."""
        return _while_held(taken).then(delete(taken.claim.key))

    def retry_now(self, taken: Taken) -> Txn:
        """Make a job available to other workers, and note that its worker did not crash."""
        note = replace(taken.note, returned=taken.attempts)
        return self.release(taken).then(put(self.note_of(self.id_of(taken.job)), note.to_json()))

    def postpone_in_place(self, taken: Taken, attempts: int, lease_id: int) -> Txn:
        """Hand the claim to a lease that nobody renews. Unlike a move, this sends no payload."""
        uncounted = taken.attempts - attempts
        note = replace(taken.note, attempts=taken.note.attempts - uncounted, returned=attempts)
        return _while_held(taken).then(
            put(taken.claim.key, _DELAYED, lease=lease_id),
            put(self.note_of(self.id_of(taken.job)), note.to_json()),
        )

    def postpone(self, taken: Taken, attempts: int, due: float) -> Txn:
        """Make a job available to other workers at ``due``."""
        job_id = self.id_of(taken.job)
        note = replace(taken.note, attempts=attempts, due=due, returned=0)
        return _while_held(taken).then(
            delete(taken.job.key),
            delete(taken.claim.key),
            delete(self.withdrawn_of(job_id)),
            put(self.key_of(job_id, due), taken.job.value),
            put(self.note_of(job_id), note.to_json()),
        )

    def finish(self, taken: Taken) -> Txn:
        """Delete a job."""
        return self._remove(taken).otherwise(get(self.failed.jobs + self.id_of(taken.job)))

    def fail(self, taken: Taken, attempts: int, error: str) -> Txn:
        """Move a job to the dead-letter queue."""
        failed, job_id = self.failed, self.id_of(taken.job)
        note = Note(failed_after=attempts, error=error, dedup_key=taken.note.dedup_key)
        return self._remove(taken).then(
            put(failed.jobs + job_id, taken.job.value), put(failed.note_of(job_id), note.to_json())
        )

    def move(self, taken: Taken, to: JobKeys) -> Txn:
        """Move a job to another queue, and reset its attempt count."""
        return self._remove(taken).then(put(to.jobs + self.id_of(taken.job), taken.job.value))

    def move_unique(self, taken: Taken, to: JobKeys, seen: Uniqueness) -> Txn:
        """Move a job that has a dedup key, or delete it if it is a duplicate in the other queue.

        Nothing is written if the dedup key was free and its pointer has changed since ``seen``.
        """
        if seen.unfinished_id is not None:
            return self._remove(taken)
        assert taken.note.dedup_key is not None
        add = to.add_unique(
            self.id_of(taken.job), taken.job.value, None, taken.note.dedup_key, seen
        )
        return self._remove(taken).when(*add.compares).then(*add.success)

    def _remove(self, taken: Taken) -> Txn:
        """Remove a job from this queue, or else read the keys that :func:`is_lost` checks.

        The key of a postponed job is unknown, so its note is read instead.
        """
        job_id, keys = self.id_of(taken.job), (taken.job.key, taken.claim.key, *taken.side_keys)
        txn = _while_held(taken).then(*(delete(key) for key in keys))
        if taken.note.dedup_key is not None:
            pointer = self.pointer_of(taken.note.dedup_key)
            txn = txn.then(Txn().when(value(pointer) == job_id).then(delete(pointer)))
        return txn.otherwise(get(taken.job.key), get(self.note_of(job_id)))


def _while_held(taken: Taken) -> Txn:
    return Txn().when(create_revision(taken.claim.key) == taken.claim.create_revision)


def is_lost(response: TxnResult) -> bool:
    """Return whether removing a job failed and the job is still unfinished.

    If no key of the job remains, an earlier attempt removed it or another worker finished it.
    """
    reads = (each for each in response.responses if isinstance(each, RangeResult))
    return not response.succeeded and any(read.kvs for read in reads)
