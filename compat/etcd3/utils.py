"""What python-etcd3 has under this name: conversions of keys and leases."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from ...client.keys import prefix_end
from .events import Event

prefix_range_end = prefix_end


def increment_last_byte(byte_string: bytes) -> bytes:
    """Return the end of the range of the keys with a prefix: ``prefix_range_end`` in 0.12."""
    return prefix_end(byte_string)


def to_bytes(maybe_bytestring: str | bytes) -> bytes:
    """Return bytes as they are, and a text as UTF-8."""
    return maybe_bytestring if isinstance(maybe_bytestring, bytes) else maybe_bytestring.encode()


def lease_to_id(lease: Any) -> int:
    """Return the id of a lease, given as an object, a number or its digits; None is 0."""
    return 0 if lease is None else int(getattr(lease, "id", lease))


def response_to_event_iterator(response_iterator: Iterable[Any]) -> Iterator[Event]:
    """Iterate over the events of a watch's responses."""
    for response in response_iterator:
        yield from response.events
