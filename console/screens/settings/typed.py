"""Values as people see and type them, and back. No I/O.

The page gets and sends texts, each with its kind: in JavaScript 1.0 would become 1, and long
numbers others.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, Literal, TypeAlias, cast, get_args

from ....client.recipes.configuration.values import differences
from ....nesting import MAX_DEPTH, TooDeep, parse_json
from ...sentences import Sentence, say

Kind: TypeAlias = Literal["text", "number", "switch", "lines", "json", "none"]
"""``lines``: a list of texts, one on each line; ``none``: JSON's null; ``json``: anything else."""
KINDS: Final = get_args(Kind)

ABSENT: Final = object()
"""Stands for a setting that is not there."""

_WHOLE: Final = re.compile(r"[-+]?\d{1,1000}")
_FRACTION: Final = re.compile(r"[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?")
_QUOTED: Final = json.JSONDecoder()


class InvalidValue(ValueError):
    """A text that is no value of its kind."""

    def __init__(self, why: Sentence) -> None:
        super().__init__(why)
        self.why = why


@dataclass(frozen=True, slots=True)
class Typed:
    """A value as text."""

    kind: Kind
    text: str

    @classmethod
    def of(cls, value: object) -> Typed:
        if value is None:
            return cls("none", "")
        if isinstance(value, str):
            return cls("text", value)
        if isinstance(value, bool):
            return cls("switch", "yes" if value else "")
        if isinstance(value, int | float):
            return cls("number", json.dumps(value))
        if isinstance(value, list | tuple) and value and all(map(_is_line, value)):
            return cls("lines", "\n".join(value))
        return cls("json", json.dumps(value, ensure_ascii=False, indent=2))

    def short(self, most: int) -> Typed:
        """Return the beginning of a long one, to be read."""
        return Typed(self.kind, f"{self.text[:most]}…") if len(self.text) > most else self

    def value(self) -> Any:
        """Return what it stands for. Raises Misfit."""
        match self.kind:
            case "text":
                return self.text
            case "switch":
                return bool(self.text)
            case "none":
                return None
            case "number":
                return _number(self.text.strip())
            case "lines":
                return [line for line in self.text.split("\n") if line]
        try:
            return parse_json(self.text, parse_constant=_no_constant)
        except TooDeep:
            raise InvalidValue(say("settings.too-deep", MAX_DEPTH)) from None
        except ValueError:
            raise InvalidValue(say("settings.no-json")) from None


def _is_line(value: object) -> bool:
    return isinstance(value, str) and value != "" and "\n" not in value


def _number(text: str) -> int | float:
    if _WHOLE.fullmatch(text):
        return int(text)
    if not _FRACTION.fullmatch(text) or abs(float(text)) == float("inf"):
        raise InvalidValue(say("settings.no-number"))
    return float(text)


def _no_constant(name: str) -> None:
    raise ValueError(f"JSON has no {name}")


def kind_of(value: object) -> str:
    """Return what a program takes a value for; a list stays a list, whatever is in it."""
    kind = Typed.of(value).kind
    if kind in ("lines", "json"):
        return "section" if isinstance(value, Mapping) else "list"
    return kind


def typed(fields: object) -> Typed | None:
    """Return what the page has sent for a setting; None: it is to be removed. Raises Misfit."""
    if fields is None:
        return None
    match fields:
        case [str(kind), str(text)] if kind in KINDS:
            return Typed(cast("Kind", kind), text)
    raise InvalidValue(say("settings.no-json"))


def leaves(values: Mapping[str, Any]) -> dict[str, Any]:
    """Return all settings by their paths, e.g. ``db.pool_size``."""
    return {each.path: each.after for each in differences({}, values, ABSENT)}


def split_path(path: str) -> Sequence[str]:
    """Return the names that lead to a setting. One with dots is in quotes, as in TOML."""
    return tuple(_names(path))


def _names(path: str) -> Iterator[str]:
    position = 0
    while True:
        if path.startswith('"', position):
            try:
                name, position = _QUOTED.raw_decode(path, position)
            except ValueError:
                raise InvalidValue(say("settings.no-path", path)) from None
        else:
            end = path.find(".", position)
            name, position = (path[position:], len(path)) if end < 0 else (path[position:end], end)
        yield name
        if position == len(path):
            return
        if path[position] != ".":
            raise InvalidValue(say("settings.no-path", path))
        position += 1


def apply_changes(values: Mapping[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
    """Return values with some changes by path; ABSENT removes a setting."""
    result = _copy(values)
    for path, value in changes.items():
        if value is ABSENT:
            _remove(result, split_path(path))
    for path, value in changes.items():
        if value is not ABSENT:
            _set(result, split_path(path), value)
    return result


def _copy(values: Mapping[str, Any]) -> dict[str, Any]:
    """Return values whose sections can be changed."""
    return {
        name: _copy(each) if isinstance(each, Mapping) else each for name, each in values.items()
    }


def _remove(section: dict[str, Any], names: Sequence[str]) -> None:
    """Remove a setting, and the sections that have nothing else."""
    first, *rest = names
    if not rest:
        section.pop(first, None)
    elif isinstance(inner := section.get(first), dict) and inner:
        _remove(inner, rest)
        if not inner:
            del section[first]


def _set(section: dict[str, Any], names: Sequence[str], value: Any) -> None:
    for name in names[:-1]:
        inner = section.get(name)
        if not isinstance(inner, dict):
            inner = section[name] = {}
        section = inner
    section[names[-1]] = value
