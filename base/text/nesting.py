"""JSON and TOML parsing with a limit on nesting.

Most code that handles parsed data is recursive, including ``copy``, ``json`` and pydantic. A depth
check at the entrance keeps a small, deeply nested document from raising RecursionError there.
"""

import json
import re
from collections.abc import Mapping
from itertools import count
from typing import Any, Final
lazy import tomllib

MAX_DEPTH: Final = 100
"""The maximum number of nested mappings and lists. ``{"a": [1]}`` has two levels."""

MAX_TOML_KEY_DOTS: Final = 100_000
"""The maximum number of dots in all keys of a TOML document. Each costs tomllib about 1 KB."""

_UNESCAPED: Final = r"(?<!\\)(?:\\\\)*"
_TOML_PART: Final = rf"""(?>[\w-]+|".*?(?:{_UNESCAPED}"|(?!.))|'.*?(?:'|(?!.)))"""
_TOML_TOKEN: Final = (
    r"#.*"
    rf'|"""[\s\S]*?(?:{_UNESCAPED}"{{3,5}}|\Z)'
    r"|'''[\s\S]*?(?:'{3,5}|\Z)"
    rf"|(?P<dotted>{_TOML_PART}(?:[ \t]*\.[ \t]*{_TOML_PART}){{1,{MAX_DEPTH}}})"
    r"(?P<is_key>[ \t]*[=\].])?"
    rf"|{_TOML_PART}"
)
"""A comment, a string or a dotted key. An unclosed string matches too, to keep scanning linear."""


class TooDeep(ValueError):
    """Data that is nested too deeply."""

    def __init__(self, limit: int = MAX_DEPTH) -> None:
        super().__init__(limit)

    def __str__(self) -> str:
        return f"nesting exceeds the limit of {self.args[0]} levels"


def check_depth(value: object, limit: int = MAX_DEPTH) -> None:
    """Raise TooDeep if mappings and lists nest more than ``limit`` levels, or form a cycle."""
    level: list[Any] = [value]
    for depth in count(1):
        kinds = {kind for kind in set(map(type, level)) if issubclass(kind, list | tuple | Mapping)}
        if not kinds:
            return
        if depth > limit:
            raise TooDeep(limit)
        containers = {id(each): each for each in level if type(each) in kinds and each}
        level = []
        for each in containers.values():
            level.extend(each if isinstance(each, list | tuple) else each.values())


def parse_json(text: str | bytes, **options: Any) -> Any:
    """Like ``json.loads``, but raise TooDeep beyond ``MAX_DEPTH`` levels."""
    try:
        value = json.loads(text, **options)
    except RecursionError:
        raise TooDeep from None
    check_depth(value)
    return value


def parse_toml(text: str) -> dict[str, Any]:
    """Like ``tomllib.loads``, but raise TooDeep beyond ``MAX_DEPTH`` levels."""
    if text.count(".") >= MAX_DEPTH:
        _check_toml_keys(text)
    try:
        value = tomllib.loads(text)
    except RecursionError:
        raise TooDeep from None
    check_depth(value)
    return value


def _check_toml_keys(text: str) -> None:
    """Reject long dotted keys, for which tomllib needs quadratic time and memory."""
    dots = 0
    for token in re.finditer(_TOML_TOKEN, text):
        if token["dotted"]:
            parts = len(re.findall(_TOML_PART, token["dotted"]))
            if parts > MAX_DEPTH:
                raise TooDeep
            dots += parts - 1 if token["is_key"] else 0
            if dots > MAX_TOML_KEY_DOTS:
                raise ValueError(f"dotted keys exceed the limit of {MAX_TOML_KEY_DOTS:,} dots")
