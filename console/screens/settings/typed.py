"""Conversion between setting values and the text of their form fields. No I/O.

The page receives and sends each value as text with a kind, because JavaScript would turn 1.0 into 1
and round large integers.
"""

import json
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final, Literal, TypeAlias, cast, get_args

from ....base.text.nesting import MAX_DEPTH, TooDeep, parse_json
from ....client.errors import InvalidArgument
from ....client.recipes.configuration.paths import parse_path
from ....client.recipes.configuration.values import differences
from ...sentences import Sentence, say

Kind: TypeAlias = Literal["text", "number", "switch", "lines", "json", "none"]
"""``lines`` is a list of strings, one per line. ``none`` is null. ``json`` is any other value."""
KINDS: Final = get_args(Kind)

ABSENT: Final = object()
"""The sentinel for a missing setting."""

_INTEGER: Final = re.compile(r"[-+]?\d{1,1000}")
_FLOAT: Final = re.compile(r"[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?")


class InvalidValue(ValueError):
    """Text that cannot be parsed as a value of its kind, or as a path."""

    def __init__(self, why: Sentence) -> None:
        super().__init__(why)
        self.why = why


@dataclass(frozen=True, slots=True)
class Typed:
    """A value as text, with the kind that says how to parse it."""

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

    def short(self, length: int) -> Typed:
        """Truncate the text for display."""
        return Typed(self.kind, f"{self.text[:length]}…") if len(self.text) > length else self

    def value(self) -> Any:
        """Parse the text. Raises InvalidValue."""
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
            return parse_json(self.text, parse_constant=_reject_constant)
        except TooDeep:
            raise InvalidValue(say("settings.too-deep", MAX_DEPTH)) from None
        except ValueError:
            raise InvalidValue(say("settings.no-json")) from None


def _is_line(value: object) -> bool:
    return isinstance(value, str) and value != "" and "\n" not in value


def _number(text: str) -> int | float:
    if _INTEGER.fullmatch(text):
        return int(text)
    if not _FLOAT.fullmatch(text) or abs(float(text)) == float("inf"):
        raise InvalidValue(say("settings.no-number"))
    return float(text)


def _reject_constant(name: str) -> None:
    raise ValueError(f"{name} is not valid JSON")


def kind_of(value: object) -> str:
    """Return a value's type as an application sees it. All lists have the same type."""
    kind = Typed.of(value).kind
    if kind in ("lines", "json"):
        return "section" if isinstance(value, Mapping) else "list"
    return kind


def typed(fields: object) -> Typed | None:
    """Parse a ``[kind, text]`` pair, or None for a removed setting. Raises InvalidValue."""
    if fields is None:
        return None
    match fields:
        case [str(kind), str(text)] if kind in KINDS:
            return Typed(cast("Kind", kind), text)
    raise InvalidValue(say("settings.no-json"))


def leaves(values: Mapping[str, Any]) -> dict[str, Any]:
    """Flatten nested settings into a mapping by path, such as ``db.pool_size``."""
    return {each.path: each.after for each in differences({}, values, ABSENT)}


def split_path(path: str) -> Sequence[str]:
    """Split a path into names. Raises InvalidValue, also for an item, which has no form field."""
    with suppress(InvalidArgument):
        steps = parse_path(path)
        names = tuple(step for step in steps if isinstance(step, str))
        if names and names == steps:
            return names
    raise InvalidValue(say("settings.no-path", path))


def apply_changes(values: Mapping[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
    """Return a copy of the values with changes applied by path. ABSENT removes a setting."""
    result = _copy(values)
    for path, value in changes.items():
        if value is ABSENT:
            _remove(result, split_path(path))
    for path, value in changes.items():
        if value is not ABSENT:
            _set(result, split_path(path), value)
    return result


def _copy(values: Mapping[str, Any]) -> dict[str, Any]:
    """Copy the nested sections, but not the values in them."""
    return {
        name: _copy(each) if isinstance(each, Mapping) else each for name, each in values.items()
    }


def _remove(section: dict[str, Any], names: Sequence[str]) -> None:
    """Remove a setting, and any section that becomes empty as a result."""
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
