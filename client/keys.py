"""Conversion of key, value, range and lease arguments to their wire representation."""

from typing import Final, Protocol, TypeAlias, runtime_checkable

from .arguments import INT64_MAX, INT64_MIN, flag
from .errors import InvalidArgument

KeyLike: TypeAlias = str | bytes | bytearray | memoryview
"""A key or value. etcd stores bytes, so a str is encoded as UTF-8."""

FROM_KEY: Final = b"\0"
"""The range end that selects every key greater than or equal to the start key."""


@runtime_checkable
class HasLeaseId(Protocol):
    """Any object with a lease ID."""

    @property
    def id(self) -> int: ...


LeaseLike: TypeAlias = int | HasLeaseId


def to_bytes(value: KeyLike, field: str = "key") -> bytes:
    """Convert a key or value to bytes. ``field`` is the argument name for error messages."""
    if type(value) is bytes:
        return value
    if isinstance(value, str):
        try:
            return value.encode()
        except UnicodeEncodeError as error:
            problem = f"{field} must be bytes or a str that UTF-8 can encode: {error}"
            raise InvalidArgument(problem) from error
    if isinstance(value, bytes | bytearray | memoryview):
        return bytes(value)
    raise InvalidArgument(f"{field} must be str or bytes; got {type(value).__name__}: {value!r}")


def text_of(data: bytes) -> str:
    """Decode UTF-8 losslessly. Invalid bytes become surrogates, as they do in file names."""
    return data.decode(errors="surrogateescape")


def bytes_of(text: str) -> bytes:
    """Encode a command-line argument or a result of :func:`text_of` back to its original bytes."""
    return text.encode(errors="surrogateescape")


def to_lease_id(lease: LeaseLike | None) -> int:
    """Return the ID of a lease given as an integer or an object. None becomes 0, for no lease."""
    if lease is None:
        return 0
    lease_id = lease.id if not isinstance(lease, int) and isinstance(lease, HasLeaseId) else lease
    is_number = isinstance(lease_id, int) and not isinstance(lease_id, bool)
    if is_number and INT64_MIN <= lease_id <= INT64_MAX:
        return lease_id
    got = f"{type(lease).__name__}: {lease!r}"
    raise InvalidArgument(f"lease must be a lease object or a 64-bit lease ID; got {got}")


def prefix_end(prefix: KeyLike) -> bytes:
    r"""Return the ``range_end`` that selects all keys with a prefix.

    Args:
        prefix: The key prefix.

    Returns:
        The prefix with trailing 0xff bytes removed and the last remaining byte incremented. If no
        byte remains, the result is ``b"\0"``, which selects every key from the prefix onward.

    Raises:
        InvalidArgument: ``prefix`` is neither bytes nor a str that UTF-8 can encode.
    """
    stem = to_bytes(prefix, "prefix").rstrip(b"\xff")
    return stem[:-1] + bytes([stem[-1] + 1]) if stem else FROM_KEY


def to_range(
    key: KeyLike, range_end: KeyLike | None, prefix: bool, from_key: bool
) -> tuple[bytes, bytes]:
    """Return a request's ``(key, range_end)``. The three range options are mutually exclusive."""
    start = to_bytes(key)
    if range_end is None and not prefix and not from_key:
        return start, b""
    prefix, from_key = flag("prefix", prefix), flag("from_key", from_key)
    if (range_end is not None) + prefix + from_key > 1:
        raise InvalidArgument("pass at most one of range_end, prefix and from_key")
    if range_end is not None:
        return start, to_bytes(range_end, "range_end")
    end = prefix_end(start) if prefix else FROM_KEY
    return start or b"\0", end
