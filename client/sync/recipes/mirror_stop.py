# Generated from client/aio/recipes/mirror_stop.py by client/regenerate.py: edit that file.
"""The end of a mirror into this cluster, which starts the expiry of the keys that had a lease."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Final

from ....protos.errors import TOO_MANY_OPS
from ...arguments import Duration
from ...errors import (
    EtcdError,
    LeaseNotFound,
    MirrorConflict,
    NoSpace,
    PermissionDenied,
    Refused,
    RequestTooLarge,
)
from ...keys import KeyLike, text_of, to_bytes
from ...operations.compare import mod_revision
from ...operations.lease import ensure_granted
from ...operations.txn import Op, Txn, delete, get, put
from ...recipes.mirroring.contents import shown
from ...recipes.mirroring.leased_keys import UNKNOWN_TTL, LeasedKey, records_prefix
from ...recipes.mirroring.progress import (
    TOMBSTONE,
    MirrorProgress,
    has_checkpoint,
    last_checkpoint,
    progress_key,
)
from ...results import DeleteResult, PutResult, RangeResult, TxnResult
from ...runtime import events
from ..kv import KV
from ..recipe_core import core_of
from ..recipe_core.leases import leases_of
from .fan_out import FanOut

BATCH_KEYS: Final = 63
"""Keys per transaction. Each takes two of etcd's 128 operations, and nesting takes one more."""
MAX_NAMED_KEYS: Final = 20
"""Keys with an unknown TTL that one warning names."""


def stop_mirror(kv: KV, dest_prefix: KeyLike, timeout: Duration | None) -> MirrorProgress | None:
    """Implement :meth:`Client.stop_mirror`."""
    prefix = to_bytes(dest_prefix, "dest_prefix")
    progress = _remove_checkpoint(kv, prefix, timeout)
    if progress is not None and progress.leased == 0:
        return progress

    expiry = Expiry(kv, prefix, progress, timeout)
    try:
        expiry.start()
    except PermissionDenied:
        if expiry.remaining:
            needed = shown(core_of(kv).full_key(prefix))
            reason = f"grant readwrite on the prefix {needed}, and call stop_mirror() again"
            events.mirror_keys_stranded(text_of(prefix), expiry.remaining, reason)
    except NoSpace:
        reason = "the store is full. Clear the NOSPACE alarm, and call stop_mirror() again"
        events.mirror_keys_stranded(text_of(prefix), expiry.remaining or None, reason)
    except EtcdError as error:
        error.add_note(
            "The mirror is stopped. Call stop_mirror() again so that leased keys expire."
        )
        raise
    if unknown := expiry.without_ttl:
        names = ", ".join(map(shown, unknown[:MAX_NAMED_KEYS]))
        reason = (
            f"the source did not report the TTL of {names}. Delete or overwrite these keys,"
            " and call stop_mirror() again to list any others"
        )
        events.mirror_keys_stranded(text_of(prefix), len(unknown), reason)
    if progress is None:
        return None
    if progress.leased is None:
        cause = "the mirror did not record leases"
        if progress.chained:
            cause = "the source is itself a mirror, whose copies have no leases"
        reason = f"{cause}. Delete the copied locks and other leased keys"
        events.mirror_keys_stranded(text_of(prefix), None, reason)
    return replace(progress, stranded=expiry.remaining + len(unknown))


def _remove_checkpoint(
    kv: KV, dest_prefix: bytes, timeout: Duration | None
) -> MirrorProgress | None:
    """Stop the mirror. Return its checkpoint, or the one that an unfinished call has saved."""
    key = progress_key(dest_prefix)

    def commit(op: Op) -> TxnResult:
        txn = Txn().when(has_checkpoint(key)).then(op).otherwise(get(key))
        return kv.commit(txn, retry="exactly_once", timeout=timeout)

    try:
        response = commit(put(key, TOMBSTONE, prev_kv=True))
    except NoSpace:  # a full store rejects puts, but still accepts deletes
        response = commit(delete(key, prev_kv=True))
    (result,) = response.responses
    if isinstance(result, PutResult):
        found = result.prev_kv
    elif isinstance(result, DeleteResult):
        (found,) = result.prev_kvs
    else:
        assert isinstance(result, RangeResult)
        found = result[0] if result else None
    progress = None if found is None else last_checkpoint(found.value)
    if progress is not None and progress.chained:
        return replace(progress, leased=None)
    return progress


