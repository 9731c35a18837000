"""The wait queues behind locks and elections: one key per client, oldest first.

The keys match those of etcd's Go concurrency package, so its users share the same queues.
"""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from contextlib import aclosing
from dataclasses import dataclass, replace
from typing import Final, cast

from ...protos.etcdserverpb import (
    Compare,
    DeleteRangeRequest,
    LeaseGrantRequest,
    PutRequest,
    RangeRequest,
    RangeResponse,
    RequestOp,
    ResponseHeader,
    TxnRequest,
    TxnResponse,
    WatchCreateRequest,
    WatchRequest,
)
from ...protos.mvccpb import Event, KeyValue
from ..services.authentication import Authenticator
from .call import Call
from .kv import KV
from .lease import LeaseService
from .watch import Watch

SEPARATOR: Final = b"/"
"""Separates the queue's name from the lease ID in a key."""
_AFTER_SEPARATOR: Final = b"0"
SESSION_SECONDS: Final = 60
"""The TTL of the lease that is granted to a caller without one. It is never renewed."""


@dataclass(frozen=True, slots=True)
class Entry:
    """A caller's place in a queue."""

    key: bytes
    lease: int
    revision: int
    """The key's create revision. The lowest is first in the queue."""
    header: ResponseHeader


class WaitQueues:
    """Queue operations. They call the other services, so the caller's permissions apply."""

    def __init__(self, access: Authenticator, kv: KV, lease: LeaseService, watch: Watch) -> None:
        self._access = access
        self._kv = kv
        self._lease = lease
        self._watch = watch
        self._leaving: set[asyncio.Task[object]] = set()

    async def enter(self, name: bytes, lease: int, value: bytes, call: Call) -> Entry:
        """Join a queue, reusing the lease's key if it exists. A lease of 0 grants a new lease."""
        if not lease:
            granted = await self._lease.LeaseGrant(LeaseGrantRequest(TTL=SESSION_SECONDS), call)
            lease = granted.ID
        key = name + SEPARATOR + b"%x" % lease
        put = RequestOp(request_put=PutRequest(key=key, value=value, lease=lease))
        get = RequestOp(request_range=RangeRequest(key=key))
        done = await self.txn(unchanged(key, 0), [put], [get], call)
        revision = done.header.revision
        if not done.succeeded:
            found = done.responses[0].response_range.kvs[0]
            revision = found.create_revision
            if found.value != value:
                await self.txn(unchanged(key, revision), [put], [], call)
        return Entry(key, lease, revision, done.header)

    async def until_first(self, name: bytes, entry: Entry, call: Call) -> None:
        """Wait until all older keys are deleted. On failure or cancellation, leave the queue."""
        try:
            while (older := await self._last_before(name, entry.revision, call)).kvs:
                await self._until_deleted(older.kvs[0].key, older.header.revision, call)
        except BaseException:
            # Delete the key as the user who joined, whose token may have expired since
            call.user = replace(call.user, revision=self._access.store.revision)
            leave = asyncio.ensure_future(self.leave(entry.key, call))
            self._leaving.add(leave)
            leave.add_done_callback(self._left)
            raise

    def _left(self, leave: asyncio.Task[object]) -> None:
        """Forget a finished cleanup task. If it failed, the key expires with its lease."""
        self._leaving.discard(leave)
        if not leave.cancelled():
            leave.exception()

    async def first(self, name: bytes, call: Call) -> RangeResponse:
        """Return the oldest key under a name, if there is one."""
        return await self.read(_one_under(name, RangeRequest.ASCEND), call)

    async def leave(self, key: bytes, call: Call) -> ResponseHeader:
        """Delete a key."""
        return (await self._kv.DeleteRange(DeleteRangeRequest(key=key), call)).header

    async def read(self, request: RangeRequest, call: Call) -> RangeResponse:
        """Read a small range.

        The caller is authenticated again, because users may have changed or its token may have
        expired while it waited.
        """
        if self._access.is_on:
            call.user = await self._access.user_of(call.metadata, call.common_name)
        return RangeResponse.FromString((await self._kv.Range(request, call)).joined())

    async def txn(
        self,
        condition: Compare,
        success: Sequence[RequestOp],
        failure: Sequence[RequestOp],
        call: Call,
    ) -> TxnResponse:
        """Run a write transaction."""
        request = TxnRequest(compare=[condition], success=success, failure=failure)
        return cast("TxnResponse", await self._kv.Txn(request, call))

    async def changes(self, key: bytes, revision: int, call: Call) -> AsyncGenerator[KeyValue]:
        """Yield each new value of a key from a revision on, until it is deleted."""
        request = WatchCreateRequest(key=key, start_revision=revision)
        async with aclosing(self._events(request, call)) as events:
            async for event in events:
                if event.type == Event.DELETE:
                    return
                yield event.kv

    async def until_entered(self, name: bytes, revision: int, call: Call) -> None:
        """Wait until there is a key under a name, created at a revision or later."""
        request = WatchCreateRequest(
            key=name + SEPARATOR, range_end=name + _AFTER_SEPARATOR, start_revision=revision
        )
        async with aclosing(self._events(request, call)) as events:
            async for event in events:
                if event.type == Event.PUT:
                    return

    async def _events(self, request: WatchCreateRequest, call: Call) -> AsyncGenerator[Event]:
        """Yield the events of a watch. Stop at a compaction, so the caller can read again."""

        async def requests() -> AsyncIterator[WatchRequest]:
            yield WatchRequest(create_request=request)

        async with aclosing(self._watch.Watch(requests(), call)) as replies:
            async for reply in replies:
                for event in reply.events:
                    yield event
                if reply.canceled:
                    return

    async def _last_before(self, name: bytes, revision: int, call: Call) -> RangeResponse:
        """Return the newest key under a name that is older than a revision."""
        return await self.read(_one_under(name, RangeRequest.DESCEND, revision - 1), call)

    async def _until_deleted(self, key: bytes, revision: int, call: Call) -> None:
        async with aclosing(self.changes(key, revision, call)) as changes:
            async for _ in changes:
                pass


def _one_under(name: bytes, order: RangeRequest.SortOrder, until: int = 0) -> RangeRequest:
    """Return the request for the oldest or newest key under a name, created by ``until``."""
    return RangeRequest(
        key=name + SEPARATOR,
        range_end=name + _AFTER_SEPARATOR,
        limit=1,
        sort_target=RangeRequest.CREATE,
        sort_order=order,
        max_create_revision=until,
    )


def unchanged(key: bytes, create_revision: int) -> Compare:
    """Return the condition that a key has this create revision, or does not exist if it is 0."""
    return Compare(key=key, target=Compare.CREATE, create_revision=create_revision)
