"""The Watch service. One stream carries any number of watches."""

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator, Iterable, Iterator
from typing import Final

from ...base import environment
from ...protos import rpcs
from ...protos.errors import Code, Refusal, Refused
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
from .slice_runner import run_detached

NO_WATCH_ID: Final = -1
"""The watch ID in the response to a rejected create request."""
MAX_UNREAD_RESPONSES: Final = 128
"""The number of unread responses at which a client's requests are paused."""
REQUESTS_PER_SLICE: Final = 128
"""The maximum number of a stream's requests to handle per event loop iteration."""
EVENTS_PER_SLICE: Final = 5_000
"""The maximum number of events to add to a response per event loop iteration."""
GRPC_OVERHEAD_BYTES: Final = 512 * 1024
_PROGRESS_JITTER: Final = 0.1
_FILTERS: Final = frozenset({WatchCreateRequest.NOPUT, WatchCreateRequest.NODELETE})
"""The known filters. A watch does not retain the others, of which a request can have a million."""
_LENGTH_AND_TAG_BYTES: Final = 6


class Watch:
    """The service that streams events to clients."""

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
        """Return the service's RPCs."""
        return (Method(rpcs.WATCH_WATCH, self.Watch),)

    async def Watch(
        self, requests: AsyncIterator[WatchRequest], call: Call
    ) -> AsyncGenerator[WatchResponse]:
        """Create and cancel watches as requested, and yield their events.

        The stream lasts until the client cancels it. A half-closed stream still gets events.
        """
        stream = _Stream(self._store, self._sync, self._headers, self._settings, self._access, call)
        reader = asyncio.create_task(stream.read(requests))
        reader.add_done_callback(lambda _: stream.wake())
        try:
            while True:
                for response in stream.control_responses():
                    yield response
                for batch in stream.batches():
                    for response in await stream.event_responses(batch):
                        yield response
                if reader.done():
                    reader.result()
                await stream.wait()
        finally:
            reader.cancel()
            stream.close()


