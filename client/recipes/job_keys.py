"""The keys of a queue of jobs, and the writes that move a job. No I/O.

Under ``<name>.queue/``::

    jobs/<id>           a job that is due; its version counts how often it was taken
    claims/<id>         the worker that has it, on that worker's lease
    later/<time>-<id>   a job that is not due; the time is in milliseconds since 1970
    notes/<id>          what a job keeps when it moves: see Note
    withdrawn/<id>      its version counts the job's claims that were no attempts
    failed.queue/...    the queue of those that failed

A worker takes a job by creating its claim. So if the worker dies, the job is free again, and no
other client has to clean up. Each move is one transaction that makes its own condition false for
good, so it may be repeated (idempotent). Earlier versions know only ``jobs/`` and ``claims/``.

Jobs are taken in the order of their ids: the priority, then the store's revision just before the
job was put. A job that was put after another one was finished being put has a larger revision,
also by another client, and whatever the clocks say.

Times are seconds since 1970. No lease serves as a timer, because etcd starts the time of all leases
again at each election.
"""

from __future__ import annotations

import json
import math
from collections.abc import Iterable
from dataclasses import asdict, dataclass, replace
from random import SystemRandom
from typing import Final

from ..arguments import whole_number
from ..keys import prefix_end
from ..operations.compare import create_revision, mod_revision, value, version
from ..operations.txn import Txn, delete, get, put
from ..results import KeyValue, RangeResult, TxnResult
from ..streams.watch import EventType, WatchEvent

MAX_PRIORITY: Final = 0xFFFF
MAX_BYTES_MOVED: Final = 256 * 1024
"""How much one transaction moves, unless one job is larger: far less than a request may have."""

_FAILED: Final = b"failed.queue/"
_TIME_DIGITS: Final = 15
"""Enough for every datetime. Times sort as numbers if all have as many."""

_random: Final = SystemRandom()


def new_worker_id(name: bytes) -> bytes:
    """Return what a claim holds: the worker's name, and what tells this claim from others."""
    return b"%s %08x" % (name, _random.getrandbits(32))


def new_job_id(priority: int, revision: int) -> bytes:
    """Return the id of a job that is put after this revision. Raises InvalidArgument."""
    number = whole_number("priority", priority, 0, MAX_PRIORITY)
    return b"%04x-%016x-%08x" % (number, revision, _random.getrandbits(32))


@dataclass(frozen=True, slots=True)
class Note:
    """What a job keeps when it moves. Its value is the program's, and its version starts again."""

    attempts: int = 0
    """Those that it had in this queue before it moved."""
    failed_after: int = 0
    """Those that it had in the queue in which it failed."""
    error: str | None = None
    """Why it failed there."""

    def to_json(self) -> str:
        return json.dumps(asdict(self))

    @classmethod
    def from_json(cls, data: bytes) -> Note:
        """Read a note. One that cannot be read is empty: it must not block the queue."""
        try:
            found = json.loads(data)
            return cls(int(found["attempts"]), int(found["failed_after"]), found["error"])
        except (ValueError, TypeError, KeyError):
            return cls()


@dataclass(frozen=True, slots=True)
class Taken:
    """A job that a worker has."""

    job: KeyValue
    claim: KeyValue
    note: Note
    attempts: int
    """This one included."""
    side_keys: tuple[bytes, ...]
    """Those that it has under ``notes/`` and ``withdrawn/``; most jobs have none."""