class Expiry:
    """The conversion of a stopped mirror's records into leases.

    Every step is idempotent, and the records name the leases to grant. So a later call finishes an
    interrupted one, and concurrent calls agree on the leases.
    """

    def __init__(
        self,
        kv: KV,
        dest_prefix: bytes,
        progress: MirrorProgress | None,
        timeout: Duration | None,
    ) -> None:
        self._kv = kv
        self._core = core_of(kv)
        self._dest_prefix = dest_prefix
        self._seconds = self._core.resolve_timeout(timeout)
        self._key = progress_key(dest_prefix)
        self._progress = progress
        self.remaining = 0 if progress is None else progress.leased or 0
        """The number of records that have not been handled."""
        self.without_ttl: list[bytes] = []
        """The keys that stay, because any TTL might delete them too early."""

    def start(self) -> None:
        """Attach each recorded key to a lease with its full TTL, unless it was overwritten."""
        if self._progress is not None:  # a later call returns it, if this one does not finish
            self._commit([put(self._key, TOMBSTONE + self._progress.to_bytes())])
        records = self._read_records()
        self.remaining = len(records)
        if records and self._progress is None:  # release 1.1 and a full store leave no tombstone
            txn = Txn().when(mod_revision(self._key) == 0).then(put(self._key, TOMBSTONE))
            self._kv.commit(txn, retry="at_least_once", timeout=self._seconds)

        self._in_batches([r for r in records if r.ttl_seconds != UNKNOWN_TTL], self._attach)
        self._in_batches([r for r in records if r.ttl_seconds == UNKNOWN_TTL], self._check)
        if self._progress is not None and not self.without_ttl:
            self._commit([put(self._key, TOMBSTONE)])

    def _read_records(self) -> list[LeasedKey]:
        prefix = records_prefix(self._dest_prefix)
        found: list[LeasedKey] = []
        for page in self._kv.pages(prefix, prefix=True, timeout=self._seconds):
            found += filter(None, (LeasedKey.of(record, self._dest_prefix) for record in page))
        return sorted(found)

    def _in_batches(self, keys: list[LeasedKey], handle: Callable[[list[LeasedKey]], None]) -> None:
        done, batch_keys = 0, BATCH_KEYS
        while batch := keys[done : done + batch_keys]:
            try:
                handle(batch)
            except Refused as error:
                if len(batch) == 1 or not _needs_smaller_batch(error):
                    raise
                batch_keys = len(batch) // 2
            else:
                done += len(batch)
                self.remaining -= len(batch)

    def _attach(self, batch: list[LeasedKey]) -> None:
        one_per_lease = {each.lease_id: each for each in batch}
        FanOut(one_per_lease.values(), self._start_lease).run(self._core)
        self._commit([op for each in batch for op in each.expiry_ops()])

    def _check(self, batch: list[LeasedKey]) -> None:
        """Find the keys that are still the mirror's copies, and delete the others' records."""
        response = self._commit([each.check_op() for each in batch])
        for each, result in zip(batch, response.responses, strict=True):
            assert isinstance(result, TxnResult)
            if result.succeeded:
                self.without_ttl.append(each.key)

    def _commit(self, ops: Sequence[Op | Txn]) -> TxnResult:
        txn = Txn().when(has_checkpoint(self._key)).otherwise(*ops)
        response = self._kv.commit(txn, retry="at_least_once", timeout=self._seconds)
        if response.succeeded:
            raise MirrorConflict("a new mirror into this prefix has started during stop_mirror()")
        return response

    def _start_lease(self, key: LeasedKey) -> None:
        """Grant a key's lease, or renew it if an earlier batch or call has granted it."""
        is_new = self._core.run_operation(
            ensure_granted, key.ttl_seconds, key.lease_id, self._seconds
        )
        if not is_new:
            with suppress(LeaseNotFound):  # the transaction fails too, and is repeated
                leases_of(self._core).keep_alive_once(key.lease_id, timeout=self._seconds)


def _needs_smaller_batch(error: Refused) -> bool:
    """Return whether a batch exceeded a limit, or took so long that one of its leases expired."""
    return isinstance(error, RequestTooLarge | LeaseNotFound) or error.text == TOO_MANY_OPS.text


__generated__ = True  # for process/reentrancy.py
