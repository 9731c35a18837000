"""Errors about a message's size, and which message they refer to.

A proxy is both a server and a client. It reports an oversized response from etcd with the same code
and words as an oversized request, but by then etcd has applied the request. Only the size in the
message tells them apart.
"""

from __future__ import annotations

import re
from enum import Enum, auto
from typing import Final

from google.protobuf.message import Message

_TOO_LARGE: Final = re.compile(
    r"message (?:after decompression )?larger than max(?: \((\d{1,20}) vs)?|grpc: message too large"
)
"""The messages of grpc-go and gRPC core, for receiving and for sending."""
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
        is_request = found[1] == str(request.ByteSize())
    return Oversized.REQUEST if is_request else Oversized.RESPONSE
