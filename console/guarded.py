"""Writes that hold only if nobody has written meanwhile."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from ..client.aio.client import AsyncClient
from ..client.errors import EtcdError
from ..client.operations.compare import mod_revision
from ..client.operations.txn import Op, Txn, delete, get, put
from ..client.results import RangeResult
from .names import name_of

MAX_OPERATIONS: Final = 100
"""etcd takes 128 operations in one transaction by default."""
MAX_BYTES: Final = 1 << 20
"""It takes requests of 1.5 MiB."""


@dataclass(frozen=True, slots=True)
class Write:
    """What a key is to become."""

    key: bytes
    value: bytes | None
    """None: it is deleted."""
    known_revision: int
    """Its last change, as the person has seen it; 0: it does not exist."""
    lease: int = 0
    """The lease of a new key. One that exists keeps its own."""


@dataclass(frozen=True, slots=True)
class Written:
    """What has come of some writes."""

    count: int
    revision: int
    """One by which all were; 0: there were none."""
    skipped: Sequence[str]
    """The names of the keys that somebody has changed meanwhile, and that stay as they are."""
    trouble: EtcdError | None = None
    """Why the others were not written. It is raised if none were."""


async def write(etcd: AsyncClient, writes: Iterable[Write]) -> Written:
    """Carry out writes, as many in a transaction as etcd takes.

    A key keeps its lease. If some keys have changed meanwhile, only the others are written.
    """
    count = latest = 0
    skipped: list[str] = []
    trouble = None
    try:
        async for part, revision in _outcomes(etcd, _batches(writes)):
            if revision:
                count, latest = count + len(part), revision
            else:
                skipped += [name_of(each.key) for each in part]
    except EtcdError as error:
        if not latest:
            raise
        trouble = error
    return Written(count, latest, skipped, trouble)


async def _outcomes(
    etcd: AsyncClient, batches: Iterable[Sequence[Write]]
) -> AsyncIterator[tuple[Sequence[Write], int]]:
    """Yield writes with the revision that they have made; 0: they were refused.

    If a key of a batch has changed, its halves are tried, down to that key.
    """
    for batch in batches:
        revision = await _commit(etcd, batch)
        if revision or len(batch) == 1:
            yield batch, revision
        else:
            middle = len(batch) // 2
            async for outcome in _outcomes(etcd, [batch[:middle], batch[middle:]]):
                yield outcome


async def _commit(etcd: AsyncClient, batch: Sequence[Write]) -> int:
    """Write all or nothing; return the revision, or 0 if a key has changed.

    If an answer is lost, the transaction is sent again, and refused if it was carried out: then its
    keys are as they should be. Other ways to be sure need rights to more than these keys.
    """
    unchanged = [mod_revision(each.key) == each.known_revision for each in batch]
    reads = (get(each.key) for each in batch)
    txn = Txn().when(*unchanged).then(*map(_operation, batch)).otherwise(*reads)
    answer = await etcd.commit(txn, retry="at_least_once")
    if answer.succeeded or all(map(_is_done, batch, answer.responses)):
        return answer.revision
    return 0


def _is_done(write: Write, found: object) -> bool:
    """Whether a key is as it was to become."""
    return isinstance(found, RangeResult) and [kv.value for kv in found] == (
        [] if write.value is None else [write.value]
    )


def _operation(write: Write) -> Op:
    if write.value is None:
        return delete(write.key)
    if write.known_revision:
        return put(write.key, write.value, ignore_lease=True)
    return put(write.key, write.value, lease=write.lease)


def _batches(writes: Iterable[Write]) -> Iterator[list[Write]]:
    batch: list[Write] = []
    size = 0
    for each in writes:
        length = len(each.key) + len(each.value or b"")
        if batch and (len(batch) == MAX_OPERATIONS or size + length > MAX_BYTES):
            yield batch
            batch, size = [], 0
        batch.append(each)
        size += length
    if batch:
        yield batch
