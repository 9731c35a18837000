"""Reading of settings as JSON, which may have comments and trailing commas (JSONC)."""

import json
import re
from collections.abc import Iterable
from typing import Any

lazy import rapidjson

from ...base.extras import install
from ...base.text.nesting import check_depth, parse_json


def read_json(text: str) -> Any:
    """Parse JSON or JSONC, treating an empty file as an empty object. Raises ValueError."""
    if not text.strip():
        return {}
    try:
        return parse_json(text, object_pairs_hook=_without_duplicates)
    except json.JSONDecodeError as error:
        problem = str(error)
        if text.startswith(("//", "/*", "#"), error.pos):
            problem = f"line {error.lineno} has a comment, which JSON forbids"
        is_jsonc = text.startswith(("//", "/*"), error.pos) or "trailing comma" in error.msg
        if not is_jsonc:
            raise ValueError(problem) from None
    try:
        return _read_jsonc(text)
    except ImportError:
        raise ValueError(
            f"{problem}; to allow it, install JSONC support: {install('settings')}"
        ) from None


def _read_jsonc(text: str) -> Any:
    """Parse JSONC. Unlike a JSON5 parser, RapidJSON still rejects unquoted names and the like."""

    class Decoder(rapidjson.Decoder):
        def start_object(self) -> Any:
            return []  # Collect pairs, because a dict would hide duplicate keys.

        def end_object(self, pairs: Any) -> Any:
            return _without_duplicates(pairs)

    try:
        value = Decoder(parse_mode=rapidjson.PM_COMMENTS | rapidjson.PM_TRAILING_COMMAS)(text)
    except rapidjson.JSONDecodeError as error:
        found = re.search(r"offset (\d+): (.*?)\.?$", str(error))
        if found is None:
            raise
        position = len(text.encode()[: int(found[1])].decode(errors="ignore"))  # It counts bytes.
        raise json.JSONDecodeError(found[2], text, position) from None
    check_depth(value)
    return value


def _without_duplicates(pairs: Iterable[tuple[str, Any]]) -> dict[str, Any]:
    found: dict[str, Any] = {}
    for name, value in pairs:
        if name in found:
            raise ValueError(f"duplicate key {name!r}")
        found[name] = value
    return found
