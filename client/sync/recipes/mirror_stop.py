# Generated from client/aio/recipes/mirror_stop.py by client/regenerate.py: edit that file.
"""The end of a mirror into this cluster, which starts the expiry of the keys that had a lease."""

from contextlib import suppress
from dataclasses import replace
from typing import Final

from ....protos.errors import TOO_MANY_OPS
from ...arguments import Duration
from ...errors import (
    EtcdError,
    LeaseNotFound,
    MirrorConflict,
    PermissionDenied,
    Refused,
    RequestTooLarge,
)
from ...keys import KeyLike, text_of, to_bytes
from ...operations.compare import mod_revision
from ...operations.lease import ensure_granted
from ...operations.txn import Txn
from ...recipes.mirroring.leased_keys import LeasedKey, records_prefix, summary_key
from ...recipes.mirroring.progress import MirrorProgress, progress_key
from ...runtime import events
from ..kv import KV
from ..recipe_core import core_of
from ..recipe_core.leases import leases_of
from .fan_out import FanOut

BATCH_KEYS: Final = 63
"""Keys per transaction. Each takes two of etcd's 128 operations, and nesting takes one more."""


def stop_mirror(kv: KV, dest_prefix: KeyLike, timeout: Duration | None) -> MirrorProgress | None:
    """Implement :meth:`Client.stop_mirror`."""
    prefix = to_bytes(dest_prefix, "dest_prefix")
    key = progress_key(prefix)
    deleted = kv.delete(key, prev_kv=True, retry="exactly_once", timeout=timeout)
    progress = MirrorProgress.of(deleted.prev_kvs[0].value) if deleted else None
    if progress is not None and progress.leased == 0:
        return progress

    expiry = Expiry(kv, prefix, progress, timeout)
    try:
        expiry.start()
    except PermissionDenied as error:
        if expiry.stranded:
            reason = f"{error}. Call stop_mirror() again as a user who may write the prefix"
            events.mirror_keys_stranded(text_of(prefix), expiry.stranded, reason)
    except EtcdError as error:
        error.add_note(
            "The mirror is stopped. Call stop_mirror() again so that leased keys expire."
        )
        raise
    if expiry.progress is None:
        return None
    if expiry.progress.leased is None:
        reason = "the mirror did not record leases. Delete the copied locks and other leased keys"
        events.mirror_keys_stranded(text_of(prefix), None, reason)
    return replace(expiry.progress, stranded=expiry.stranded)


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
        self.progress = progress
        """The last checkpoint, which an earlier call may have saved."""
        self.stranded = 0 if progress is None else progress.leased or 0
        """The number of keys whose expiry has not started."""

    def start(self) -> None:
        """Attach each recorded key to a lease with its full TTL, unless it was overwritten."""
        summary = summary_key(self._dest_prefix)
        if self.progress is not None:
            value = self.progress.to_bytes()
            self._kv.put(summary, value, retry="at_least_once", timeout=self._seconds)
        elif saved := self._kv.get(summary, timeout=self._seconds):
            self.progress = MirrorProgress.of(saved.value)

        self._attach_all(self._read_records())
        if self.progress is not None:
            self._kv.delete(summary, retry="at_least_once", timeout=self._seconds)

    def _read_records(self) -> list[LeasedKey]:
        prefix = records_prefix(self._dest_prefix)
        found: list[LeasedKey] = []
        for page in self._kv.pages(prefix, prefix=True, timeout=self._seconds):
            found += filter(None, (LeasedKey.of(record, self._dest_prefix) for record in page))
        return sorted(found)

    def _attach_all(self, keys: list[LeasedKey]) -> None:
        self.stranded, batch_keys = len(keys), BATCH_KEYS
        while self.stranded:
            done = len(keys) - self.stranded
            batch = keys[done : done + batch_keys]
            try:
                self._attach(batch)
            except Refused as error:
                if len(batch) == 1 or not _needs_smaller_batch(error):
                    raise
                batch_keys = len(batch) // 2
            else:
                self.stranded -= len(batch)

    def _attach(self, batch: list[LeasedKey]) -> None:
        one_per_lease = {each.lease_id: each for each in batch}
        FanOut(one_per_lease.values(), self._start_lease).run(self._core)
        ops = [op for each in batch for op in each.expiry_ops()]
        txn = Txn().when(mod_revision(progress_key(self._dest_prefix)) == 0).then(*ops)
        response = self._kv.commit(txn, retry="at_least_once", timeout=self._seconds)
        if not response.succeeded:
            raise MirrorConflict("a new mirror into this prefix has started during stop_mirror()")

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


__generated__ = True  # for runtime/reentrancy.py
