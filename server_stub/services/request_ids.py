"""Request and lease IDs that are unique across members and restarts."""

from typing import Final

_TIME_MASK: Final = (1 << 40) - 1
_INT63_MASK: Final = (1 << 63) - 1


class RequestIds:
    """An ID generator with etcd's layout: 16 bits of member ID, 40 of start time, 8 of counter.

    The counter overflows into the time field, which is safe below 256 requests per millisecond.
    """

    def __init__(self, member_id: int, now_ms: int) -> None:
        """Seed the generator with ``now_ms``, in milliseconds since the epoch."""
        self._prefix = (member_id & 0xFFFF) << 48
        self._suffix = (now_ms & _TIME_MASK) << 8

    def next(self) -> int:
        """Return a new 64-bit ID."""
        self._suffix += 1
        return self._prefix | (self._suffix & (1 << 48) - 1)

    def next_lease(self) -> int:
        """Return a new lease ID, which has 63 bits so that it is positive on the wire."""
        return self.next() & _INT63_MASK


def is_issued_by(request_id: int, member_id: int) -> bool:
    """Return whether a request ID has a member's prefix. Two members can share a prefix."""
    return request_id >> 48 == member_id & 0xFFFF
