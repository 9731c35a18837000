"""gRPC calls as HTTP/2 streams, following gRPC's PROTOCOL-HTTP2.

Once a status has arrived it is final, regardless of what the server sends afterward.
"""

import math
from collections import deque
from collections.abc import Callable
from typing import Any, Final

from google.protobuf.message import DecodeError

from ....http2.client import ClientSide, ClientStream, StreamFailure
from ....http2.delivery import Delivery
from ....http2.frames import MAX_FRAME_BYTES
from ....http2.grpc_wire import PREFIX_BYTES, MessageReader, frame, unpack_prefix
from ....protos.errors import Code, Refused
from ...runtime.flow import AttemptFailed
from . import failures
from .response_head import ResponseHead

_OK: Final = Code.OK


class GrpcCall(ClientStream[ResponseHead]):
    """One call. It ends exactly once, and ``failed`` stays None if it succeeded."""

    deadline = math.inf
    """The deadline on the monotonic clock."""
    detach_at = math.inf
    """When an asyncio client stops waiting for the call, which keeps running."""
    ended = False
    failed: AttemptFailed | None = None
    _head: ResponseHead | None = None
    _reader: MessageReader | None = None

    def __init__(self, http2: ClientSide[ResponseHead], block: bytes, max_bytes: int) -> None:
        """``max_bytes`` is the maximum size of a received message."""
        self._http2 = http2
        self._block = block
        self._max_bytes = max_bytes

    # For subclasses

    def on_message(self, message: bytes) -> None:
        """Handle a received message."""
        raise NotImplementedError

    def on_end(self) -> None:
        """Handle the end of the call."""
        raise NotImplementedError

    def _missing(self) -> AttemptFailed | None:
        """Return a failure if the response is incomplete despite an OK status."""
        return None

    # Ending

    def abort(self, failed: AttemptFailed) -> None:
        """Fail the call locally, and reset the stream if the server has not ended it."""
        if not self.ended:
            self._http2.cancel(self)
            self._finish(failed)

    def expire(self) -> None:
        """Fail the call at its deadline. Data that it has queued may still be written."""
        self.abort(failures.expired(Delivery.UNKNOWN if self.id else Delivery.NOT_SENT))

    def _finish(self, failed: AttemptFailed | None) -> None:
        if not self.ended:
            self.failed = failed
            self.ended = True
            self.on_end()

    # Stream events

    def on_failure(self, failure: StreamFailure) -> None:
        self._finish(failures.of_stream(failure))

    def on_head(self, head: ResponseHead, ended: bool) -> None:
        if ended:
            self._on_trailers(head)
        elif self._head is not None:
            self.abort(failures.malformed("the response trailers do not end the stream"))
        elif not head.is_interim:
            self._head = head
            if head.code is None and not head.is_grpc:
                self.abort(failures.of_non_grpc_response(head))

    def _on_trailers(self, head: ResponseHead) -> None:
        if head.code is Code.OK:
            is_cut = self._reader is not None and self._reader.buffered_bytes
            cut = failures.malformed("the response ends mid-message") if is_cut else None
            self._finish(cut or self._missing())
        elif head.code is not None:
            self._finish(AttemptFailed(head.code, head.text, Delivery.ANSWERED))
        elif head.http_status and not head.is_grpc:
            self._finish(failures.of_non_grpc_response(head))
        else:
            self._finish(failures.malformed("the response has no gRPC status", Code.UNKNOWN))

    def on_data(self, data: bytes, ended: bool) -> None:
        head = self._head
        if head is None:
            self.abort(failures.malformed("the response has data before its headers"))
            return
        self._read(data, head)
        if ended:
            self.abort(failures.malformed("the response ends without trailers"))

    def _read(self, data: bytes, head: ResponseHead) -> None:
        if self._reader is None:
            self._reader = MessageReader(self._max_bytes, head.encoding)
        try:
            messages = self._reader.feed(data)
        except Refused as refused:
            code, text = refused.refusal.code, refused.refusal.text.removeprefix("grpc: ")
            self.abort(AttemptFailed(code, text, Delivery.UNKNOWN))
            return
        for message in messages:
            if not self.ended:
                self.on_message(message)


