"""JSON serialization for the page."""

import json
from collections.abc import Mapping
from dataclasses import fields, is_dataclass
from typing import Any


def as_json(value: object) -> str:
    """Serialize a value to JSON that is valid UTF-8. A dataclass becomes an object."""
    text = json.dumps(value, default=_fields, ensure_ascii=False, separators=(",", ":"))
    try:
        text.encode()
    except UnicodeEncodeError:  # A lone surrogate, which stored JSON may contain
        return json.dumps(value, default=_fields, separators=(",", ":"))
    return text


def _fields(value: object) -> Mapping[str, Any]:
    if is_dataclass(value):
        return {each.name: getattr(value, each.name) for each in fields(value)}
    raise TypeError(f"cannot serialize {value!r} to JSON")
