"""Errors about a message's size, and which message they refer to.

A proxy is both a server and a client. It reports an oversized response from etcd with the same code
and words as an oversized request, but by then etcd has applied the request. Only the size in the
message tells them apart. Even that fails for a write that returns the value that it replaces,
because the two values often have the same size.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from enum import Enum, auto
from typing import Final

from google.protobuf.message import Message

from ...protos.etcdserverpb import PutRequest, RangeRequest, TxnRequest
from ..keys import FROM_KEY

_TOO_LARGE: Final = re.compile(
    r"message (?:after decompression )?larger than max(?: \((\d{1,20}) vs\.? (\d{1,20}))?"
    r"|grpc: message too large"
)
"""The messages of grpc-go and gRPC core, for receiving and for sending."""
_ETCD_LIMIT: Final = str(2 * 2**20)
"""The default limit of etcd's own gRPC server, which applies only to requests."""
_ABOUT_REQUESTS: Final = ("SERVER: Received", "CLIENT: Sent")
"""gRPC core names the side. grpc-go does not."""
_FROM_CLIENT: Final = ("CLIENT: Received", "Received")
_FROM_SERVER: Final = ("SERVER: Received", "grpc: received")


class Oversized(Enum):
    """The message that exceeded a size limit."""

    REQUEST = auto()
    RESPONSE = auto()


def oversized(text: str, request: Message | None) -> Oversized | None:
    """Return the message that an error calls too large, or None for any other error.

    Without the request, as for a stream, the text alone decides.
    """
    found = _TOO_LARGE.search(text)
    if found is None:
        return None
    if request is None or text.startswith(_FROM_CLIENT):
        is_request = text.startswith(_FROM_SERVER)
    else:
        limits_requests = found[2] == _ETCD_LIMIT or text.startswith(_ABOUT_REQUESTS)
        is_ambiguous = not limits_requests and _returns_previous_value(request)
        is_request = found[1] == str(request.ByteSize()) and not is_ambiguous
    return Oversized.REQUEST if is_request else Oversized.RESPONSE


def _returns_previous_value(request: Message) -> bool:
    """Return whether a response may have the value of the key that the largest put writes."""
    parts = list(_parts(request))
    puts = [part for part in parts if isinstance(part, PutRequest)]
    if not puts:
        return False
    put = max(puts, key=lambda each: len(each.value))
    reads = [part for part in parts if isinstance(part, RangeRequest)]
    return put.prev_kv or any(_covers(read, put.key) for read in reads)


def _covers(read: RangeRequest, key: bytes) -> bool:
    end = read.range_end or read.key + b"\0"
    return read.key <= key and (end == FROM_KEY or key < end)


def _parts(request: Message) -> Iterator[Message]:
    """Yield a request, or the operations of all branches of a transaction."""
    if not isinstance(request, TxnRequest):
        yield request
        return
    for op in (*request.success, *request.failure):
        if kind := op.WhichOneof("request"):
            yield from _parts(getattr(op, kind))
