"""Watch ranges that etcd's grpc-proxy cannot merge with another watch.

The proxy serves all watches of a range from one upstream watch where it can. It takes a response's
header for that watch's position, although etcd sends history 1,000 revisions at a time under its
current revision. A watch that is catching up is therefore merged into a current one, and silently
skips the rest. Any watch that has joined it loses events too.

The proxy merges only identical ranges, so each watch gets an end that no other has.
"""

from typing import Final, NamedTuple

from ..keys import FROM_KEY

BATCH_REVISIONS: Final = 1000
"""The most revisions in one response of etcd's (``watchBatchMaxRevs``)."""
NONCE_BYTES: Final = 12
_LAST: Final = b"\xff" * 64
"""The narrowed range of the prefix ``p`` excludes only keys that start with ``p + _LAST``."""


class PrivateRange(NamedTuple):
    """The replacement for the end of a watch's range."""

    end: bytes
    surplus_from: bytes | None
    """The first key that only the replacement covers, or None if it is narrower."""


def private_range(key: bytes, range_end: bytes, nonce: bytes) -> PrivateRange | None:
    """Return a range that is unique to a nonce, or None if the original is empty.

    It is narrower where that is possible, because a wider one may exceed the user's permissions.
    """
    end = range_end or key + b"\0"
    if end == FROM_KEY:
        found = PrivateRange(_LAST + nonce, None)
    elif end <= key:
        return None
    elif end[-1]:
        found = PrivateRange(end[:-1] + bytes([end[-1] - 1]) + _LAST + nonce, None)
    else:  # the range ends with one particular key
        found = PrivateRange(end + b"\0" + nonce, end)
    return found if key < found.end else None
