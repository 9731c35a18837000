"""Reads ``--config-file``: the flags in YAML, in the form of etcd's own files.

As in etcd, nothing else counts then: neither the command line nor the environment.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Final

from .flag import Flag, FlagError
from .flags import BY_ANY_NAME

_SECURITY: Final = {"client-transport-security": "", "peer-transport-security": "peer-"}
"""The sections with TLS settings, and how their flags begin."""
_OTHER_NAMES: Final = {
    "peer-allowed-cn": "peer-cert-allowed-cn",
    "peer-allowed-hostname": "peer-cert-allowed-hostname",
    "allowed-hostname": "client-cert-allowed-hostname",
    "crl-file": "client-crl-file",
}
"""Settings in these sections whose flag has another name."""
_NO_FLAG: Final = "allowed-cn"
"""A rule for clients that has no flag, and that must not be dropped with a mere notice."""
_SWITCHES: Final = {
    **dict.fromkeys(("y", "yes", "on"), "true"),
    **dict.fromkeys(("n", "no", "off"), "false"),
}
"""Further words for a boolean in the version of YAML that etcd reads."""


def read_file(path: Path, notices: list[str]) -> dict[str, tuple[str, str]]:
    """Return the settings in a file, as (name as written, text) by the name of their flag.

    Empty ones, as templates write them, are not set. Settings that no release of etcd has are
    noted. Raises ``FlagError``.
    """
    found: dict[str, tuple[str, str]] = {}
    for name, spelled, value in _settings_in(_loaded(path), path):
        flag = BY_ANY_NAME.get(name)
        where = f"{spelled} in {path}"
        if value in (None, "", []):
            continue
        if name == _NO_FLAG:
            raise FlagError(f"{where} is not supported: use allowed-hostname")
        if flag is None:
            notices.append(f"{where} is unknown and ignored")
        else:
            found[flag.name] = (where, _text(value, flag, where))
    return found


def _loaded(path: Path) -> Mapping[str, Any]:
    """Load a file whose numbers, dates and booleans stay as they are written: "007", "1.10"."""
    from ruamel.yaml import YAML
    from ruamel.yaml.constructor import SafeConstructor
    from ruamel.yaml.error import YAMLError

    from ...yaml_tabs import TabScanner

    class AsWritten(SafeConstructor):
        pass

    for kind in ("bool", "int", "float", "timestamp"):
        AsWritten.add_constructor(f"tag:yaml.org,2002:{kind}", SafeConstructor.construct_yaml_str)
    yaml = YAML(typ="safe", pure=True)
    yaml.Constructor = AsWritten
    yaml.Scanner = TabScanner
    try:
        loaded = yaml.load(path.read_bytes())
    except OSError as error:
        raise FlagError(f"cannot read --config-file {path}: {error.strerror}") from None
    except (YAMLError, UnicodeError) as error:
        raise FlagError(f"cannot use --config-file {path}: {_problem(error)}") from None
    if not isinstance(loaded, Mapping | None):
        raise FlagError(f"--config-file {path} must have lines like 'name: value'")
    return loaded or {}


def _problem(error: Exception) -> str:
    """Return what is wrong in a file, and where, in one line."""
    mark = getattr(error, "problem_mark", None)
    if mark is None:
        return " ".join(str(error).split())
    said = filter(None, (getattr(error, "context", ""), getattr(error, "problem", "")))
    return f"line {mark.line + 1}, column {mark.column + 1}: {', '.join(said)}"


def _settings_in(content: Mapping[str, Any], path: Path) -> Iterator[tuple[str, str, Any]]:
    """Yield each setting as (name of its flag, name as written, value). Raises ``FlagError``.

    As in etcd, names may have capital letters.
    """
    for key, value in content.items():
        name = str(key).lower()
        if name not in _SECURITY:
            yield name, str(key), value
            continue
        if not isinstance(value, Mapping | None):
            raise FlagError(f"{name} in {path} must have settings of its own")
        for inner, setting in (value or {}).items():
            flag = f"{_SECURITY[name]}{str(inner).lower()}"
            yield _OTHER_NAMES.get(flag, flag), f"{name}.{inner}", setting


def _text(value: Any, flag: Flag[Any], where: str) -> str:
    """Return a value as the command line has it. A bare number for a duration is nanoseconds."""
    if isinstance(value, list):
        return ",".join(_text(each, flag, where) for each in value)
    if not isinstance(value, str):
        raise FlagError(f"{where} must be a value or a list of values")
    if flag.is_switch:
        return _SWITCHES.get(value.lower(), value)
    return f"{value}ns" if flag.is_duration and value.isdecimal() else value
