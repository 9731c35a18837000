"""Read settings from a TOML, YAML or JSON file, which may be shared with the application."""

import os
import re
from collections.abc import Mapping
from contextlib import suppress
from difflib import get_close_matches
from pathlib import Path
from typing import Any, Final

from ..balancing import BUILT_IN
from ..endpoints import PathLike, parse_endpoints
from ..errors import ConfigError
from .documents import load_document
from .schema import NAMES, POLICY_TABLES, TLS_SETTINGS, check_table
from .source import Source
lazy from .suggestions import unknown_setting

_TABLE: Final = "etcd_pinwheel"
_TOOL_TABLES: Final = (_TABLE, "etcd-pinwheel")
_KEYS: Final = (*NAMES, POLICY_TABLES)
_TABLE_SETTINGS: Final = ("balancer_options", "grpc_options", POLICY_TABLES)
_NEVER_EMPTY: Final = ("namespace", "cluster_id")
_UNSET_IF_EMPTY: Final = ("discovery_srv", "discovery_srv_name", *TLS_SETTINGS)
_URL: Final = re.compile(r"\w\w:/")  # Path turns "://" into ":/", and "C:/" is a drive
_CREDENTIALS: Final = re.compile(r"[^/\\@:]{2,}:.*@")
_IMPORT_PATH: Final = re.compile(r"[\w.]+:[^\W\d][\w.]*")


def read_file(path: PathLike) -> Source:
    """Read ``[etcd_pinwheel]``, ``[tool.etcd_pinwheel]``, or else the whole file.

    Raises:
        ConfigError: The file cannot be read, is empty or malformed, or has an unknown setting.
    """
    name = os.fspath(path)
    if not name:
        raise ConfigError("config", "is empty; set it to the path of a file, or omit it")
    is_url = _URL.search(name) or (_CREDENTIALS.match(name) and not os.path.exists(name))
    if is_url:  # not echoed: it may have a password
        raise ConfigError("config", "must be the path of a file; pass a URL as endpoints")
    parsed = load_document(name)
    document = parsed.values
    title, settings = _client_table(name, document)
    is_empty = not settings and _has_no_values(document)  # as a failed template or mount leaves it
    if is_empty and name != os.devnull:
        state = f"has only an empty [{title}] table" if title else "is empty"
        fix = "write the client's settings into it, or do not name a file"
        raise ConfigError(name, f"{state}, which may select another cluster or namespace; {fix}")

    def line_of(key: str) -> str:
        line = parsed.line_of(*filter(None, title.split(".")), str(key))
        return f"line {line}" if line else f"entry {list(settings).index(key) + 1}"

    for key in settings:
        if key not in _KEYS:
            raise unknown_setting(key, settings, (*_KEYS, _TABLE), name, line_of(key))
    problem = (
        f"is at the top level of {name}, but the client's settings are in [{title}]; move it "
        "there, or set it there too if the top-level one is your application's"
    )
    misplaced = _misplaced(document, settings) if title else []
    ambiguous = {key: ConfigError(key, problem) for key in misplaced}
    # In YAML, a template's missing value is null. It counts like an empty variable.
    empty = [key for key, value in settings.items() if value is None or value == ""]
    blank = {key: key for key in empty if key in _UNSET_IF_EMPTY}
    values = {key: value for key, value in settings.items() if key not in blank}
    values |= {key: "" for key in empty if key in _NEVER_EMPTY}
    return Source(
        _with_empty_tables(values),
        blank=blank,
        ambiguous=ambiguous,
        origin=lambda key: f"{name}, {line_of(key)}" if key in settings else "",
    )


def _client_table(name: str, document: Mapping[str, Any]) -> tuple[str, Mapping[str, Any]]:
    """Return the title and contents of the client's table, or no title and the whole file."""
    tool = document.get("tool")
    tables = {_TABLE: document[_TABLE]} if _TABLE in document else {}
    if isinstance(tool, dict):
        tables |= {f"tool.{key}": tool[key] for key in _TOOL_TABLES if key in tool}
    if len(tables) > 1:
        raise ConfigError(name, f"has settings in [{'] and ['.join(tables)}]; keep only one table")
    for title, table in tables.items():
        check_table(title, {} if table is None else table)
        return title, table or {}
    if Path(name).name == "pyproject.toml" and not document.keys() <= set(_KEYS):
        raise ConfigError(name, f"has no [tool.{_TABLE}] table")
    return "", document


def _has_no_values(node: Any) -> bool:
    """Return whether a document consists only of empty tables."""
    if isinstance(node, Mapping):
        return all(map(_has_no_values, node.values()))
    return node is None


def _with_empty_tables(settings: Mapping[str, Any]) -> dict[str, Any]:
    """Replace null with an empty table, which is what YAML has if all entries are commented out."""
    filled = dict(settings)
    filled |= {key: {} for key in _TABLE_SETTINGS if filled.get(key, ...) is None}
    if isinstance(policies := filled.get(POLICY_TABLES), dict):
        filled[POLICY_TABLES] = {key: each for key, each in policies.items() if each is not None}
    return filled


def _misplaced(document: Mapping[str, Any], table: Mapping[str, Any]) -> list[str]:
    """Return the top-level keys that were probably meant for the client's table.

    They are never used, because a wrong guess would send the application's password to etcd.
    """
    stray = [key for key in document if key in _KEYS and key not in table]
    scalars = [key for key, value in document.items() if not isinstance(value, dict)]
    has_only_subtables = bool(table) and all(isinstance(each, dict) for each in table.values())
    if has_only_subtables and all(get_close_matches(key, _KEYS, 1, 0.8) for key in scalars):
        return [key for key in stray if key in scalars or _is_distinctive(key, document[key])]
    return [key for key in stray if _is_distinctive(key, document[key])]


def _is_distinctive(key: str, value: Any) -> bool:
    """Return whether only this client would have this setting, unlike ``timeout``, for example."""
    if key == "endpoints":
        with suppress(ConfigError):
            return (
                "etcd://" in str(value) or "etcds://" in str(value) or bool(parse_endpoints(value))
            )
        return False
    if key == "balancer":
        return _is_policy(value)
    if key == POLICY_TABLES:
        return isinstance(value, dict) and any(map(_is_policy, value))
    return key in ("discovery_srv", "balancer_options")


def _is_policy(name: Any) -> bool:
    return isinstance(name, str) and (name in BUILT_IN or _IMPORT_PATH.fullmatch(name) is not None)
