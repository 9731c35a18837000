# Generated from client/aio/kv.py by client/regenerate.py: edit that file instead.
"""Reading and writing keys, transactions, watches and leases."""

from __future__ import annotations

from dataclasses import dataclass, field

from ..core.service_base import ServiceBase
from ..error_handler.retry_modes import Retry
from ..methods import blocking, iterating, streaming
from ..operations import kv, txn
from ..operations.txn import Txn
from ..results import TxnResult
from ..streams import watch
from ..streams.lease import lease
from .drivers.streams import SyncCore
from .lease import Lease
from .watch import Watch


@dataclass(frozen=True, slots=True)
class ClientTxn(Txn):
    """A transaction that can be committed; see :class:`Txn`."""

    _client: KV | None = field(default=None, repr=False, compare=False)

    def commit(self, *, retry: Retry | None = None, timeout: float | None = None) -> TxnResult:
        """Commit the transaction: all of it or nothing.

        ``retry``: what to do when it may have been carried out already (None: as the client's
        setting says); see :data:`.Retry`. Raises what its operations raise; OutcomeUnknown when it
        may have been carried out.
        """
        assert self._client is not None
        return self._client.commit(self, retry=retry, timeout=timeout)


class KV(ServiceBase[SyncCore]):
    """What a client does with keys. Everything else that works on keys is made of this."""

    get = blocking(kv.get)
    range = blocking(kv.range_)
    get_prefix = blocking(kv.get_prefix)
    count = blocking(kv.count)
    pages = iterating(kv.pages)
    put = blocking(kv.put)
    delete = blocking(kv.delete)
    delete_prefix = blocking(kv.delete_prefix)
    commit = blocking(txn.commit)

    def txn(self) -> ClientTxn:
        """Begin a transaction: ``.when(...).then(...).otherwise(...).commit()``."""
        return ClientTxn(_client=self)

    watch = streaming(watch.watch, Watch)
    lease = streaming(lease, Lease)
