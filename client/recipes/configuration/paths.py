"""The syntax of a setting's path, such as ``db.hosts[0]`` or ``logging.level."com.example"``.

Dots separate names, and brackets hold a list position. A name that would be ambiguous is written as
a JSON string. Diffs and error messages print this syntax, and every argument that takes a path
accepts it.
"""

import re
from collections.abc import Iterable, Mapping
from enum import Enum
from typing import Any, Final
lazy import json

from ...errors import InvalidArgument
from ...timestamps import as_text

type Steps = tuple[str | int, ...]
"""The names and list positions of a path."""

ABSENT: Final = object()
"""A missing setting, as opposed to one that is null."""

_PLAIN_NAME: Final = re.compile(r'[^."\[]+')
_STEP: Final = re.compile(r'\.([^."\[]+)|\.("(?:[^"\\]|\\.)*")|\[([0-9]{1,9})\]')


def below(path: str, name: Any) -> str:
    """Append a name to a path."""
    text = str(name)
    if not _PLAIN_NAME.fullmatch(text):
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
    """Return the value at a path in mappings, lists and model instances, or ``ABSENT``.

    Raises:
        InvalidArgument: The path is missing only because it lacks the quotes of a name.
    """
    for at, step in enumerate(steps):
        inner = _child(settings, step)
        if inner is ABSENT:
            if isinstance(settings, Mapping):
                _check_quoting(settings, steps[:at], steps[at:])
            return ABSENT
        settings = inner
    return settings


def _child(value: Any, step: str | int) -> Any:
    if isinstance(step, int):
        is_present = isinstance(value, list | tuple) and step < len(value)
        return value[step] if is_present else ABSENT
    if not isinstance(value, Mapping):
        return ABSENT if value is None else _attribute(value, step)
    if step in value:
        return value[step]
    # A model may have converted the names, as dict[int, str] does.
    return next((value[name] for name in value if _stored_name(name) == step), ABSENT)


def _attribute(value: Any, name: str) -> Any:
    # A method, such as str.title, is not a setting.
    return ABSENT if callable(getattr(type(value), name, None)) else getattr(value, name, ABSENT)


def _stored_name(name: Any) -> str:
    return str(as_text(name.value if isinstance(name, Enum) else name))


def _check_quoting(section: Mapping[Any, Any], parents: Steps, missing: Steps) -> None:
    """Raise InvalidArgument if the first of the missing steps are one name in the section."""
    for count in range(1, len(missing) + 1):
        spelled = path_text(missing[:count])
        for name in (spelled, spelled.replace('"', "")):
            if name in section:
                meant = path_text((*parents, name, *missing[count:]))
                given = path_text((*parents, *missing))
                raise InvalidArgument(f"the settings have no {given}; write it as {meant}")
