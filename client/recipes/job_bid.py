"""The transactions that claim a job or undo a claim (sans-I/O). The keys are in job_keys.py.

If all workers tried the same job, every lost race would be a Raft write. So a bid lists the first
few free jobs, and nested transactions claim the first of them that is still free.

Every bid must be idempotent, even if a copy arrives after its job has been finished. A claim
rewrites its job, which is enough for a bid with one job. A copy of a wider bid would take the
next job. So a wide bid also writes a cutoff key, and fails if that key is newer than the bid.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Final

from ...protos.errors import TOO_MANY_OPS
from ...protos.etcdserverpb import Compare, PutRequest, RequestOp
from ..errors import CallError, PermissionDenied, RequestTooLarge
from ..operations.compare import mod_revision, value, version
from ..operations.txn import Op, Txn, delete, get, put
from ..results import KeyValue, RangeResult, TxnResult
from .job_keys import FreeJob, JobKeys, Note, Taken

MAX_WIDTH: Final = 32
"""The maximum number of jobs in a bid. Each takes two of etcd's 128 operations, and one of the
bundled server's 40 levels of nesting."""


@dataclass(frozen=True, slots=True)
class Bid:
    """An attempt to claim the first of several jobs that is still free."""

    keys: JobKeys
    jobs: tuple[FreeJob, ...]
    revision: int
    """The revision at which the jobs were free."""
    worker: bytes
    """The value of the claim. It is unique, so a late withdrawal undoes no other claim."""
    lease_id: int
    bidder: int
    """Identifies the cutoff key among those of the lease. Concurrent searches need their own."""
    now: float | None
    """If given, the bid fails when a delayed job is due by then, because that job may come first.
    Checking this in the transaction saves a request. The condition can become true again, so the
    caller must withdraw a bid with one job that failed on it."""

    def only(self, job: FreeJob) -> Bid:
        return replace(self, jobs=(job,))

    @property
    def is_wide(self) -> bool:
        return len(self.jobs) > 1

    @property
    def claim_range(self) -> tuple[bytes, bytes | None]:
        """The key range of the claims that the bid may create."""
        first, last = (self.keys.claims + self.jobs[end].id for end in (0, -1))
        return first, last + b"\0" if self.is_wide else None

    def txn(self) -> Txn:
        """Build the transaction. Pass its response to :meth:`outcome`."""
        none_due = () if self.now is None else (version(*self.keys.due_by(self.now)) == 0,)
        claims = get(*self.claim_range)
        if not self.is_wide:
            job = self.jobs[0]
            claim, key = self.keys.claims + job.id, self.keys.jobs + job.id
            is_free = version(claim) == 0, mod_revision(key) == job.mod_revision
            writes = put(claim, self.worker, lease=self.lease_id), put(key, ignore_value=True)
            reads = claims, get(key), *map(get, self.keys.side_keys_of(job.id))
            return Txn((*is_free, *none_due), (*writes, *reads), reads)
        is_new = mod_revision(self._cutoff_key) < self.revision + 1
        return Txn((is_new,), (Txn(none_due, (self._chain(),)), self._cutoff(), claims), (claims,))

    def _chain(self) -> Op:
        """Nest one transaction per job in the failure branch of the previous one.

        The messages are built in place, because Txn objects would take several times the CPU.
        """
        chain, claims, jobs = RequestOp(), self.keys.claims, self.keys.jobs
        txn = None
        for job in self.jobs:
            txn = (chain if txn is None else txn.failure.add()).request_txn
            claim, key = claims + job.id, jobs + job.id
            # The claim comes first, so that etcd need not load a job that is claimed.
            txn.compare.add(key=claim, target=Compare.VERSION, version=0)
            txn.compare.add(key=key, target=Compare.MOD, mod_revision=job.mod_revision)
            # Nested, these count as one operation toward the limit of the levels below.
            add = txn.success.add().request_txn.success.add
            add(request_put=PutRequest(key=claim, value=self.worker, lease=self.lease_id))
            add(request_put=PutRequest(key=key, ignore_value=True))
            for read in key, *self.keys.side_keys_of(job.id):
                add().request_range.key = read
        return Op(chain)

    @property
    def _cutoff_key(self) -> bytes:
        return self.keys.cutoff_of(self.lease_id, self.bidder)

    def _cutoff(self) -> Op:
        return put(self._cutoff_key, lease=self.lease_id)

    def outcome(self, response: TxnResult) -> Outcome:
        """Interpret a response. The claim may be from an attempt whose response was lost."""
        found = {kv.key: kv for kv in _read_keys(response)}
        for job in self.jobs:
            claim = found.get(self.keys.claims + job.id)
            if claim is not None and claim.value == self.worker:
                return Outcome(won=job, taken=self._taken(job.id, claim, found))
        if self.is_wide:
            chain = response.responses[0]
            is_lost = isinstance(chain, TxnResult) and chain.succeeded
        else:
            job = self.jobs[0]
            present = found.get(self.keys.jobs + job.id)
            is_changed = present is None or present.mod_revision != job.mod_revision
            is_lost = is_changed or self.keys.claims + job.id in found
        return Outcome(lost=self.jobs if is_lost else ())

    def _taken(self, job_id: bytes, claim: KeyValue, found: dict[bytes, KeyValue]) -> Taken | None:
        if (job := found.get(self.keys.jobs + job_id)) is None:
            return None
        noted, withdrawn = map(found.get, self.keys.side_keys_of(job_id))
        note = Note.from_json(noted.value) if noted else Note()
        attempts = note.attempts + job.version - 1 - (withdrawn.version if withdrawn else 0)
        side_keys = tuple(kv.key for kv in (noted, withdrawn) if kv)
        return Taken(job, claim, note, attempts, side_keys, withdrawn)

    def withdrawal(self) -> Txn:
        """Undo a bid whose job was never delivered to the application, even one still in flight.

        If the bid has not been applied yet, writing its cutoff or its only job makes it fail.
        ``withdrawn/`` compensates for a job's version that grows without an attempt.
        """
        if self.is_wide:
            return Txn().then(self._cutoff(), *map(self._undo, self.jobs))
        job = self.jobs[0]
        key, discount = self.keys.jobs + job.id, put(self.keys.withdrawn_of(job.id))
        is_unchanged = mod_revision(key) == job.mod_revision
        prevent = Txn().when(is_unchanged).then(put(key, ignore_value=True), discount)
        return self._undo(job).otherwise(prevent)

    def _undo(self, job: FreeJob) -> Txn:
        claim, discount = self.keys.claims + job.id, put(self.keys.withdrawn_of(job.id))
        return Txn().when(value(claim) == self.worker).then(delete(claim), discount)


@dataclass(frozen=True, slots=True)
class Outcome:
    """The result of a bid."""

    won: FreeJob | None = None
    taken: Taken | None = None
    """The job that was won. It is None if the response does not have the job."""
    lost: tuple[FreeJob, ...] = ()
    """The jobs that have changed since the bid's revision, if none was won."""

    @property
    def is_void(self) -> bool:
        """Whether no job was tried, because a delayed job is due or the cutoff had passed."""
        return self.won is None and not self.lost


def needs_fewer_jobs(error: CallError) -> bool:
    """Return whether a wide bid exceeds the server's limits, or its user may not write a cutoff."""
    return isinstance(error, RequestTooLarge | PermissionDenied) or error.text == TOO_MANY_OPS.text


def _read_keys(response: TxnResult) -> Iterator[KeyValue]:
    for each in response.responses:
        if isinstance(each, TxnResult):
            yield from _read_keys(each)
        elif isinstance(each, RangeResult):
            yield from each
