"""Reading of settings as JSON, with explanations for the most common mistakes."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from typing import Any

from ....nesting import parse_json


def read_json(text: str) -> Any:
    """Parse JSON, treating an empty file as an empty object. Raises ValueError."""
    if not text.strip():
        return {}
    try:
        return parse_json(text, object_pairs_hook=_without_duplicates)
    except json.JSONDecodeError as error:
        raise ValueError(json_problem(error) or str(error)) from None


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
