"""Reading of settings as JSON, which may have comments and trailing commas (JSONC)."""

import json
import re
from collections.abc import Iterable
from typing import Any

from ...base.extras import install
from ...base.text.nesting import check_depth, parse_json


def read_json(text: str) -> Any:
    """Parse JSON or JSONC, treating an empty file as an empty object. Raises ValueError."""
    if not text.strip():
        return {}
    try:
        return parse_json(text, object_pairs_hook=_without_duplicates)
    except json.JSONDecodeError as error:
        problem = json_problem(error)
        if not problem or text.startswith("#", error.pos):
            raise ValueError(problem or str(error)) from None
    try:
        return _read_jsonc(text)
    except ImportError:
        raise ValueError(f"{problem}, or install JSONC support: {install('settings')}") from None


def _read_jsonc(text: str) -> Any:
    """Parse JSONC. Unlike a JSON5 parser, RapidJSON still rejects unquoted names and the like."""
    import rapidjson

    class Decoder(rapidjson.Decoder):
        def start_object(self) -> Any:
            return []  # Collect pairs, because a dict would hide duplicate keys.

        def end_object(self, pairs: Any) -> Any:
            return _without_duplicates(pairs)

    if "\0" in text:  # Older versions of RapidJSON would ignore the rest of the file.
        raise json.JSONDecodeError("Invalid control character", text, text.index("\0"))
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


def json_problem(error: json.JSONDecodeError) -> str:
    """Explain an error caused by a comment or a trailing comma. Return "" for other errors."""
    before, after = error.doc[: error.pos].rstrip(), error.doc[error.pos :].lstrip()
    if after.startswith(("//", "/*", "#")):
        return f"line {error.lineno} has a comment, which JSON forbids; remove it"
    if re.match(r",\s*[}\]]", after if after.startswith(",") else before[-1:] + after):
        line = before.count("\n") + 1
        return f"line {line} has a trailing comma; remove it"
    return ""


def _without_duplicates(pairs: Iterable[tuple[str, Any]]) -> dict[str, Any]:
    found: dict[str, Any] = {}
    for name, value in pairs:
        if name in found:
            raise ValueError(f"duplicate key {name!r}")
        found[name] = value
    return found
