"""The life cycle of a gRPC call: receiving requests, running the method, sending responses."""

import asyncio
import logging
from collections.abc import Awaitable, Coroutine, Sequence
from contextlib import aclosing
from typing import Any, Final, Protocol

from google.protobuf.message import DecodeError

from ...base import environment
from ...base.ordered_set import OrderedSet
from ...http2 import grpc_wire
from ...http2.frames import ErrorCode
from ...http2.header_blocks import encode
from ...http2.outbox import Outbox
from ...http2.server import ServerSide
from ...http2.stream import Stream
from ...protos.errors import Code, Refusal, Refused
from ..api.call import Call, Method, Pieces
from ..light_tasks import LightTask
from .context import ListenerContext
from .rejections import CONTENT_TYPE, status_fields, trailers_only
from .request_head import RequestHead
from .request_log import trace_of
from .requests import Requests

_log = logging.getLogger(__name__)

DEADLINE_EXCEEDED: Final = Refusal(Code.DEADLINE_EXCEEDED, "context deadline exceeded")
CANCELLED: Final = Refusal(Code.CANCELLED, "context canceled")
FAILED: Final = Refusal(Code.INTERNAL, "internal error; see the server log")
UNREAD: Final = Refusal(
    Code.RESOURCE_EXHAUSTED, "grpc: too many responses are waiting for the client to read them"
)
UNEXPECTED_EOF: Final = Refusal(Code.INTERNAL, "unexpected EOF")

_CARDINALITY: Final = Refusal(
    Code.INTERNAL, "cardinality violation: a unary request takes exactly one message"
)
_BURST_BYTES: Final = 16 * 1024
"""The bytes that a response stream may send before it yields to other calls."""
_HEAD: Final = encode([(b":status", b"200"), CONTENT_TYPE])
_OK: Final = encode([(b"grpc-status", b"0")])


