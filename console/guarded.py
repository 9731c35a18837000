"""Compare-and-swap writes, batched into transactions."""

from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from ..client.aio.client import AsyncClient
from ..client.errors import EtcdError, LeaseNotFound
from ..client.operations.compare import mod_revision
from ..client.operations.txn import Op, Txn, delete, get, put
from ..client.results import RangeResult
from .names import name_of

MAX_OPERATIONS: Final = 100
"""Operations per transaction. etcd's default limit is 128."""
MAX_BYTES: Final = 1 << 20
"""Bytes per transaction. etcd's default request limit is 1.5 MiB."""


@dataclass(frozen=True, slots=True)
class Write:
    """A put or delete that applies only if the key still has a known revision."""

    key: bytes
    value: bytes | None
    """The new value, or None to delete the key."""
    known_revision: int
    """The mod revision that the user saw, or 0 if the key must not exist."""
    lease: int | None = None
    """The lease to attach, or 0 for no lease. None keeps the lease of an existing key."""
    together_with: Write | None = None
    """A write that must share the transaction, such as the deletion in a rename."""

    @property
    def parts(self) -> Sequence[Write]:
        """The writes that succeed or fail together."""
        return (self, self.together_with) if self.together_with else (self,)


@dataclass(frozen=True, slots=True)
class Written:
    """The result of a series of writes."""

    count: int
    revision: int
    """The revision of the last successful transaction, or 0 if there was none."""
    skipped: Sequence[str]
    """The names of the keys that were skipped because they or their leases had changed."""
    error: EtcdError | None = None
    """The error that stopped the remaining writes."""


async def write(etcd: AsyncClient, writes: Iterable[Write]) -> Written:
    """Apply writes in as few transactions as possible, skipping keys that have changed.

    An etcd error is raised only if nothing was written. Otherwise the result holds it.
    """
    count = latest = 0
    skipped: list[str] = []
    failure = None
    try:
        async for part, revision in _outcomes(etcd, _batches(writes)):
            if revision:
                count, latest = count + len(part), revision
            else:
                skipped += [name_of(each.key) for each in part]
    except EtcdError as error:
        if not latest:
            raise
        failure = error
    return Written(count, latest, skipped, failure)


async def _outcomes(
    etcd: AsyncClient, batches: Iterable[Sequence[Write]]
) -> AsyncIterator[tuple[Sequence[Write], int]]:
    """Yield groups of writes with their revision, which is 0 for a conflict.

    A batch with a conflict is bisected until the conflicting keys are isolated.
    """
    for batch in batches:
        revision = await _commit(etcd, [part for each in batch for part in each.parts])
        if revision or len(batch) == 1:
            yield batch, revision
        else:
            middle = len(batch) // 2
            async for outcome in _outcomes(etcd, [batch[:middle], batch[middle:]]):
                yield outcome


async def _commit(etcd: AsyncClient, batch: Sequence[Write]) -> int:
    """Write a batch atomically. Return its revision, or 0 if there is a conflict.

    After a lost response, the retry fails its comparisons but finds the keys in the wanted state,
    which counts as success. An exactly-once write would need permission for its marker keys.
    """
    unchanged = [mod_revision(each.key) == each.known_revision for each in batch]
    reads = (get(each.key) for each in batch)
    txn = Txn().when(*unchanged).then(*map(_operation, batch)).otherwise(*reads)
    try:
        response = await etcd.commit(txn, retry="at_least_once")
    except LeaseNotFound:  # It expired after the caller checked it.
        return 0
    if response.succeeded or all(map(_is_applied, batch, response.responses, strict=False)):
        return response.revision
    return 0


def _is_applied(write: Write, found: object) -> bool:
    """Check whether a key is already in the state that a write asks for."""
    if not isinstance(found, RangeResult):
        return False
    if not found.kvs:
        return write.value is None
    return found[0].value == write.value and write.lease in (None, found[0].lease)


def _operation(write: Write) -> Op:
    if write.value is None:
        return delete(write.key)
    if write.known_revision and write.lease is None:
        return put(write.key, write.value, ignore_lease=True)
    return put(write.key, write.value, lease=write.lease or 0)


def _batches(writes: Iterable[Write]) -> Iterator[list[Write]]:
    batch: list[Write] = []
    operations = size = 0
    for each in writes:
        length = sum(len(part.key) + len(part.value or b"") for part in each.parts)
        if batch and (operations + len(each.parts) > MAX_OPERATIONS or size + length > MAX_BYTES):
            yield batch
            batch, operations, size = [], 0, 0
        batch.append(each)
        operations += len(each.parts)
        size += length
    if batch:
        yield batch
