"""Reading and writing keys, transactions, watches and leases."""

from __future__ import annotations

from dataclasses import dataclass, field

from ..core.service_base import ServiceBase
from ..error_handler.retry_modes import Retry
from ..methods import async_iterating, awaiting, streaming
from ..operations import kv, txn
from ..operations.txn import Txn
from ..results import TxnResult
from ..streams import watch
from ..streams.lease import lease
from .drivers.streams import AsyncCore
from .lease import AsyncLease
from .watch import AsyncWatch


@dataclass(frozen=True, slots=True)
class AsyncClientTxn(Txn):
    """A transaction that can be committed; see :class:`Txn`."""

    _client: AsyncKV | None = field(default=None, repr=False, compare=False)

    async def commit(
        self, *, retry: Retry | None = None, timeout: float | None = None
    ) -> TxnResult:
        """Commit the transaction: all of it or nothing.

        ``retry``: what to do when it may have been carried out already (None: as the client's
        setting says); see :data:`.Retry`. Raises what its operations raise; OutcomeUnknown when it
        may have been carried out.
        """
        assert self._client is not None
        return await self._client.commit(self, retry=retry, timeout=timeout)


class AsyncKV(ServiceBase[AsyncCore]):
    """What a client does with keys. Everything else that works on keys is made of this."""

    get = awaiting(kv.get)
    range = awaiting(kv.range_)
    get_prefix = awaiting(kv.get_prefix)
    count = awaiting(kv.count)
    pages = async_iterating(kv.pages)
    put = awaiting(kv.put)
    delete = awaiting(kv.delete)
    delete_prefix = awaiting(kv.delete_prefix)
    commit = awaiting(txn.commit)

    def txn(self) -> AsyncClientTxn:
        """Begin a transaction: ``.when(...).then(...).otherwise(...).commit()``."""
        return AsyncClientTxn(_client=self)

    watch = streaming(watch.watch, AsyncWatch)
    lease = streaming(lease, AsyncLease)
