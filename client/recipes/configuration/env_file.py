"""Reading and writing of settings as ``.env`` files, compatible with python-dotenv."""

from __future__ import annotations

import io
import json
import os
import re
from collections import ChainMap
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

from dotenv.parser import parse_stream
from dotenv.variables import Variable, parse_variables

NESTED: Final = "__"
"""The separator for nested names: ``DB__POOL_SIZE`` is ``db.pool_size``."""
_NAME: Final = re.compile(r"[^\s=#'\"]+")


def read_env(text: str) -> dict[str, Any]:
    """Parse a ``.env`` file. All values are strings. Raises ValueError."""
    found: dict[str, str] = {}
    known = ChainMap(found, os.environ)
    for name, value in _lines(text):
        found[name] = _expand_variables(name, value, known)
    return _nested(found.items())


def write_env(values: Mapping[str, Any]) -> str:
    """Serialize settings as a ``.env`` file. Raises ValueError if the format cannot hold them."""
    named = dict[str, str]()
    for path, value in _leaves(values):
        name = NESTED.join(path).upper()
        if not _NAME.fullmatch(name):
            raise ValueError(f"{name!r} is not a valid name in a .env file; save as .yaml instead")
        if name in named:
            raise ValueError(f"two settings would be named {name}; save as .yaml instead")
        shown = value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
        if any(isinstance(part, Variable) for part in parse_variables(shown)):
            raise ValueError(
                f"{name} contains ${{...}}, which .env readers expand; save as .yaml instead"
            )
        named[name] = shown.replace("\\", "\\\\").replace("'", "\\'")
    _nested(named.items())
    return "".join(f"{name}='{value}'\n" for name, value in named.items())


def _lines(text: str) -> Iterator[tuple[str, str]]:
    for each in parse_stream(io.StringIO(text)):
        if each.error:  # python-dotenv would skip the line.
            blank = len(each.original.string) - len(each.original.string.lstrip("\n"))
            raise ValueError(f"line {each.original.line + blank} must have the form NAME='value'")
        if each.key is not None:
            if each.value is None:
                raise ValueError(f"{each.key!r} has no '='")
            yield each.key, each.value


def _expand_variables(name: str, value: str, known: Mapping[str, str]) -> str:
    """Expand ``${VARIABLE}``. Unlike python-dotenv, reject undefined variables."""
    parts = list(parse_variables(value))
    for part in parts:
        if isinstance(part, Variable) and part.default is None and part.name not in known:
            raise ValueError(
                f"{name} refers to ${{{part.name}}}, which is not set earlier in the file or in "
                "the environment; use a .yaml file for literal values"
            )
    return "".join(part.resolve(known) for part in parts)


def _nested(found: Iterable[tuple[str, str]]) -> dict[str, Any]:
    """Nest settings by their lowercased names. Raises ValueError if two names conflict."""
    result: dict[str, Any] = {}
    by_path: dict[tuple[str, ...], str] = {}
    for name, value in found:
        path = tuple(name.lower().split(NESTED))
        for end in range(1, len(path)):
            if above := by_path.get(path[:end]):
                raise ValueError(f"{name!r} is nested under {above!r}, which already has a value")
        section = result
        for group in path[:-1]:
            section = section.setdefault(group, {})
        if path in by_path:
            raise ValueError(f"{name!r} and {by_path[path]!r} are the same setting")
        if path[-1] in section:
            within = next(each for known, each in by_path.items() if known[: len(path)] == path)
            raise ValueError(f"{within!r} is nested under {name!r}, which already has a value")
        by_path[path], section[path[-1]] = name, value
    return result


def _leaves(
    values: Mapping[str, Any], groups: tuple[str, ...] = ()
) -> Iterator[tuple[tuple[str, ...], Any]]:
    for name, value in values.items():
        if isinstance(value, Mapping):
            yield from _leaves(value, (*groups, name))
        else:
            yield (*groups, name), value
