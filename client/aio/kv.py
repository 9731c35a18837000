"""The key-value API: reads, writes, transactions, watches and leases."""

from collections.abc import AsyncIterator, Iterable
from dataclasses import dataclass, field

from ..arguments import Duration, Ttl
from ..error_handler.retry_modes import Retry
from ..keys import KeyLike, LeaseLike, to_bytes
from ..operations import kv
from ..operations import txn as txn_flows
from ..operations.kv import Order, SortBy
from ..operations.txn import Txn
from ..results import DeleteResult, KeyValue, PutResult, RangeResult, TxnResult
from ..watch import DEFAULT_BUFFER_BYTES, DEFAULT_BUFFER_EVENTS
from .bulk import AsyncBulk
from .conditional import AsyncConditionalWrites
lazy from ..lease.opening import lease
lazy from ..streams import scan
lazy from ..watch.watch import WatchFilter, watch
lazy from .lease import AsyncLease
lazy from .watch import AsyncWatch


@dataclass(frozen=True, slots=True)
class AsyncClientTxn(Txn):
    """A :class:`Txn` that is bound to a client, so that it can commit itself."""

    _client: AsyncKV | None = field(default=None, repr=False, compare=False)

    def _namespace(self) -> bytes:
        return b"" if self._client is None else self._client._caller.full_key(b"")

    async def commit(
        self, *, retry: Retry | None = None, timeout: Duration | None = None
    ) -> TxnResult:
        """Commit the transaction atomically.

        Args:
            retry: Retry mode for an attempt with an unknown outcome; see :data:`.Retry`. None uses
                the client's ``retry``.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The responses of the branch that ran. The result is true if all conditions held.

        Raises:
            Refused: The server rejected the transaction or one of its operations.
            OutcomeUnknown: The transaction may or may not have been applied.
        """
        assert self._client is not None
        return await self._client.commit(self, retry=retry, timeout=timeout)


