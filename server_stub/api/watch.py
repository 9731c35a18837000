"""The Watch service: one stream carries any number of watches."""

from __future__ import annotations

import asyncio
import random
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator, Iterable, Iterator
from typing import Final

from ...protos import rpcs
from ...protos.errors import Refusal, Refused
from ...protos.etcdserverpb import (
    WatchCancelRequest,
    WatchCreateRequest,
    WatchRequest,
    WatchResponse,
)
from ..config import Settings
from ..mvcc.watch_stream import DuplicateWatchId, EmptyWatchRange, WatchBatch
from ..mvcc.watchable import WatchableStore
from ..services.authentication import Authenticator
from ..services.watcher_sync import WatcherSync
from .call import Call, Method
from .header import Headers

NO_WATCH_ID: Final = -1
"""The watch id in the reply for a watch that could not be created."""
MAX_UNREAD_REPLIES: Final = 128
"""How many replies a client may leave unread before its next requests wait."""
MAX_REQUESTS_A_TURN: Final = 128
"""Requests that are read from a client before other work has its turn."""
EVENTS_A_TURN: Final = 5_000
"""Events that are added to a reply before other work has its turn."""
GRPC_OVERHEAD_BYTES: Final = 512 * 1024
_PROGRESS_JITTER: Final = 0.1


class Watch:
    """Sends clients the events of the keys that they watch."""

    def __init__(
        self,
        store: WatchableStore,
        sync: WatcherSync,
        access: Authenticator,
        headers: Headers,
        settings: Settings,
    ) -> None:
        self._store = store
        self._sync = sync
        self._access = access
        self._headers = headers
        self._settings = settings

    def methods(self) -> tuple[Method, ...]:
        """The RPCs of the service."""
        return (Method(rpcs.WATCH_WATCH, self.Watch),)

    async def Watch(
        self, requests: AsyncIterator[WatchRequest], call: Call
    ) -> AsyncGenerator[WatchResponse, None]:
        """Create and cancel watches as requested, and yield their events.

        Ends only with the client: one that has half-closed still gets its events.
        """
        stream = _Stream(self._store, self._sync, self._headers, self._settings, self._access, call)
        reader = asyncio.create_task(stream.read(requests))
        reader.add_done_callback(lambda _: stream.wake())
        try:
            while True:
                for reply in stream.answers():
                    yield reply
                for batch in stream.batches():
                    for reply in await stream.replies(batch):
                        yield reply
                if reader.done():
                    reader.result()
                await stream.woken()
        finally:
            reader.cancel()
            stream.close()