class UnaryCall(GrpcCall):
    """A call with one request and one response."""

    message: bytes | None = None
    """The serialized response."""

    def __init__(
        self, http2: ClientSide[ResponseHead], block: bytes, max_bytes: int, request: bytes
    ) -> None:
        self._http2 = http2
        self._block = block
        self._max_bytes = max_bytes
        self._request = frame(request)

    def on_open(self) -> None:
        self._http2.outbox.send_request(self, self._block, self._request)
        if len(self._request) > MAX_FRAME_BYTES:
            self._http2.track_upload(self, len(self._request))
        self._request = b""

    def advanced_at(self, deadline: float) -> float:
        """Return when the transfer last advanced; see :class:`.InFlight`."""
        transfer = self.transfer
        return transfer.advanced_at if transfer and transfer.ends_before(deadline) else -math.inf

    def response(self, parse: Callable[[Any], Any]) -> Any:
        """Return the response of a call that has ended, or raise its failure."""
        if self.failed is not None:
            raise self.failed
        return parsed(parse, self.message)

    def on_answer(self, head: ResponseHead, data: bytes, trailers: ResponseHead) -> None:
        size = len(data) - PREFIX_BYTES
        if trailers.code is _OK and head.is_plain and size >= 0 and self._head is None:
            is_compressed, length = unpack_prefix(data)
            if length == size and size <= self._max_bytes and not is_compressed:
                self.message = data[PREFIX_BYTES:]  # fast path for the common case
                self.ended = True
                self.on_end()
                return
        super().on_answer(head, data, trailers)

    def on_data(self, data: bytes, ended: bool) -> None:
        is_new = self._reader is None
        super().on_data(data, ended)
        self._http2.credit(self)
        if self._reader is not None and (missing_bytes := self._reader.missing_bytes):
            self._http2.track_download(self, missing_bytes, is_new=is_new)

    def on_message(self, message: bytes) -> None:
        if self.message is None:
            self.message = message
        else:
            self.abort(failures.malformed("the response has several messages", Code.UNIMPLEMENTED))

    def _missing(self) -> AttemptFailed | None:
        if self.message is None:
            return failures.malformed("the response has no message", Code.UNIMPLEMENTED)
        return None


class StreamCall(GrpcCall):
    """A streaming call.

    The stream's flow control window limits how far the server can run ahead of the consumer.
    """

    def __init__(self, http2: ClientSide[ResponseHead], block: bytes, max_bytes: int) -> None:
        super().__init__(http2, block, max_bytes)
        self._messages: deque[bytes] = deque()
        self._unsent: list[bytes | None] | None = []
        """Messages queued until the stream opens. None once it is open."""

    def on_readable(self) -> None:
        """Notify the consumer that a message is available."""
        raise NotImplementedError

    @property
    def missing_bytes(self) -> int:
        """The rest of the message that is arriving."""
        return 0 if self._reader is None else self._reader.missing_bytes

    def on_open(self) -> None:
        self._http2.outbox.send_headers(self, self._block)
        unsent, self._unsent = self._unsent, None
        for message in unsent or ():
            self._send(message)

    def send(self, message: bytes) -> None:
        """Send a request."""
        self._send(frame(message))

    def end_requests(self) -> None:
        """Half-close the stream, telling the server that no more requests follow."""
        self._send(None)

    def _send(self, framed: bytes | None) -> None:
        if self._unsent is not None:
            self._unsent.append(framed)
        elif framed is None:
            self._http2.outbox.send_trailers(self, b"")
        else:
            self._http2.outbox.send_data(self, framed)

    def on_message(self, message: bytes) -> None:
        self._messages.append(message)
        self.on_readable()

    def on_data(self, data: bytes, ended: bool) -> None:
        super().on_data(data, ended)
        missing_bytes, window = self.missing_bytes, self._http2.stream_window
        # A message may be completed beyond the window, unless a window's worth is already unread
        if not self._messages or (
            missing_bytes > window - self.held and sum(map(len, self._messages)) < window
        ):
            self._http2.credit(self)

    def take(self) -> bytes | None:
        """Return the next buffered message, or None if there is none."""
        if not self._messages:
            return None
        message = self._messages.popleft()
        if not self._messages:
            self._http2.credit(self)
        return message


def parsed(parse: Callable[[Any], Any], message: bytes | None) -> Any:
    """Deserialize a response. Raises AttemptFailed if it cannot be decoded."""
    try:
        return parse(message)
    except DecodeError as error:
        text = f"the response is not a message of the expected type: {error}"
        raise AttemptFailed(Code.INTERNAL, text, Delivery.UNKNOWN) from error