class AsyncKV(AsyncBulk, AsyncConditionalWrites):
    """The key-value methods of clients and namespaces. All recipes are built on them."""

    async def get(
        self,
        key: KeyLike,
        *,
        revision: int = 0,
        serializable: bool = False,
        timeout: Duration | None = None,
    ) -> KeyValue | None:
        """Read one key.

        Example::

            kv = await etcd.get("config/mode")
            mode = "default" if kv is None else kv.text

        Args:
            key: The key to read. A ``str`` is encoded as UTF-8.
            revision: Revision to read at. 0 reads the latest revision.
            serializable: Read from any member's local data, which may be stale. By default, the
                read is linearizable.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The key with its value and metadata, or None if it does not exist. The result's
            ``revision`` is the store's revision, so a watch that starts at ``revision + 1`` sees
            every later change.

        Raises:
            Compacted: ``revision`` has been compacted.
            FutureRevision: ``revision`` does not exist yet.
        """
        # get and put pass positional arguments, which are cheaper to forward
        return await self._core.execute(kv.get, key, revision, serializable, timeout)

    async def range(
        self,
        key: KeyLike,
        range_end: KeyLike | None = None,
        *,
        prefix: bool = False,
        from_key: bool = False,
        limit: int = 0,
        revision: int = 0,
        sort_by: SortBy | None = None,
        order: Order | None = None,
        serializable: bool = False,
        keys_only: bool = False,
        min_mod_revision: int = 0,
        max_mod_revision: int = 0,
        min_create_revision: int = 0,
        max_create_revision: int = 0,
        timeout: Duration | None = None,
    ) -> RangeResult:
        """Read a range of keys.

        Pass at most one of ``range_end``, ``prefix`` and ``from_key``. For large ranges, use
        :meth:`pages`. Sorting and the revision bounds make etcd load the whole range, whatever the
        ``limit``.

        Example::

            oldest = await etcd.range("jobs/", prefix=True, sort_by="create_revision", limit=10)
            for kv in oldest:
                print(kv.key, kv.value)

        Args:
            key: The key, or the start of the range.
            range_end: Exclusive end of the range. None selects only ``key``.
            prefix: Select all keys that start with ``key``.
            from_key: Select all keys greater than or equal to ``key``.
            limit: Maximum number of keys to return. 0 means no limit.
            revision: Revision to read at. 0 reads the latest revision.
            sort_by: Field to sort by. None sorts by key.
            order: Sort direction. None sorts in ascending order.
            serializable: Read from any member's local data, which may be stale. By default, the
                read is linearizable.
            keys_only: Omit the values. etcd 3.7 and later also omit the lease IDs.
            min_mod_revision: Skip keys last modified before this revision. 0 means no bound.
            max_mod_revision: Skip keys last modified after this revision. 0 means no bound.
            min_create_revision: Skip keys created before this revision. 0 means no bound.
            max_create_revision: Skip keys created after this revision. 0 means no bound.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The matching keys. The result supports iteration, indexing and ``len()``.

        Raises:
            Compacted: ``revision`` has been compacted.
            FutureRevision: ``revision`` does not exist yet.
            ReplyTooLarge: The response exceeds ``max_receive_bytes``.
        """
        return await self._core.execute(
            kv.range_,
            key,
            range_end,
            prefix=prefix,
            from_key=from_key,
            limit=limit,
            revision=revision,
            sort_by=sort_by,
            order=order,
            serializable=serializable,
            keys_only=keys_only,
            min_mod_revision=min_mod_revision,
            max_mod_revision=max_mod_revision,
            min_create_revision=min_create_revision,
            max_create_revision=max_create_revision,
            timeout=timeout,
        )

    async def get_prefix(
        self,
        prefix: KeyLike,
        *,
        limit: int = 0,
        revision: int = 0,
        sort_by: SortBy | None = None,
        order: Order | None = None,
        serializable: bool = False,
        keys_only: bool = False,
        timeout: Duration | None = None,
    ) -> RangeResult:
        """Read all keys that start with a prefix.

        Args:
            prefix: The key prefix. An empty prefix selects all keys.
            limit: Maximum number of keys to return. 0 means no limit.
            revision: Revision to read at. 0 reads the latest revision.
            sort_by: Field to sort by. None sorts by key.
            order: Sort direction. None sorts in ascending order.
            serializable: Read from any member's local data, which may be stale. By default, the
                read is linearizable.
            keys_only: Omit the values. etcd 3.7 and later also omit the lease IDs.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The matching keys. The result supports iteration, indexing and ``len()``.

        Raises:
            Compacted: ``revision`` has been compacted.
            FutureRevision: ``revision`` does not exist yet.
            ReplyTooLarge: The response exceeds ``max_receive_bytes``.
        """
        return await self._core.execute(
            kv.get_prefix,
            prefix,
            limit=limit,
            revision=revision,
            sort_by=sort_by,
            order=order,
            serializable=serializable,
            keys_only=keys_only,
            timeout=timeout,
        )

    async def count(
        self,
        key: KeyLike,
        range_end: KeyLike | None = None,
        *,
        prefix: bool = False,
        from_key: bool = False,
        revision: int = 0,
        serializable: bool = False,
        timeout: Duration | None = None,
    ) -> int:
        """Count the keys in a range without fetching them.

        Args:
            key: The key, or the start of the range.
            range_end: Exclusive end of the range. None selects only ``key``.
            prefix: Select all keys that start with ``key``.
            from_key: Select all keys greater than or equal to ``key``.
            revision: Revision to read at. 0 reads the latest revision.
            serializable: Read from any member's local data, which may be stale. By default, the
                read is linearizable.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The number of keys.

        Raises:
            Compacted: ``revision`` has been compacted.
            FutureRevision: ``revision`` does not exist yet.
        """
        return await self._core.execute(
            kv.count,
            key,
            range_end,
            prefix=prefix,
            from_key=from_key,
            revision=revision,
            serializable=serializable,
            timeout=timeout,
        )

    def pages(
        self,
        key: KeyLike,
        range_end: KeyLike | None = None,
        *,
        prefix: bool = False,
        from_key: bool = False,
        page_size: int = 1000,
        revision: int = 0,
        serializable: bool = False,
        keys_only: bool = False,
        timeout: Duration | None = None,
    ) -> AsyncIterator[RangeResult]:
        """Iterate over a large range page by page, in key order and at a single revision.

        Args:
            key: The key, or the start of the range.
            range_end: Exclusive end of the range. None selects only ``key``.
            prefix: Select all keys that start with ``key``.
            from_key: Select all keys greater than or equal to ``key``.
            page_size: Maximum number of keys per page.
            revision: Revision to read at. 0 uses the revision of the first page.
            serializable: Read from any member's local data, which may be stale. If a later page
                goes to a member that has not reached the revision, that page is read again with a
                linearizable read.
            keys_only: Omit the values. etcd 3.7 and later also omit the lease IDs.
            timeout: Timeout in seconds for each page, without the time between pages. None uses
                the client's ``timeout``.

        Returns:
            An iterator over the pages. An empty range produces one empty page.

        Raises:
            Compacted: The revision was compacted before the last page was read. Start over.
            FutureRevision: ``revision`` does not exist yet. Only the first page raises this.
            CallError: A request failed, or the server delivered fewer keys than it counted.
        """
        return self._core.iterate(
            scan.pages,
            key,
            range_end,
            prefix=prefix,
            from_key=from_key,
            page_size=page_size,
            revision=revision,
            serializable=serializable,
            keys_only=keys_only,
            timeout=timeout,
        )

    async def put(
        self,
        key: KeyLike,
        value: KeyLike = b"",
        *,
        lease: LeaseLike | None = None,
        ttl: Ttl | None = None,
        prev_kv: bool = False,
        ignore_value: bool = False,
        ignore_lease: bool = False,
        retry: Retry | None = None,
        timeout: Duration | None = None,
    ) -> PutResult:
        """Write one key.

        Example::

            await etcd.put("config/mode", "fast")
            await etcd.put("sessions/42", "alice", ttl=60)

        Args:
            key: The key to write. A ``str`` is encoded as UTF-8.
            value: The new value. A ``str`` is encoded as UTF-8.
            lease: Lease, or lease ID, to attach the key to. The key is deleted when the lease ends.
                None leaves the key without a lease.
            ttl: Seconds until the key expires, unless it is overwritten first. This grants a lease
                for the key, which costs one more request. The server may keep the key longer.
                Cannot be combined with ``lease`` or ``ignore_lease``. None grants no lease.
            prev_kv: Include the previous key-value pair in the result.
            ignore_value: Keep the current value. The key must exist.
            ignore_lease: Keep the current lease. The key must exist.
            retry: Retry mode for an attempt with an unknown outcome; see :data:`.Retry`. None uses
                the client's ``retry``.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The revision of the write and, if requested, the previous key-value pair.

        Raises:
            LeaseNotFound: The lease has expired, was revoked or never existed.
            KeyNotFound: ``ignore_value`` or ``ignore_lease`` is set and the key does not exist.
            NoSpace: The store has reached its quota.
            RequestTooLarge: The request exceeds the server's size limit.
            OutcomeUnknown: The key may or may not have been written.
        """
        return await self._core.execute(
            kv.put, key, value, lease, ttl, prev_kv, ignore_value, ignore_lease, retry, timeout
        )

    async def delete(
        self,
        key: KeyLike,
        range_end: KeyLike | None = None,
        *,
        prefix: bool = False,
        from_key: bool = False,
        prev_kv: bool = False,
        retry: Retry | None = None,
        timeout: Duration | None = None,
    ) -> DeleteResult:
        """Delete a key or a range of keys. Deleting a missing key is not an error.

        Args:
            key: The key, or the start of the range.
            range_end: Exclusive end of the range. None selects only ``key``.
            prefix: Select all keys that start with ``key``.
            from_key: Select all keys greater than or equal to ``key``.
            prev_kv: Include the deleted key-value pairs in the result.
            retry: Retry mode for an attempt with an unknown outcome; see :data:`.Retry`. None uses
                the client's ``retry``.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The number of deleted keys and, if requested, their contents. With ``at_least_once``,
            this is the result of the last attempt, which may have found nothing left to delete.

        Raises:
            OutcomeUnknown: The keys may or may not have been deleted.
        """
        return await self._core.execute(
            kv.delete,
            key,
            range_end,
            prefix=prefix,
            from_key=from_key,
            prev_kv=prev_kv,
            retry=retry,
            timeout=timeout,
        )

    async def delete_prefix(
        self,
        prefix: KeyLike,
        *,
        prev_kv: bool = False,
        retry: Retry | None = None,
        timeout: Duration | None = None,
    ) -> DeleteResult:
        """Delete all keys that start with a prefix.

        Args:
            prefix: The key prefix. An empty prefix selects all keys.
            prev_kv: Include the deleted key-value pairs in the result.
            retry: Retry mode for an attempt with an unknown outcome; see :data:`.Retry`. None uses
                the client's ``retry``.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The same result as :meth:`delete`.

        Raises:
            OutcomeUnknown: The keys may or may not have been deleted.
        """
        return await self._core.execute(
            kv.delete_prefix, prefix, prev_kv=prev_kv, retry=retry, timeout=timeout
        )

    def txn(self) -> AsyncClientTxn:
        """Start building a transaction. Nothing is sent until it is committed.

        Example::

            from etcd_pinwheel import get, put, version

            txn = etcd.txn().when(version("owner") == 0).then(put("owner", "me"))
            result = await txn.otherwise(get("owner")).commit()
            print("created" if result.succeeded else "already exists")

        Returns:
            An empty transaction that is bound to this client.
        """
        return AsyncClientTxn(_client=self)

    async def commit(
        self, txn: Txn, *, retry: Retry | None = None, timeout: Duration | None = None
    ) -> TxnResult:
        """Commit a transaction atomically.

        Args:
            txn: The transaction. It does not have to come from this client's :meth:`txn`.
            retry: Retry mode for an attempt with an unknown outcome; see :data:`.Retry`. None uses
                the client's ``retry``.
            timeout: Timeout in seconds, including retries. None uses the client's ``timeout``.

        Returns:
            The responses of the branch that ran. The result is true if all conditions held.

        Raises:
            Refused: The server rejected the transaction or one of its operations.
            OutcomeUnknown: The transaction may or may not have been applied.
        """
        return await self._core.execute(txn_flows.commit, txn, retry=retry, timeout=timeout)

    def watch(
        self,
        key: KeyLike,
        range_end: KeyLike | None = None,
        *,
        prefix: bool = False,
        from_key: bool = False,
        start_revision: int = 0,
        prev_kv: bool = False,
        filters: Iterable[WatchFilter | str] = (),
        progress_notify: bool = False,
        fragment: bool | None = None,
        require_leader: bool = True,
        stream: str = "",
        buffer_events: int = DEFAULT_BUFFER_EVENTS,
        buffer_bytes: int = DEFAULT_BUFFER_BYTES,
        max_outage: Duration | None = None,
        timeout: Duration | None = None,
    ) -> AsyncWatch:
        """Watch a key or a range of keys for changes.

        Example::

            async with etcd.watch("config/", prefix=True) as watch:
                async for event in watch:
                    print(event.type, event.key, event.value)

        Args:
            key: The key, or the start of the range.
            range_end: Exclusive end of the range. None selects only ``key``.
            prefix: Select all keys that start with ``key``.
            from_key: Select all keys greater than or equal to ``key``.
            start_revision: First revision to deliver events for. 0 delivers only new events.
            prev_kv: Include the previous key-value pair in each event.
            filters: Event types for the server to omit: ``"noput"``, ``"nodelete"`` or both.
            progress_notify: Deliver the progress notification that the server sends after ten
                minutes without an event.
            fragment: Let the server split responses larger than its ``--max-request-bytes`` plus
                512 KiB (2 MiB in total by default). The client reassembles them, so a revision is
                always delivered whole. None enables this if ``max_receive_bytes`` was lowered, or
                when the watch resumes after large events. (etcd 3.5 takes seconds to split 25,000
                small events.) The watch still fails with ReplyTooLarge if ``max_receive_bytes`` is
                below the fragment size, or below the size of an event including its ``prev_kv``.
            require_leader: Fail over when the member loses its leader. Otherwise the watch stays on
                that member and receives no events.
            stream: Name of the gRPC stream to use. Watches with the same name share a stream. The
                server reports progress only when all watches on a stream have caught up, so give a
                watch that replays a long history its own stream. The client keeps some state for
                each name, so use only a few.
            buffer_events: Number of unread events at which the client cancels the watch on the
                server. The watch resumes at the same position once half of them have been read. A
                slow consumer therefore does not delay other watches, and uses bounded memory: these
                events plus one response of up to 1,000 revisions. It loses no events, but gets
                Compacted if the history that it still needs is compacted in the meantime.
            buffer_bytes: Size of the unread events, in bytes, that pauses the watch in the same
                way. A revision that exceeds it is still delivered.
            max_outage: Seconds without a member serving the watch, after which it fails with
                WatchInterrupted. None keeps trying forever.
            timeout: Timeout in seconds for creating the watch. None uses the client's ``timeout``.

        Returns:
            An :class:`AsyncWatch` that is not open yet. Use it in ``async with``.

        Raises:
            Refused: ``key`` is empty and neither ``prefix`` nor ``from_key`` is set.
        """
        core = self._core
        options = watch(
            core.caller,
            key,
            range_end,
            prefix=prefix,
            from_key=from_key,
            start_revision=start_revision,
            prev_kv=prev_kv,
            filters=filters,
            progress_notify=progress_notify,
            fragment=fragment,
            require_leader=require_leader,
            stream=stream,
            buffer_events=buffer_events,
            buffer_bytes=buffer_bytes,
            max_outage=max_outage,
            timeout=timeout,
        )
        return AsyncWatch(core, options)

    def watch_prefix(
        self,
        prefix: KeyLike,
        *,
        start_revision: int = 0,
        prev_kv: bool = False,
        filters: Iterable[WatchFilter | str] = (),
        progress_notify: bool = False,
        fragment: bool | None = None,
        require_leader: bool = True,
        stream: str = "",
        buffer_events: int = DEFAULT_BUFFER_EVENTS,
        buffer_bytes: int = DEFAULT_BUFFER_BYTES,
        max_outage: Duration | None = None,
        timeout: Duration | None = None,
    ) -> AsyncWatch:
        """Watch all keys that start with a prefix, like :meth:`watch` with ``prefix=True``.

        Args:
            prefix: The key prefix. An empty prefix selects all keys.
            start_revision: First revision to deliver events for. 0 delivers only new events.
            prev_kv: Include the previous key-value pair in each event.
            filters: Event types for the server to omit: ``"noput"``, ``"nodelete"`` or both.
            progress_notify: Deliver the server's periodic progress notifications.
            fragment: Let the server split large responses. None decides automatically.
            require_leader: Fail over when the member loses its leader.
            stream: Name of the gRPC stream to use. Watches with the same name share a stream.
            buffer_events: Number of unread events at which the watch pauses.
            buffer_bytes: Size of the unread events, in bytes, at which the watch pauses.
            max_outage: Seconds without a member serving the watch, after which it fails with
                WatchInterrupted. None keeps trying forever.
            timeout: Timeout in seconds for creating the watch. None uses the client's ``timeout``.

        Returns:
            An :class:`AsyncWatch` that is not open yet. Use it in ``async with``.
        """
        return self.watch(
            to_bytes(prefix, "prefix"),
            prefix=True,
            start_revision=start_revision,
            prev_kv=prev_kv,
            filters=filters,
            progress_notify=progress_notify,
            fragment=fragment,
            require_leader=require_leader,
            stream=stream,
            buffer_events=buffer_events,
            buffer_bytes=buffer_bytes,
            max_outage=max_outage,
            timeout=timeout,
        )

    def lease(
        self,
        ttl: Ttl,
        *,
        id: int = 0,  # noqa: A002 (etcd's own term)
        timeout: Duration | None = None,
    ) -> AsyncLease:
        """Create a lease that is kept alive in the background.

        Entering the ``async with`` block grants the lease. Leaving the block revokes the lease,
        which deletes its keys.

        Example::

            async with etcd.lease(ttl=10) as lease:
                await etcd.put("workers/1", "ready", lease=lease)
                await lease.lost.wait()

        Args:
            ttl: Time to live in seconds: how long the lease survives if this process dies.
            id: Lease ID to request. 0 lets the server choose. If the ID is already in use, entering
                the block raises LeaseExists.
            timeout: Timeout in seconds for granting the lease. None uses the client's ``timeout``.

        Returns:
            An :class:`AsyncLease` that is not granted yet.

        Raises:
            InvalidArgument: ``ttl`` is not a whole number of seconds from 1 to 9,000,000,000.
        """
        core = self._core
        return AsyncLease(core, lease(core.caller, ttl, id=id, timeout=timeout))
