"""Identification of the member that opened a peer connection."""

import re
from typing import Final

UNKNOWN: Final = 0
"""The ID of a caller that does not identify itself, such as etcd's connection prober."""
_HEAD_END: Final = b"\r\n\r\n"
_MIN_BYTES: Final = 16
_MAX_HEAD_BYTES: Final = 1 << 14
_SERVER_FROM: Final = re.compile(rb"\r\nX-Server-From: ([0-9a-fA-F]+)\r\n", re.IGNORECASE)
_HTTP: Final = re.compile(rb"[A-Z]{3,7} /")


def caller_id(first: bytes) -> int | None:
    """Extract the caller's member ID from the headers of its first request.

    Returns:
        The ID, ``UNKNOWN`` if the headers are encrypted or have no ID, or None if more bytes are
        needed.
    """
    if len(first) < _MIN_BYTES:
        return None
    if not _HTTP.match(first):
        return UNKNOWN
    if _HEAD_END not in first:
        return None if len(first) < _MAX_HEAD_BYTES else UNKNOWN
    header = _SERVER_FROM.search(first)
    return int(header[1], 16) if header else UNKNOWN