class _Stream:
    """The watches of one client stream.

    Answers to requests are sent before events: the client learns that a watch exists before it gets
    its events. The events of a cancelled watch are dropped.
    """

    def __init__(
        self,
        store: WatchableStore,
        sync: WatcherSync,
        headers: Headers,
        settings: Settings,
        access: Authenticator,
        call: Call,
    ) -> None:
        self._store = store
        self._sync = sync
        self._headers = headers
        self._settings = settings
        self._access = access
        self._call = call
        self._has_replies = asyncio.Event()
        self._was_read = asyncio.Event()
        self._answers: deque[WatchResponse] = deque()
        self._watches = store.watch_stream(self.wake)
        self._progress_asked = 0
        """Progress requests without an answer yet."""
        self._fragmented: set[int] = set()
        self._quiet: dict[int, bool] = {}
        """Watches that want progress notices, and whether they had no event since the last tick."""
        self._ticker: asyncio.TimerHandle | None = None

    def wake(self) -> None:
        """Wake :meth:`woken`: there is something to send."""
        self._has_replies.set()

    async def woken(self) -> None:
        """Wait until there is something to send."""
        await self._has_replies.wait()

    def close(self) -> None:
        """End all watches."""
        if self._ticker is not None:
            self._ticker.cancel()
        self._watches.close()

    # From the client

    async def read(self, requests: AsyncIterator[WatchRequest]) -> None:
        """Carry out requests; those of a client that does not read its answers wait."""
        taken = 0
        async for request in requests:
            match request.WhichOneof("request_union"):
                case "create_request":
                    await self._progress_answered()
                    try:
                        if self._access.is_on:
                            await self._check(request.create_request)
                    except Refused as refused:
                        self._answer_refused(_as_go_prints(refused.refusal))
                    else:
                        self._create(request.create_request)
                case "cancel_request":
                    await self._progress_answered()
                    self._cancel(request.cancel_request)
                case "progress_request":
                    self._progress_asked += 1
                    self.wake()
            taken += 1
            if taken % MAX_REQUESTS_A_TURN == 0:
                await asyncio.sleep(0)
            while len(self._answers) + self._progress_asked >= MAX_UNREAD_REPLIES:
                self._was_read.clear()
                await self._was_read.wait()

    async def _progress_answered(self) -> None:
        """Wait until earlier progress requests are answered, before the watches change.

        A new watch may have to catch up with the history, and then there is no progress to report.
        """
        while self._progress_asked:
            self._was_read.clear()
            await self._was_read.wait()

    async def _check(self, request: WatchCreateRequest) -> None:
        """Raise ``Refused`` if the caller may not read what it wants to watch."""
        user = await self._access.user_of(self._call.metadata, self._call.common_name)
        self._access.authorizer.check_read(user, request.key or b"\0", request.range_end)

    def _create(self, request: WatchCreateRequest) -> None:
        reply = WatchResponse(created=True)
        self._headers.fill(reply.header)
        try:
            reply.watch_id = self._watches.watch(
                request.key or b"\0",
                request.range_end,
                watch_id=request.watch_id,
                start_revision=request.start_revision,
                filters=frozenset(request.filters),
                prev_kv=request.prev_kv,
            )
        except (EmptyWatchRange, DuplicateWatchId, Refused) as error:
            self._answer_refused(str(error))
        else:
            self._set_options(reply.watch_id, request)
            self._answer(reply)

    def _answer_refused(self, reason: str) -> None:
        reply = WatchResponse(
            created=True, watch_id=NO_WATCH_ID, canceled=True, cancel_reason=reason
        )
        self._headers.fill(reply.header)
        self._answer(reply)

    def _set_options(self, watch_id: int, request: WatchCreateRequest) -> None:
        if request.fragment:
            self._fragmented.add(watch_id)
        if request.progress_notify:
            self._quiet[watch_id] = True
            if self._ticker is None:
                self._set_ticker()
        if 0 < request.start_revision <= self._store.revision:
            self._sync.soon()

    def _cancel(self, request: WatchCancelRequest) -> None:
        """Cancel a watch; one that is not there is not answered."""
        if self._watches.cancel(request.watch_id):
            self._forget(request.watch_id)
            reply = WatchResponse(watch_id=request.watch_id, canceled=True)
            self._headers.fill(reply.header)
            self._answer(reply)

    def _answer(self, reply: WatchResponse) -> None:
        self._answers.append(reply)
        self.wake()

    def _forget(self, watch_id: int) -> None:
        self._fragmented.discard(watch_id)
        self._quiet.pop(watch_id, None)

    # To the client

    def answers(self) -> Iterator[WatchResponse]:
        """Yield the answers to requests; they are sent before events."""
        self._has_replies.clear()
        while self._answers:
            self._was_read.set()
            yield self._answers.popleft()

    def batches(self) -> list[WatchBatch]:
        """Take the batches of the watches, and after them the answers to progress requests.

        All progress requests share one look at the watches, of which there may be very many.
        """
        asked, self._progress_asked = self._progress_asked, 0
        has_progress = asked > 0 and self._watches.request_progress()
        if asked:
            self._was_read.set()
        batches = self._watches.take()
        return batches + batches[-1:] * (asked - 1) if has_progress else batches

    async def replies(self, batch: WatchBatch) -> Iterable[WatchResponse]:
        """Return the replies for a batch."""
        watch_id = batch.watch_id
        reply = WatchResponse(watch_id=watch_id, events=batch.events[:EVENTS_A_TURN])
        for first in range(EVENTS_A_TURN, len(batch.events), EVENTS_A_TURN):
            await asyncio.sleep(0)
            reply.events.extend(batch.events[first : first + EVENTS_A_TURN])
        self._headers.fill(reply.header)
        reply.header.revision = batch.revision
        if batch.compact_revision:
            reply.canceled = True
            reply.compact_revision = batch.compact_revision
            self._forget(watch_id)
        if batch.events and watch_id in self._quiet:
            self._quiet[watch_id] = False
        limit_bytes = self._settings.max_request_bytes + GRPC_OVERHEAD_BYTES
        if watch_id in self._fragmented:
            return fragments(reply, limit_bytes)
        return (reply,)

    # Progress notices

    def _set_ticker(self) -> None:
        interval = self._settings.watch_progress_notify_interval_seconds
        jitter = random.uniform(0, _PROGRESS_JITTER) * interval
        self._ticker = asyncio.get_running_loop().call_later(interval + jitter, self._tick)

    def _tick(self) -> None:
        """Send a notice to each watch that had no event since the last tick."""
        for watch_id, is_quiet in self._quiet.items():
            if is_quiet:
                self._watches.request_progress(watch_id)
            self._quiet[watch_id] = True
        self._set_ticker()


def fragments(whole: WatchResponse, limit_bytes: int) -> Iterator[WatchResponse]:
    """Yield `whole` in parts under `limit_bytes`, each with at least one event.

    All but the last are marked as fragments.
    """
    if whole.ByteSize() < limit_bytes or len(whole.events) < 2:
        yield whole
        return
    envelope = WatchResponse()
    envelope.CopyFrom(whole)
    envelope.ClearField("events")
    envelope.fragment = True
    part = _new_part(envelope)
    size_bytes = part.ByteSize()
    for event in whole.events:
        event_bytes = event.ByteSize() + _LENGTH_AND_TAG_BYTES
        if part.events and size_bytes + event_bytes >= limit_bytes:
            yield part
            part = _new_part(envelope)
            size_bytes = part.ByteSize()
        part.events.append(event)
        size_bytes += event_bytes
    part.fragment = False
    yield part


def _as_go_prints(refusal: Refusal) -> str:
    """Return a refusal with its code, as clients look for it in the reason of a canceled watch."""
    return f"rpc error: code = {refusal.wire_code.go_name} desc = {refusal.text}"


_LENGTH_AND_TAG_BYTES: Final = 6


def _new_part(envelope: WatchResponse) -> WatchResponse:
    part = WatchResponse()
    part.CopyFrom(envelope)
    return part