def _spawn(work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
    """Start a task and run it until it first waits. Many methods finish before that."""
    return asyncio.Task(work, loop=asyncio.get_running_loop(), eager_start=True)


class Connection(Protocol):
    """The part of a connection that a call uses."""

    context: ListenerContext
    loop: asyncio.AbstractEventLoop
    http2: ServerSide[RequestHead]
    peer: str
    common_name: str
    running: OrderedSet[GrpcCall]
    """Calls whose method is still running, including canceled ones."""

    def flush_soon(self) -> None:
        """Schedule one write for all output of this event loop iteration."""

    def next_write(self) -> asyncio.Future[None]:
        """Return a future for the next write. It never completes if the connection is lost."""
        raise NotImplementedError

    def count_buffered(self, change: int) -> None:
        """Adjust the number of bytes that were received but not consumed yet."""


class GrpcCall(Stream):
    """One call, from its headers to its trailers.

    Invariant: ``finished`` is set once, by whichever ends the call first: the method, the deadline,
    the client or a shutdown. Later events have no effect.
    """

    def __init__(
        self, stream_id: int, connection: Connection, method: Method, head: RequestHead
    ) -> None:
        super().__init__(stream_id)
        self._connection = connection
        self._method = method
        self._encoding = head.encoding
        self._reader: grpc_wire.MessageReader | None = None
        self._buffered_bytes = 0
        self.task: asyncio.Task[None] | LightTask | None = None
        self._drained: asyncio.Future[None] | None = None
        self._head_sent = False
        self.finished = False
        self._started_at = environment.monotonic()
        self.deadline: float | None = None
        self.tick = 0
        if head.timeout_seconds is not None:
            self.deadline = self._started_at + head.timeout_seconds
            connection.context.deadlines.add(self)
        self.call = Call(head.metadata, connection.peer, self.deadline, connection.common_name)

    # Implemented by the subclasses

    def _on_messages(self, messages: list[bytes], ended: bool) -> None:
        """Handle messages from the client. Raises ``Refused``."""
        raise NotImplementedError

    def _unconsumed_bytes(self) -> int:
        """Return the size of the messages that the method has not consumed yet."""
        raise NotImplementedError

    # Events from the client

    def on_data(self, data: bytes, ended: bool) -> None:
        if self.finished:
            return
        try:
            self._on_messages(self._read(data, ended), ended)
        except Refused as refused:
            self.abort(refused.refusal)
        else:
            self._account()

    def on_reset(self) -> None:
        if not self.finished:
            self._finish(Code.CANCELLED, CANCELLED.text)
            self._cancel()

    def _read(self, data: bytes, ended: bool) -> list[bytes]:
        reader = self._reader
        if reader is None:
            max_bytes = self._connection.context.limits.max_message_bytes
            message = grpc_wire.whole_message(data, max_bytes)
            if message is not None:
                return [message]
            if not data:
                return []
            reader = self._reader = grpc_wire.MessageReader(max_bytes, self._encoding)
        messages = reader.feed(data)
        if ended and reader.buffered_bytes:
            raise Refused(UNEXPECTED_EOF)
        return messages

    def _decode(self, payload: bytes) -> Any:
        self._method.counts.received += 1
        try:
            return (self._method.parse or self._method.rpc.request.FromString)(payload)
        except DecodeError as error:
            text = f"grpc: error unmarshalling request: {error}"
            raise Refused(Refusal(Code.INTERNAL, text)) from error

    def _account(self) -> None:
        """Account for buffered data, and extend the window once all messages are consumed."""
        unconsumed = self._unconsumed_bytes()
        buffered = unconsumed + (self._reader.buffered_bytes if self._reader is not None else 0)
        if buffered != self._buffered_bytes:
            change = buffered - self._buffered_bytes
            self._buffered_bytes = buffered
            self._connection.count_buffered(change)
        if not unconsumed:
            self._connection.http2.credit(self)

    # Ending

    def abort(self, refusal: Refusal) -> None:
        """Fail the call immediately, and cancel its method."""
        self._send_error(refusal)
        self._cancel()

    def expire(self) -> None:
        """End the call because its deadline has passed."""
        self.abort(DEADLINE_EXCEEDED)

    def _send_error(self, refusal: Refusal) -> None:
        if self.finished:
            return
        outbox = self._connection.http2.outbox
        if self.pending:
            # The client may have received only a part of the last message.
            outbox.reset(self, ErrorCode.CANCEL)
        elif self._head_sent:
            outbox.send_trailers(self, encode(status_fields(refusal)))
        else:
            outbox.send_headers(self, trailers_only(refusal), end=True)
        self._finish(refusal.wire_code, refusal.text)
        self._connection.flush_soon()

    def _finish(self, code: Code, text: str = "") -> None:
        self.finished = True
        ended = self._method.counts.ended
        ended[code] = ended.get(code, 0) + 1
        seconds = environment.monotonic() - self._started_at
        durations = self._method.counts.durations
        if durations is not None:
            durations.observe(seconds)
        log = self._connection.context.request_log
        if text or seconds > log.threshold_seconds:
            log.add(self._method.rpc, self.call, seconds, text)
        if self.deadline is not None:
            self._connection.context.deadlines.discard(self)
        if self._buffered_bytes:
            self._connection.count_buffered(-self._buffered_bytes)
            self._buffered_bytes = 0

    def _cancel(self) -> None:
        if isinstance(self.task, LightTask):
            self.task.cancel()
        elif self.task is not None and not self.task.done():
            # A task canceled before its first step never reaches the ``finally`` of ``_run``.
            self.task.add_done_callback(lambda _: self._connection.running.discard(self))
            self.task.cancel()

    # Running the method

    def _start(self, request: Any) -> None:
        counts = self._method.counts
        counts.started += 1
        counts.count_version(str(self.call.metadata.get("client-api-version", "unknown")))
        self._connection.running.add(self)
        meter = self._connection.context.meter
        turn = None if meter is None else meter.on_call(self._method.rpc, request, self.call.peer)
        work = self._run(request, turn)
        self.task = (
            LightTask(work, self._connection.loop) if self._method.is_light else _spawn(work)
        )

    async def _run(self, request: Any, turn: Awaitable[None] | None) -> None:
        try:
            if turn is not None:
                await turn
            if self._method.rpc.server_streaming:
                await self._serve_many(request)
                self._connection.http2.outbox.send_trailers(self, _OK)
            else:
                self._respond(await self._method.serve(request, self.call))
            if not self.finished:
                self._finish(Code.OK)
                self._connection.flush_soon()
        except Refused as refused:
            self._send_error(refused.refusal)
        except asyncio.CancelledError:
            self._send_error(CANCELLED)
            raise
        except Exception:
            ids = trace_of(self.call.metadata)
            path, peer = self._method.rpc.path, self._connection.peer
            _log.exception("%s failed for %s", path, peer, extra=ids)
            self._send_error(FAILED)
        finally:
            self._connection.running.discard(self)

    async def _serve_many(self, request: Any) -> None:
        burst_bytes = 0
        async with aclosing(self._method.serve(request, self.call)) as responses:
            async for response in responses:
                self._meter_messages(1)
                burst_bytes += self._send(response)
                self._connection.flush_soon()
                if self.pending:
                    self._drained = asyncio.get_running_loop().create_future()
                    await self._drained
                elif burst_bytes >= _BURST_BYTES:
                    burst_bytes = 0
                    await self._connection.next_write()

    def _meter_messages(self, count: int) -> None:
        if (meter := self._connection.context.meter) is not None:
            meter.on_messages(count, self.call.peer)

    def on_drained(self) -> None:
        waiter, self._drained = self._drained, None
        if waiter is not None and not waiter.done():
            waiter.set_result(None)

    def _respond(self, response: Any) -> None:
        """Send a unary response with its headers and trailers. Raises as :meth:`_admit` does."""
        if self.finished:
            return
        outbox = self._admit()
        parts = _serialized(response)
        if len(parts) == 1:
            outbox.send_response(self, _HEAD, grpc_wire.frame(parts[0]), _OK)
        else:
            self._send_parts(outbox, parts)
            outbox.send_trailers(self, _OK)

    def _send(self, response: Any) -> int:
        """Send one message of a stream, and return its size. Raises as :meth:`_admit` does."""
        return 0 if self.finished else self._send_parts(self._admit(), _serialized(response))

    def _admit(self) -> Outbox:
        """Count a response and return the outbox. Raises ``Refused`` if too much is unread."""
        self._method.counts.sent += 1
        outbox = self._connection.http2.outbox
        if outbox.pending_bytes > self._connection.context.limits.max_buffered_bytes:
            raise Refused(UNREAD)
        return outbox

    def _send_parts(self, outbox: Outbox, parts: Sequence[bytes]) -> int:
        if not self._head_sent:
            self._head_sent = True
            outbox.send_headers(self, _HEAD)
        size = sum(map(len, parts))
        outbox.send_data(self, grpc_wire.prefix(size) + parts[0])
        for part in parts[1:]:
            outbox.send_data(self, part)
        return grpc_wire.PREFIX_BYTES + size


def _serialized(response: Any) -> Sequence[bytes]:
    """Return a response in one or more parts. Only a large one stays split, to save a copy."""
    if not isinstance(response, Pieces):
        return (response.SerializeToString(),)
    if len(response.parts) != 1 and response.size_bytes <= _BURST_BYTES:
        return (response.joined(),)
    return response.parts


class OneRequestCall(GrpcCall):
    """A call with a single request. The method starts when the client half-closes."""

    def __init__(
        self, stream_id: int, connection: Connection, method: Method, head: RequestHead
    ) -> None:
        super().__init__(stream_id, connection, method, head)
        self._request: bytes | None = None

    def _on_messages(self, messages: list[bytes], ended: bool) -> None:
        for message in messages:
            if self._request is not None:
                raise Refused(_CARDINALITY)
            self._request = message
        if ended:
            if self._request is None:
                raise Refused(_CARDINALITY)
            request, self._request = self._request, None
            self._start(self._decode(request))

    def _unconsumed_bytes(self) -> int:
        return 0 if self._request is None else len(self._request)


class ManyRequestsCall(GrpcCall):
    """A client-streaming call. The method starts immediately and iterates over the requests."""

    def __init__(
        self, stream_id: int, connection: Connection, method: Method, head: RequestHead
    ) -> None:
        super().__init__(stream_id, connection, method, head)
        self._requests = Requests(self._decode, self._on_consumed)

    def on_open(self) -> None:
        self._start(self._requests)

    def _on_messages(self, messages: list[bytes], ended: bool) -> None:
        self._meter_messages(len(messages))
        self._requests.put(messages, ended)

    def _unconsumed_bytes(self) -> int:
        return self._requests.size_bytes

    def _on_consumed(self) -> None:
        self._account()
        self._connection.flush_soon()
