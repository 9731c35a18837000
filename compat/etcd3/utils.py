"""python-etcd3's helpers for keys, leases and watch responses."""

from collections.abc import Iterable, Iterator
from typing import Any

from ...client.keys import prefix_end
from .events import Event

prefix_range_end = prefix_end


def increment_last_byte(byte_string: bytes) -> bytes:
    """Return the exclusive end of a prefix's range (0.12's name for ``prefix_range_end``)."""
    return prefix_end(byte_string)


def to_bytes(maybe_bytestring: str | bytes) -> bytes:
    """Encode a string as UTF-8, or return bytes unchanged."""
    return maybe_bytestring if isinstance(maybe_bytestring, bytes) else maybe_bytestring.encode()


def lease_to_id(lease: Any) -> int:
    """Return the ID of a lease object, an integer or a decimal string, or 0 for None."""
    return 0 if lease is None else int(getattr(lease, "id", lease))


def response_to_event_iterator(response_iterator: Iterable[Any]) -> Iterator[Event]:
    """Flatten watch responses into their events."""
    for response in response_iterator:
        yield from response.events
