"""The syntax of a setting's path, such as ``db.hosts[0]`` or ``logging.level."com.example"``.

Dots separate names, and brackets hold a list position. A name that would be ambiguous is written as
a JSON string. Diffs and error messages print this syntax, and every argument that takes a path
accepts it.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import Enum
from types import BuiltinMethodType, MethodType
from typing import Any, Final
lazy import json

from ...errors import InvalidArgument
from ...timestamps import as_text

type Steps = tuple[str | int, ...]
"""The names and list positions of a path."""

ABSENT: Final = object()
"""A missing setting, as opposed to one that is null."""

_POSITION: Final = re.compile(r"[0-9]{1,9}")
_STEP: Final = re.compile(r'\.([^."\[]+)|\.("(?:[^"\\]|\\.)*")|\[([0-9]{1,9})\]')


def below(path: str, name: Any) -> str:
    """Append a name to a path."""
    text = str(name)
    if not text or "." in text or '"' in text or "[" in text:
        text = json.dumps(text, ensure_ascii=False)
    return f"{path}.{text}" if path else text


def path_text(steps: Iterable[str | int]) -> str:
    """Return the path with these names and list positions."""
    path = ""
    for step in steps:
        path = f"{path}[{step}]" if isinstance(step, int) else below(path, step)
    return path


def parse_path(path: str) -> Steps:
    """Split a path into its steps. The empty path has none. Raises InvalidArgument."""
    steps: list[str | int] = []
    text, position = f".{path}" if path else "", 0
    while found := _STEP.match(text, position):
        name, quoted, index = found.groups()
        try:
            steps.append(name or json.loads(quoted) if index is None else int(index))
        except ValueError:
            break
        position = found.end()
    if position < len(text):
        raise InvalidArgument(
            f"{path!r:.200} is not a path; write it as a diff does, "
            'such as db.hosts[0] or logging.level."com.example"'
        )
    return tuple(steps)


def value_at(settings: Any, steps: Steps) -> Any:
    """Return the value at a path in mappings, lists and model instances, or ``ABSENT``."""
    for step in steps:
        if (settings := _child(settings, step)) is ABSENT:
            break
    return settings


def check_spelling(settings: Any, steps: Steps) -> None:
    """Raise InvalidArgument if a path is missing only because of its quotes or brackets."""
    for at, step in enumerate(steps):
        if (inner := _child(settings, step)) is not ABSENT:
            settings = inner
            continue
        for first, *rest in _other_readings(steps[at:]):
            if _child(settings, first) is not ABSENT:
                meant = path_text((*steps[:at], first, *rest))
                raise InvalidArgument(
                    f"the settings have no {path_text(steps)}; write it as {meant}"
                )
        return


def _other_readings(steps: Steps) -> Iterator[Steps]:
    """Yield what the steps would be if the first were a position, or the first few one name."""
    if isinstance(first := steps[0], int):
        yield str(first), *steps[1:]
    elif _POSITION.fullmatch(first):
        yield int(first), *steps[1:]
    for count in range(1, len(steps) + 1):
        name = path_text(steps[:count])
        yield name, *steps[count:]
        yield name.replace('"', ""), *steps[count:]


def _child(value: Any, step: str | int) -> Any:
    if isinstance(step, int):
        is_list = isinstance(value, Sequence) and not isinstance(value, str | bytes)
        return value[step] if is_list and step < len(value) else ABSENT
    if not isinstance(value, Mapping):
        return ABSENT if value is None else _attribute(value, step)
    if step in value:
        return value[step]
    # A model may have converted the names, as dict[int, str] does.
    return next((value[name] for name in value if _stored_name(name) == step), ABSENT)


def _attribute(value: Any, name: str) -> Any:
    extras = getattr(value, "__pydantic_extra__", None) or {}
    found = extras[name] if name in extras else getattr(value, name, ABSENT)
    is_method = isinstance(found, MethodType | BuiltinMethodType) and found.__name__ == name
    return ABSENT if is_method else found


def _stored_name(name: Any) -> str:
    name = name.value if isinstance(name, Enum) else name
    return json.dumps(name) if isinstance(name, bool) else str(as_text(name))
