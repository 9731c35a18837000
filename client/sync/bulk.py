# Generated from client/aio/bulk.py by client/regenerate.py: edit that file.
"""The bulk operations: reads and writes of any number of keys."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final, overload

from ..arguments import Duration, Ttl
from ..core.service_base import Configurable
from ..error_handler.retry_modes import Retry
from ..keys import KeyLike, LeaseLike
from .drivers.core import SyncCore
lazy from ..bulk_results import DeleteManyResult, GetManyResult, PutManyResult
lazy from ..operations.bulk import DeleteMany, GetMany, PutMany
lazy from .bulk_runner import run

DEFAULT_CONCURRENCY: Final = 8


class Bulk(Configurable[SyncCore]):
    """The bulk methods of clients and namespaces."""

    def get_many(
        self,
        keys: Iterable[KeyLike],
        *,
        revision: int = 0,
        serializable: bool = False,
        progress: Callable[[int], object] | None = None,
        batch_size: int | None = None,
        concurrency: int = DEFAULT_CONCURRENCY,
        timeout: Duration | None = None,
    ) -> GetManyResult:
        """Read any number of keys at one revision.

        Example::

            found = etcd.get_many(["users/1", "users/2"])
            if "users/1" in found:
                print(found["users/1"].text)

        Args:
            keys: The keys to read. An iterator is consumed one batch at a time.
            revision: Revision to read at. 0 reads the latest revision, and starts over at a newer
                one, up to three times, if that revision is compacted before the last batch.
            serializable: Read from any member's local data, which may be stale. By default, the
                read is linearizable.
            progress: Called with the number of keys read so far, whenever it has grown.
            batch_size: Maximum number of keys per request. None means 128. Batches shrink
                automatically to fit the server's limits, the size of the values and the link.
            concurrency: Maximum number of requests in flight, from 1 to 128. A slow link gets
                fewer.
            timeout: Timeout in seconds for each batch, including retries. None uses the client's
                ``timeout``.

        Returns:
            A mapping of the keys that exist. Its ``missing`` attribute lists the others.

        Raises:
            InvalidArgument: ``keys`` is a single key, or contains an invalid key.
            Compacted: ``revision`` has been compacted, or every restart hit another compaction.
            FutureRevision: ``revision`` does not exist yet.
            ReplyTooLarge: The response for a single key exceeds ``max_receive_bytes``.
            TimedOut: A request for a single key timed out. Larger batches are split and retried.
        """
        core, max_receive_bytes = self._core, None
        if core.caller.receive_limited:
            max_receive_bytes = core.runtime.endpoint_set.current_config().max_receive_bytes
        bulk = GetMany(
            core.caller,
            keys,
            revision=revision,
            serializable=serializable,
            batch_size=batch_size,
            concurrency=concurrency,
            timeout=timeout,
            max_receive_bytes=max_receive_bytes,
        )
        return run(core, bulk, progress)

    # With only the union, mypy infers ``object`` for a dict display that mixes str and bytes
    @overload
    def put_many(
        self,
        items: Mapping[KeyLike, KeyLike],
        *,
        lease: LeaseLike | None = None,
        ttl: Ttl | None = None,
        progress: Callable[[int], object] | None = None,
        batch_size: int | None = None,
        concurrency: int = DEFAULT_CONCURRENCY,
        retry: Retry | None = None,
        timeout: Duration | None = None,
    ) -> PutManyResult: ...
    @overload
    def put_many[Key: KeyLike](  # pyright: ignore[reportOverlappingOverload]
        self,
        items: Mapping[Key, KeyLike],
        *,
        lease: LeaseLike | None = None,
        ttl: Ttl | None = None,
        progress: Callable[[int], object] | None = None,
        batch_size: int | None = None,
        concurrency: int = DEFAULT_CONCURRENCY,
        retry: Retry | None = None,
        timeout: Duration | None = None,
    ) -> PutManyResult: ...
    @overload
    def put_many(
        self,
        items: Iterable[tuple[KeyLike, KeyLike]],
        *,
        lease: LeaseLike | None = None,
        ttl: Ttl | None = None,
        progress: Callable[[int], object] | None = None,
        batch_size: int | None = None,
        concurrency: int = DEFAULT_CONCURRENCY,
        retry: Retry | None = None,
        timeout: Duration | None = None,
    ) -> PutManyResult: ...
    def put_many(
        self,
        items: Mapping[Any, KeyLike] | Iterable[tuple[KeyLike, KeyLike]],
        *,
        lease: LeaseLike | None = None,
        ttl: Ttl | None = None,
        progress: Callable[[int], object] | None = None,
        batch_size: int | None = None,
        concurrency: int = DEFAULT_CONCURRENCY,
        retry: Retry | None = None,
        timeout: Duration | None = None,
    ) -> PutManyResult:
        """Write any number of keys. Each batch is atomic, but the whole operation is not.

        If a key is repeated, its last value wins. If the call is interrupted or canceled, the
        exception's ``__cause__`` is a :class:`.BulkWriteError` with the state of each key.

        Example::

            etcd.put_many({"users/1": "alice", "users/2": "bob"})
            etcd.put_many((f"squares/{n}", str(n * n)) for n in range(100_000))

        Args:
            items: A mapping, or (key, value) pairs. An iterator is consumed one batch at a time.
            lease: Lease, or lease ID, to attach all keys to. None leaves them without a lease.
                For a user other than root, etcd needs quadratic time for this, so prefer ``ttl``.
            ttl: Seconds until the keys expire, instead of ``lease``. Each batch gets its own lease.
            progress: Called with the number of items written so far, whenever it has grown. An
                exception from it stops the operation.
            batch_size: Maximum number of items per transaction. None means 128, or 127 with
                ``exactly_once``. Batches shrink automatically to fit the server and the link.
            concurrency: Maximum number of requests in flight, from 1 to 128. With 1, the batches
                are applied in input order.
            retry: Retry mode for a batch with an unknown outcome; see :data:`.Retry`. None uses
                the client's ``retry``.
            timeout: Timeout in seconds for each batch, including retries. None uses the client's
                ``timeout``.

        Returns:
            The number of items written, and the revision of the last batch.

        Raises:
            InvalidArgument: An argument is invalid, or a collection contains an invalid item.
                Nothing was sent.
            BulkWriteError: A batch, the iterator or ``progress`` failed. The error lists the keys
                that were written, were not, or may have been.
        """
        core = self._core
        bulk = PutMany(
            core.caller,
            items,
            lease=lease,
            ttl=ttl,
            retry=retry,
            batch_size=batch_size,
            concurrency=concurrency,
            timeout=timeout,
        )
        return run(core, bulk, progress)

    def delete_many(
        self,
        keys: Iterable[KeyLike],
        *,
        progress: Callable[[int], object] | None = None,
        batch_size: int | None = None,
        concurrency: int = DEFAULT_CONCURRENCY,
        retry: Retry | None = None,
        timeout: Duration | None = None,
    ) -> DeleteManyResult:
        """Delete any number of keys. Each batch is atomic, but the whole operation is not.

        Deleting a missing key is not an error. If the call is interrupted or canceled, the
        exception's ``__cause__`` is a :class:`.BulkWriteError` with the state of each key.

        Args:
            keys: The keys to delete. An iterator is consumed one batch at a time.
            progress: Called with the number of keys processed so far, whenever it has grown. An
                exception from it stops the operation.
            batch_size: Maximum number of keys per transaction. None means 128, or 127 with
                ``exactly_once``. Batches shrink automatically to fit the server and the link.
            concurrency: Maximum number of requests in flight, from 1 to 128. With 1, the batches
                are applied in input order.
            retry: Retry mode for a batch with an unknown outcome; see :data:`.Retry`. None uses
                the client's ``retry``.
            timeout: Timeout in seconds for each batch, including retries. None uses the client's
                ``timeout``.

        Returns:
            The number of deleted keys. With ``at_least_once``, it counts only the last attempt of
            each batch, which may have found nothing left to delete.

        Raises:
            InvalidArgument: An argument is invalid, or a collection contains an invalid key.
                Nothing was sent.
            BulkWriteError: A batch, the iterator or ``progress`` failed. The error lists the keys
                that were deleted, were not, or may have been.
        """
        core = self._core
        bulk = DeleteMany(
            core.caller,
            keys,
            retry=retry,
            batch_size=batch_size,
            concurrency=concurrency,
            timeout=timeout,
        )
        return run(core, bulk, progress)


__generated__ = True  # for process/reentrancy.py
