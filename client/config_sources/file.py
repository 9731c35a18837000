"""Read settings from a TOML file, which may be shared with the application."""

from __future__ import annotations

import codecs
import os
import tomllib
from collections.abc import Mapping
from io import StringIO
from pathlib import Path
from typing import Any, Final

from ..balancing import BUILT_IN
from ..endpoints import PathLike
from ..errors import ConfigError
from .schema import NAMES, OPTIONAL_DURATIONS, POLICY_TABLES, check_names, check_table, is_off
from .source import Source

_TABLE: Final = "etcd_pinwheel"
_TOOL_TABLES: Final = (_TABLE, "etcd-pinwheel")
_KEYS: Final = (*NAMES, POLICY_TABLES)
_ADDRESSES: Final = ("endpoints", "discovery_srv")


def read_file(path: PathLike) -> Source:
    """Read ``[etcd_pinwheel]``, ``[tool.etcd_pinwheel]``, or else the whole file.

    Raises:
        ConfigError: The file cannot be read, is not TOML, or has an unknown setting.
    """
    name = os.fspath(path)
    if "://" in name:  # not echoed: it may have a password
        raise ConfigError("config", "must be the path of a TOML file; pass a URL as endpoints")
    document = _load(name)
    table = _client_table(name, document)
    settings = document if table is None else table
    ambiguous = {}
    if table is not None and _TABLE in document:
        top_level = {key: value for key, value in document.items() if key != _TABLE}
        misplaced = _misplaced(top_level, table)
        has_only_subtables = bool(table) and all(isinstance(each, dict) for each in table.values())
        if top_level.keys() <= set(_KEYS) and (misplaced or has_only_subtables):
            settings = top_level | table
        else:
            problem = (
                f"is at the top level of {name}, next to the application's keys; move it into "
                f"[{_TABLE}], or set it there too if the top-level one is the application's"
            )
            ambiguous = {key: ConfigError(key, problem) for key in misplaced}
    check_names(name, settings, allowed=_KEYS, hint=_TABLE)
    disabled = {key: None for key in OPTIONAL_DURATIONS if is_off(settings.get(key))}
    return Source({**settings, **disabled}, ambiguous=ambiguous)


def _client_table(name: str, document: Mapping[str, Any]) -> dict[str, Any] | None:
    tool = document.get("tool")
    tables = {_TABLE: document[_TABLE]} if _TABLE in document else {}
    if isinstance(tool, dict):
        tables |= {f"tool.{key}": tool[key] for key in _TOOL_TABLES if key in tool}
    if len(tables) > 1:
        raise ConfigError(name, f"has settings in [{'] and ['.join(tables)}]; keep only one table")
    for title, table in tables.items():
        check_table(title, table)
        return dict(table)
    if Path(name).name == "pyproject.toml" and not document.keys() <= set(_KEYS):
        raise ConfigError(name, f"has no [tool.{_TABLE}] table")
    return None


def _misplaced(top_level: Mapping[str, Any], table: Mapping[str, Any]) -> list[str]:
    """Return the top-level keys that the table lacks and that look like the client's.

    Names such as ``timeout`` and ``password`` prove nothing, because applications use them too.
    """
    misplaced = []
    if table.keys().isdisjoint(_ADDRESSES):
        misplaced += [key for key in _ADDRESSES if key in top_level]
    if "balancer" not in table and str(top_level.get("balancer")) in BUILT_IN:
        misplaced.append("balancer")
    return misplaced


def _load(name: str) -> dict[str, Any]:
    try:
        return tomllib.loads(_decode(Path(os.path.expanduser(name)).read_bytes()))
    except OSError as error:
        raise ConfigError(name, f"cannot be read: {error.strerror}") from error
    except ValueError as error:
        raise ConfigError(name, f"is not TOML: {error}") from error


def _decode(data: bytes) -> str:
    """Decode UTF-8 with or without a byte-order mark, or the UTF-16 that Windows tools write."""
    is_utf_16 = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    if b"\0" in data and not is_utf_16:
        raise ValueError("it has null bytes, as UTF-16 without a byte-order mark; save it in UTF-8")
    try:
        text = data.decode("utf-16" if is_utf_16 else "utf-8-sig")
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        raise ValueError(f"line {line} is not in UTF-8; save the file in that encoding") from error
    return StringIO(text, newline=None).read()  # normalizes line endings
