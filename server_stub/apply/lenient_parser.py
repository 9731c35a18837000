"""A protobuf parser for log entries that etcd accepts and Python's protobuf library rejects.

The library stops at 100 levels of nesting, while etcd allows as many nested transactions as
``--max-txn-ops``. etcd also copies a client's unknown fields into the log, and before 3.7 it hardly
validates them. This parser has no depth limit, and it drops unknown fields. It is slow, so it runs
only after the library has failed.
"""

from typing import Any, Final

from google.protobuf.message import DecodeError, Message

_VARINT, _FIXED64, _LENGTH_DELIMITED, _START_GROUP, _END_GROUP, _FIXED32 = range(6)
_FIXED_SIZES: Final = {_FIXED64: 8, _FIXED32: 4, _START_GROUP: 0, _END_GROUP: 0}
_MAX_VARINT_BYTES: Final = 10


def merge_leniently(root: Message, data: bytes) -> None:
    """Merge the known fields of ``data`` into ``root``. Raises ``DecodeError``."""
    open_messages: list[tuple[Any, int]] = [(root, len(data))]
    offset = 0
    while open_messages:
        message, limit = open_messages[-1]
        if offset == limit:
            open_messages.pop()
            continue
        number, wire_type, start, end = _read_field(data, offset, limit)
        field = message.DESCRIPTOR.fields_by_number.get(number)
        if wire_type == _START_GROUP:  # none of etcd's fields is a group
            end = _skip_group(data, end, limit)
        elif field is None:
            pass
        elif field.message_type is None:
            message.MergeFromString(data[offset:end])
        elif wire_type == _LENGTH_DELIMITED:
            open_messages.append((_child(message, field.name), end))
            end = start
        offset = end


def _child(message: Message, name: str) -> Message:
    """Return the submessage in a field, or a new last element if the field is repeated."""
    value = getattr(message, name)
    child: Message = value if isinstance(value, Message) else value.add()
    child.SetInParent()
    return child


def _read_field(data: bytes, offset: int, limit: int) -> tuple[int, int, int, int]:
    """Return the number and wire type of the field at ``offset``, and the bounds of its value."""
    tag, start = _read_varint(data, offset, limit)
    number, wire_type = divmod(tag, 8)
    if wire_type == _VARINT:
        _, end = _read_varint(data, start, limit)
    elif wire_type == _LENGTH_DELIMITED:
        size, start = _read_varint(data, start, limit)
        end = start + size
    elif wire_type in _FIXED_SIZES:
        end = start + _FIXED_SIZES[wire_type]
    else:
        raise DecodeError(f"invalid wire type {wire_type} at offset {offset}")
    if end > limit:
        raise DecodeError(f"the field at offset {offset} is truncated")
    return number, wire_type, start, end


def _skip_group(data: bytes, offset: int, limit: int) -> int:
    """Return the end of a group. As in etcd 3.6, any end tag closes the innermost group."""
    depth = 1
    while depth:
        _, wire_type, _, offset = _read_field(data, offset, limit)
        depth += (wire_type == _START_GROUP) - (wire_type == _END_GROUP)
    return offset


def _read_varint(data: bytes, offset: int, limit: int) -> tuple[int, int]:
    """Return a varint and the offset after it. Bits beyond the 64th are dropped, as in Go."""
    value = 0
    for count, byte in enumerate(data[offset : min(offset + _MAX_VARINT_BYTES, limit)]):
        value |= (byte & 0x7F) << (7 * count)
        if byte < 0x80:
            return value % 2**64, offset + count + 1
    raise DecodeError(f"invalid varint at offset {offset}")