@dataclass(frozen=True, slots=True)
class Outlook:
    """What a worker finds at the head of a queue."""

    revision: int
    free: tuple[KeyValue, ...]
    has_more: bool
    """Whether ``jobs/`` goes on after what was read."""
    next_due: float
    """When the first job of ``later/`` is due; ``math.inf``: none was seen."""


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
    def failed(self) -> JobKeys:
        """The queue that failed jobs move to."""
        return JobKeys(self.prefix + _FAILED)

    @property
    def origin(self) -> JobKeys | None:
        """The queue whose failed jobs this one has; None: it has no such jobs."""
        is_of_failed = self.prefix.endswith(b".queue/" + _FAILED)
        return JobKeys(self.prefix.removesuffix(_FAILED)) if is_of_failed else None

    @property
    def not_done(self) -> tuple[bytes, bytes]:
        """The range of all jobs. ``later/`` follows ``jobs/``, so that one read serves for both."""
        return self.jobs, prefix_end(self.later)

    def due_by(self, now: float) -> tuple[bytes, bytes]:
        """Return the range of the jobs of ``later/`` that are due."""
        nearest = round(now * 1000)  # compared as _due_of's result is, so that both agree
        last = nearest if nearest / 1000 <= now else nearest - 1
        return self.later, prefix_end(self._later_at(last))

    def key_of(self, job_id: bytes, due: float | None) -> bytes:
        """Return where a job is put. ``due``: None: at once."""
        if due is None:
            return self.jobs + job_id
        milliseconds = math.ceil(min(due * 1000, 10**_TIME_DIGITS - 1))
        return self._later_at(milliseconds) + job_id

    def id_of(self, job: KeyValue) -> bytes:
        return job.key.removeprefix(self.jobs)

    def _later_at(self, milliseconds: int) -> bytes:
        return b"%s%0*d-" % (self.later, _TIME_DIGITS, milliseconds)

    def _claim_of(self, job: KeyValue) -> bytes:
        return self.claims + self.id_of(job)

    def _note_of(self, job_id: bytes) -> bytes:
        return self.prefix + b"notes/" + job_id

    def _withdrawn_of(self, job_id: bytes) -> bytes:
        return self.prefix + b"withdrawn/" + job_id

    # Finding a job

    def outlook(self, claims: RangeResult, head: RangeResult) -> Outlook:
        """Return what all claims, and the first keys of :attr:`not_done`, say together."""
        claimed = {kv.key for kv in claims}
        jobs = [kv for kv in head if kv.key.startswith(self.jobs)]
        return Outlook(
            claims.revision,
            tuple(job for job in jobs if self._claim_of(job) not in claimed),
            has_more=head.more and len(jobs) == len(head),
            next_due=min((self._due_of(kv.key) for kv in head), default=math.inf),
        )

    def frees_at(self, event: WatchEvent) -> float:
        """Return from when on a change may give a worker a job; 0: now, ``math.inf``: never."""
        if event.key.startswith(self.claims):
            return 0.0 if event.type is EventType.DELETE else math.inf
        if event.key.startswith(self._withdrawn_of(b"")):  # this has made others' claims fail, too
            return 0.0 if event.type is EventType.PUT else math.inf
        if not event.is_create:
            return math.inf
        return 0.0 if event.key.startswith(self.jobs) else self._due_of(event.key)

    def _due_of(self, key: bytes) -> float:
        """Return when a key of ``later/`` is due; ``math.inf`` for other keys."""
        digits, dash, _ = key.removeprefix(self.later).partition(b"-")
        is_time = dash and len(digits) == _TIME_DIGITS and digits.isdigit()
        return int(digits) / 1000 if key.startswith(self.later) and is_time else math.inf

    def admit(self, due: Iterable[KeyValue]) -> Txn:
        """Move the first of these jobs from ``later/`` to ``jobs/``, unless another worker has."""
        txn, size = Txn(), 0
        for job in due:
            size += len(job.key) + len(job.value)
            if txn.success and size > MAX_BYTES_MOVED:
                break
            job_id = job.key.removeprefix(self.later).partition(b"-")[2]
            txn = txn.when(mod_revision(job.key) == job.mod_revision)
            txn = txn.then(delete(job.key), put(self.jobs + job_id, job.value))
        return txn

    # Taking it

    def claim(self, job: KeyValue, worker: bytes, lease_id: int, now: float | None) -> Txn:
        """Take a job, unless it is gone or taken.

        ``now``: nor if a job of ``later/`` is due by then, for that one may come first. As a
        condition this costs no request of its own. None: whatever is due. It is the only condition
        that can become true again: withdraw a claim that has failed for it.
        """
        claim, job_id = self._claim_of(job), self.id_of(job)
        keys = claim, job.key, self._note_of(job_id), self._withdrawn_of(job_id)
        reads = [get(key) for key in keys]
        txn = Txn().when(version(claim) == 0, mod_revision(job.key) == job.mod_revision)
        if now is not None:
            txn = txn.when(version(*self.due_by(now)) == 0)
        taking = put(claim, worker, lease=lease_id), put(job.key, ignore_value=True)
        return txn.then(*taking, *reads).otherwise(*reads)

    def withdraw(self, job: KeyValue, worker: bytes) -> Txn:
        """Undo a claim whose job the program has not seen, also if it is still on the way.

        Then the job is changed, so that the claim fails. Either way its version has grown by one
        without an attempt, which ``withdrawn/`` makes up for.
        """
        claim, discount = self._claim_of(job), put(self._withdrawn_of(self.id_of(job)))
        is_unchanged = mod_revision(job.key) == job.mod_revision
        prevent = Txn().when(is_unchanged).then(put(job.key, ignore_value=True), discount)
        return Txn().when(value(claim) == worker).then(delete(claim), discount).otherwise(prevent)

    # What becomes of it. Each of these does nothing if the worker does not have the job any more

    def release(self, taken: Taken) -> Txn:
        """Let other workers take a job."""
        return _while_held(taken).then(delete(taken.claim.key))

    def postpone(self, taken: Taken, due: float) -> Txn:
        """Let other workers take a job when it is due."""
        job_id = self.id_of(taken.job)
        note = replace(taken.note, attempts=taken.attempts)
        return _while_held(taken).then(
            delete(taken.job.key),
            delete(taken.claim.key),
            delete(self._withdrawn_of(job_id)),
            put(self.key_of(job_id, due), taken.job.value),
            put(self._note_of(job_id), note.to_json()),
        )

    def finish(self, taken: Taken) -> Txn:
        """Delete a job."""
        return self._remove(taken).otherwise(get(self.failed.jobs + self.id_of(taken.job)))

    def fail(self, taken: Taken, attempts: int, error: str) -> Txn:
        """Move a job to the queue of those that failed."""
        failed, job_id = self.failed, self.id_of(taken.job)
        note = Note(failed_after=attempts, error=error)
        return self._remove(taken).then(
            put(failed.jobs + job_id, taken.job.value), put(failed._note_of(job_id), note.to_json())
        )

    def move(self, taken: Taken, to: JobKeys) -> Txn:
        """Move a job to another queue, in which it has had no attempts."""
        return self._remove(taken).then(put(to.jobs + self.id_of(taken.job), taken.job.value))

    def _remove(self, taken: Taken) -> Txn:
        """Take a job out of this queue; or else read what shows that it is not done: see is_lost.

        Its note stands for a job that was postponed, whose key is not known.
        """
        keys = taken.job.key, taken.claim.key, *taken.side_keys
        signs = get(taken.job.key), get(self._note_of(self.id_of(taken.job)))
        return _while_held(taken).then(*(delete(key) for key in keys)).otherwise(*signs)


