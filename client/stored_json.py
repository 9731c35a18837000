"""JSON values in etcd, which any application may have written."""

import json
from typing import Any, Final

from ..base.text.nesting import TooDeep, check_depth

MAX_STORED_DEPTH: Final = 500
"""The maximum nesting of a job or a service registration.

It is half of Python's default recursion limit. Parsing, comparing and serializing a value take one
frame per level, so they also succeed deep in an application's call stack.
"""


def load_json(data: str | bytes) -> Any:
    """Like ``json.loads``, but raise ValueError for a value that is too deep to parse."""
    try:
        return json.loads(data)
    except RecursionError:
        raise ValueError("it is nested too deeply") from None


def describe_malformed(error: Exception) -> str:
    """Say why a stored value could not be parsed, without quoting it.

    The key may belong to another application and hold a secret. Python's own errors, such as that
    of ``int()``, quote their input.
    """
    match error:
        case TooDeep():
            return str(error)
        case json.JSONDecodeError():
            return f"the value is not JSON: {error}"
        case UnicodeError():
            return "the value is not UTF-8"
        case KeyError():
            return f"the field {error} is missing"
        case _:
            return "the value or one of its fields has the wrong type or format"


def dump_json(value: object, max_depth: int = MAX_STORED_DEPTH) -> bytes:
    """Encode a value as compact JSON that any reader can parse. Raises TypeError or ValueError."""
    try:
        text = json.dumps(value, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
    except RecursionError:
        raise TooDeep(max_depth) from None
    check_depth(value, max_depth)
    return text.encode()