class _Stream:
    """The watches of one client stream.

    Responses to requests are sent before events, so a client sees that a watch was created before
    it gets that watch's events. The pending events of a canceled watch are dropped.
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
        self._has_output = asyncio.Event()
        self._was_read = asyncio.Event()
        self._responses: deque[WatchResponse] = deque()
        self._watches = store.watch_stream(self.wake)
        self._progress_requests = 0
        """The number of progress requests that have no response yet."""
        self._fragmented: set[int] = set()
        self._quiet: dict[int, bool] = {}
        """For each watch with ``progress_notify``, whether it had no event since the last tick."""
        self._ticker: asyncio.TimerHandle | None = None

    def wake(self) -> None:
        """Signal that there is something to send."""
        self._has_output.set()

    async def wait(self) -> None:
        """Wait until there is something to send."""
        await self._has_output.wait()

    def close(self) -> None:
        """Cancel all watches. If there are many, this continues in the background."""
        if self._ticker is not None:
            self._ticker.cancel()
        run_detached(self._watches.close_in_slices())

    # From the client

    async def read(self, requests: AsyncIterator[WatchRequest]) -> None:
        """Handle requests, pausing while the client does not read the responses."""
        taken = 0
        async for request in requests:
            match request.WhichOneof("request_union"):
                case "create_request":
                    await self._wait_for_progress()
                    try:
                        if self._access.is_on:
                            await self._check(request.create_request)
                    except Refused as refused:
                        if refused.refusal.code is Code.UNAVAILABLE:
                            raise  # clients resume a broken stream, but not a canceled watch
                        self._reject_create(_format_as_grpc_go(refused.refusal))
                    else:
                        self._create(request.create_request)
                case "cancel_request":
                    await self._wait_for_progress()
                    self._cancel(request.cancel_request)
                case "progress_request":
                    self._progress_requests += 1
                    self.wake()
            taken += 1
            if taken % REQUESTS_PER_SLICE == 0:
                await asyncio.sleep(0)
            while len(self._responses) + self._progress_requests >= MAX_UNREAD_RESPONSES:
                self._was_read.clear()
                await self._was_read.wait()

    async def _wait_for_progress(self) -> None:
        """Wait until earlier progress requests are served. Call this before changing the watches.

        A new watch may have to catch up on history, during which no progress can be reported.
        """
        while self._progress_requests:
            self._was_read.clear()
            await self._was_read.wait()

    async def _check(self, request: WatchCreateRequest) -> None:
        """Raise ``Refused`` if the caller may not read the watched range."""
        user = await self._access.user_of(self._call.metadata, self._call.common_name)
        self._access.authorizer.check_read(user, request.key or b"\0", request.range_end)

    def _create(self, request: WatchCreateRequest) -> None:
        response = WatchResponse(created=True)
        self._headers.fill(response.header)
        try:
            response.watch_id = self._watches.watch(
                request.key or b"\0",
                request.range_end,
                watch_id=request.watch_id,
                start_revision=request.start_revision,
                filters=_FILTERS.intersection(request.filters),
                prev_kv=request.prev_kv,
            )
        except (EmptyWatchRange, DuplicateWatchId, Refused) as error:
            self._reject_create(str(error))
        else:
            self._set_options(response.watch_id, request)
            self._respond(response)

    def _reject_create(self, reason: str) -> None:
        response = WatchResponse(
            created=True, watch_id=NO_WATCH_ID, canceled=True, cancel_reason=reason
        )
        self._headers.fill(response.header)
        self._respond(response)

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
        """Cancel a watch. An unknown watch ID gets no response."""
        if self._watches.cancel(request.watch_id):
            self._forget(request.watch_id)
            response = WatchResponse(watch_id=request.watch_id, canceled=True)
            self._headers.fill(response.header)
            self._respond(response)

    def _respond(self, response: WatchResponse) -> None:
        self._responses.append(response)
        self.wake()

    def _forget(self, watch_id: int) -> None:
        self._fragmented.discard(watch_id)
        self._quiet.pop(watch_id, None)

    # To the client

    def control_responses(self) -> Iterator[WatchResponse]:
        """Yield the pending responses to create and cancel requests."""
        self._has_output.clear()
        while self._responses:
            self._was_read.set()
            yield self._responses.popleft()

    def batches(self) -> list[WatchBatch]:
        """Take the event batches, followed by one progress notification per progress request.

        Pending progress requests share one scan of the watches, because there may be many watches.
        """
        requested, self._progress_requests = self._progress_requests, 0
        has_progress = requested > 0 and self._watches.request_progress()
        if requested:
            self._was_read.set()
        batches = self._watches.take()
        return batches + batches[-1:] * (requested - 1) if has_progress else batches

    async def event_responses(self, batch: WatchBatch) -> Iterable[WatchResponse]:
        """Return the responses for a batch."""
        watch_id = batch.watch_id
        response = WatchResponse(watch_id=watch_id, events=batch.events[:EVENTS_PER_SLICE])
        for first in range(EVENTS_PER_SLICE, len(batch.events), EVENTS_PER_SLICE):
            await asyncio.sleep(0)
            response.events.extend(batch.events[first : first + EVENTS_PER_SLICE])
        self._headers.fill(response.header)
        response.header.revision = batch.revision
        if batch.compact_revision:
            response.canceled = True
            response.compact_revision = batch.compact_revision
            self._forget(watch_id)
        if batch.events and watch_id in self._quiet:
            self._quiet[watch_id] = False
        limit_bytes = self._settings.max_request_bytes + GRPC_OVERHEAD_BYTES
        if watch_id in self._fragmented:
            return fragments(response, limit_bytes)
        return (response,)

    # Progress notifications

    def _set_ticker(self) -> None:
        interval = self._settings.watch_progress_notify_interval_seconds
        jitter = environment.current().random.uniform(0, _PROGRESS_JITTER) * interval
        self._ticker = asyncio.get_running_loop().call_later(interval + jitter, self._tick)

    def _tick(self) -> None:
        """Send a progress notification to each watch that had no event since the last tick."""
        for watch_id, is_quiet in self._quiet.items():
            if is_quiet:
                self._watches.request_progress(watch_id)
            self._quiet[watch_id] = True
        self._set_ticker()


def fragments(whole: WatchResponse, limit_bytes: int) -> Iterator[WatchResponse]:
    """Yield `whole` in fragments under `limit_bytes`, each with at least one event.

    All but the last have ``fragment`` set.
    """
    if whole.ByteSize() < limit_bytes or len(whole.events) < 2:
        yield whole
        return
    envelope = WatchResponse(header=whole.header, watch_id=whole.watch_id, fragment=True)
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


def _format_as_grpc_go(refusal: Refusal) -> str:
    """Format an error as grpc-go does, because clients match that text in ``cancel_reason``."""
    return f"rpc error: code = {refusal.wire_code.go_name} desc = {refusal.text}"


def _new_part(envelope: WatchResponse) -> WatchResponse:
    part = WatchResponse()
    part.CopyFrom(envelope)
    return part
