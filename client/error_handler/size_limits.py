"""Errors about a message's size, and which message they refer to.

A proxy is both a server and a client. It reports an oversized response from etcd with the same code
and words as an oversized request, but by then etcd has applied the request. The size in the message
usually tells them apart. A write that returns stored values may get an equally large response, so
the client then tests the limit with a read of that size.
"""

import re
from enum import Enum, auto
from typing import Final

from google.protobuf.message import Message

from ...protos.etcdserverpb import Compare, DeleteRangeRequest, PutRequest, RangeRequest, TxnRequest
from ...protos.rpcs import KV_TXN
from ..runtime.flow import AttemptFailed, Flow, Send

_TOO_LARGE: Final = re.compile(
    r"message (?:after decompression )?larger than max(?: \((\d{1,20}) vs)?"
    r"|grpc: message too large"
)
"""The messages of grpc-go and gRPC core, for receiving and for sending."""
_ABOUT_REQUESTS: Final = ("SERVER: Received", "CLIENT: Sent")
"""gRPC core names the side. grpc-go does not."""
_FROM_CLIENT: Final = ("CLIENT: Received", "Received")
_FROM_SERVER: Final = ("SERVER: Received", "grpc: received")


class Oversized(Enum):
    """The message that exceeded a size limit."""

    REQUEST = auto()
    RESPONSE = auto()


def oversized(text: str, request: Message | None, *, is_tested: bool = False) -> Oversized | None:
    """Return the message that an error calls too large, or None for any other error.

    Without the request, as for a stream, the text alone decides. ``is_tested`` means that a read of
    the same size was too large as well.
    """
    if not _TOO_LARGE.search(text):
        return None
    if request is None:
        is_request = text.startswith(_FROM_SERVER)
    else:
        is_request = _names_size(text, request) and (is_tested or not _is_ambiguous(text, request))
    return Oversized.REQUEST if is_request else Oversized.RESPONSE


def check_size_limit(sent: Send, failed: AttemptFailed, seconds_left: float) -> Flow[None]:
    """Find out whether a limit has stopped the request, if the error leaves that open."""
    text, request = failed.text, sent.request
    if not (seconds_left > 0 and _names_size(text, request) and _is_ambiguous(text, request)):
        return
    size, timeout = request.ByteSize(), sent.timeout_seconds and seconds_left
    overhead = _padded_read(size).ByteSize() - size
    read = _padded_read(max(size - overhead, 0))
    try:
        yield Send(sent.subchannel, KV_TXN, read, timeout, sent.metadata)
    except AttemptFailed as again:
        failed.is_request_too_large = _names_size(again.text, read)


def _padded_read(padding_bytes: int) -> TxnRequest:
    """Return a transaction without operations. etcd logs only the size of a compared value."""
    compare = Compare(key=b"\0", target=Compare.VALUE, value=bytes(padding_bytes))
    return TxnRequest(compare=[compare])


def _names_size(text: str, request: Message) -> bool:
    """Return whether another party has rejected a message with this request's size."""
    found = None if text.startswith(_FROM_CLIENT) else _TOO_LARGE.search(text)
    return found is not None and found[1] == str(request.ByteSize())


def _is_ambiguous(text: str, request: Message) -> bool:
    """Return whether the rejected message could also be the response to an applied write."""
    if text.startswith(_ABOUT_REQUESTS) or isinstance(request, RangeRequest):
        return False
    return _returns_values(request)


def _returns_values(request: Message) -> bool:
    if isinstance(request, PutRequest | DeleteRangeRequest):
        return request.prev_kv
    if isinstance(request, TxnRequest):
        ops = (*request.success, *request.failure)
        return any(_returns_values(part) for op in ops for _, part in op.ListFields())
    return isinstance(request, RangeRequest)
