"""The ``json`` output format: messages as Go's encoding/json serializes them.

It differs from the protobuf JSON mapping. Field names are those of the .proto file, enums and
64-bit integers are numbers, and a ``oneof`` field is nested in an object named after the ``oneof``.
"""

import json
from base64 import b64encode
from typing import Any, Final

from google.protobuf.message import Message

_HTML_SAFE = str.maketrans(
    {"<": "\\u003c", ">": "\\u003e", "&": "\\u0026", "\u2028": "\\u2028", "\u2029": "\\u2029"}
)

_IDS: Final = frozenset({"cluster_id", "member_id", "ID"})


def dumps(value: Any) -> str:
    """Serialize a value with Go's spacing and escapes."""
    text = json.dumps(value, separators=(",", ":"), ensure_ascii=False)
    return text.translate(_HTML_SAFE)


def plain(message: Message) -> dict[str, Any]:
    """Convert a message to JSON-compatible dicts, lists and scalars."""
    data: dict[str, Any] = {}
    for field, value in message.ListFields():
        name, inner = field.name, _value(value)
        oneof = field.containing_oneof
        if oneof is None:
            data[name] = inner
        else:
            data[oneof.name.capitalize()] = {name: inner}
    return data


def with_hexadecimal_ids(data: Any) -> Any:
    """Return a copy with hexadecimal cluster and member IDs, the form that commands accept."""
    if isinstance(data, list):
        return [with_hexadecimal_ids(each) for each in data]
    if isinstance(data, dict):
        return {
            name: f"{value:x}" if name in _IDS else with_hexadecimal_ids(value)
            for name, value in data.items()
        }
    return data


def _value(value: Any) -> Any:
    # Go by the value: FieldDescriptor.is_repeated requires protobuf 6.31, and 7 removed .label.
    if isinstance(value, Message):
        return plain(value)
    if isinstance(value, bytes):
        return b64encode(value).decode()
    if isinstance(value, str | int | float):
        return value
    return [_value(each) for each in value]