def _while_held(taken: Taken) -> Txn:
    return Txn().when(create_revision(taken.claim.key) == taken.claim.create_revision)


def _found(answer: TxnResult) -> list[KeyValue | None]:
    """Return the key that each read of a transaction has found."""
    reads = (each for each in answer.responses if isinstance(each, RangeResult))
    return [read[0] if read.kvs else None for read in reads]


def claimed(answer: TxnResult, worker: bytes) -> Taken | None:
    """Return the job of a claim, if this worker has it now, also by an answer that was lost."""
    claim, job, noted, withdrawn = _found(answer)
    if claim is None or job is None or claim.value != worker:
        return None
    note = Note.from_json(noted.value) if noted else Note()
    attempts = note.attempts + job.version - 1 - (withdrawn.version if withdrawn else 0)
    return Taken(job, claim, note, attempts, tuple(kv.key for kv in (noted, withdrawn) if kv))


def is_overtaken(answer: TxnResult, job: KeyValue) -> bool:
    """Whether a claim has failed only because a job of ``later/`` is due."""
    claim, present, *_ = _found(answer)
    return claim is None and present is not None and present.mod_revision == job.mod_revision


def is_lost(answer: TxnResult) -> bool:
    """Whether a job could not be removed, and is not done.

    If nothing of it is left, an earlier request has removed it, or another worker has done it.
    """
    return not answer.succeeded and any(_found(answer))
