"""Messages as Go's encoding/json writes them, which is what ``etcdctl -w json`` prints.

It differs from protobuf's own JSON: names as in the .proto file, numbers for enums and 64-bit
integers, and the chosen message of a ``oneof`` inside an object that is named for the ``oneof``.
"""

from __future__ import annotations

import json
from base64 import b64encode
from typing import Any, Final

from google.protobuf.message import Message

_HTML_SAFE = str.maketrans(
    {"<": "\\u003c", ">": "\\u003e", "&": "\\u0026", "\u2028": "\\u2028", "\u2029": "\\u2029"}
)

_IDS: Final = frozenset({"cluster_id", "member_id", "ID"})


def dumps(value: Any) -> str:
    """Return JSON with Go's spacing and escapes."""
    text = json.dumps(value, separators=(",", ":"), ensure_ascii=False)
    return text.translate(_HTML_SAFE)


def plain(message: Message) -> dict[str, Any]:
    """Return a message as what JSON consists of."""
    shown: dict[str, Any] = {}
    for field, value in message.ListFields():
        name, inner = field.name, _value(value)
        union = field.containing_oneof
        if union is None:
            shown[name] = inner
        else:
            shown[union.name.capitalize()] = {name: inner}
    return shown


def with_hexadecimal_ids(shown: Any) -> Any:
    """Return the same with the ids of clusters and members as commands take them."""
    if isinstance(shown, list):
        return [with_hexadecimal_ids(each) for each in shown]
    if isinstance(shown, dict):
        return {
            name: f"{value:x}" if name in _IDS else with_hexadecimal_ids(value)
            for name, value in shown.items()
        }
    return shown


def _value(value: Any) -> Any:
    # Go by the value: FieldDescriptor.is_repeated requires protobuf 6.31, and 7 removed .label.
    if isinstance(value, Message):
        return plain(value)
    if isinstance(value, bytes):
        return b64encode(value).decode()
    if isinstance(value, str | int | float):
        return value
    return [_value(each) for each in value]
