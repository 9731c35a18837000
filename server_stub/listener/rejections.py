"""Responses to rejected HTTP/2 requests."""

from collections.abc import Collection
from typing import Final

from ...http2 import grpc_wire
from ...http2.header_blocks import encode
from ...http2.hpack_decoder import Header
from ...http2.outbox import Outbox
from ...http2.stream import Stream
from ...protos.errors import Code, Refusal
from .request_head import RequestHead

CONTENT_TYPE: Final[Header] = (b"content-type", b"application/grpc")


def status_fields(refusal: Refusal) -> tuple[Header, Header]:
    """Return the trailers of a failed call."""
    return (
        (b"grpc-status", b"%d" % refusal.wire_code),
        (b"grpc-message", grpc_wire.percent_encode(refusal.text)),
    )


def trailers_only(refusal: Refusal, status: int = 200, *more: Header) -> bytes:
    """Return the header block of a trailers-only response, which has a status and no message."""
    head = (b":status", b"%d" % status)
    return encode((head, CONTENT_TYPE, *status_fields(refusal), *more))


def rejection_for(head: RequestHead, services: Collection[str]) -> bytes:
    """Return grpc-go's response to a request that is not a valid gRPC call."""
    if not head.is_grpc:
        text = f'invalid gRPC request content-type "{head.content_type}"'
        return trailers_only(Refusal(Code.INVALID_ARGUMENT, text), 415)
    if head.method != "POST":
        text = f'Received a HEADERS frame with :method "{head.method}" which should be POST'
        return trailers_only(Refusal(Code.INTERNAL, text), 405)
    if head.refusal is not None:
        accepted = (b"grpc-accept-encoding", ",".join(grpc_wire.ENCODINGS).encode())
        return trailers_only(head.refusal, 200, accepted)
    return trailers_only(Refusal(Code.UNIMPLEMENTED, _unknown(head.path, services)))


def _unknown(path: str, services: Collection[str]) -> str:
    service, slash, method = path.removeprefix("/").rpartition("/")
    if not slash:
        return f'malformed method name: "{path}"'
    if service in services:
        return f"unknown method {method} for service {service}"
    return f"unknown service {service}"


class RejectedStream(Stream):
    """A stream that is rejected as soon as it opens. Its data is discarded."""

    def __init__(self, stream_id: int, outbox: Outbox, block: bytes) -> None:
        super().__init__(stream_id)
        self._outbox = outbox
        self._block = block

    def on_open(self) -> None:
        self._outbox.send_headers(self, self._block, end=True)
