"""Reader for ``--config-file``, which holds the flags in etcd's YAML format.

It reads YAML the way etcd does: only the first document counts, the last of several equal keys
wins, and a whole number may be written as a float. It also accepts some forms that etcd rejects,
such as ``10m`` for a duration or a quoted number.
"""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

lazy from ruamel.yaml.error import MarkedYAMLError, YAMLError
lazy from ruamel.yaml.nodes import Node, ScalarNode, SequenceNode

from ...base.text.limits import MAX_FILE_BYTES
from ...base.text.nesting import TooDeep, check_depth
from ...base.text.text_files import UndecodableText, decode_text, paste_hint, read_limited
from .flag import Flag, FlagError, Support
from .flags import BY_ANY_NAME, NO_DISCOVERY
lazy from ...base.text.yaml_limits import bounded_yaml
lazy from ...base.text.yaml_problems import describe_error

_SECTIONS: Final = {
    "client-transport-security": "",
    "peer-transport-security": "peer-",
    "socket-options": "socket-",
}
"""The sections that group settings, and the prefix of the corresponding flags."""
_FLAG_NAMES: Final = {
    "peer-allowed-cn": "peer-cert-allowed-cn",
    "peer-allowed-hostname": "peer-cert-allowed-hostname",
    "allowed-hostname": "client-cert-allowed-hostname",
    "crl-file": "client-crl-file",
}
"""Settings in those sections whose flags have different names."""
_CLIENT_ALLOWED_CN: Final = "allowed-cn"
"""An access rule that has no flag. Ignoring it would admit clients that etcd rejects."""
_DISCOVERY_TUNING: Final = re.compile(r".*-timeout|keepalive-time|insecure-.*|max-call-.*")
"""The keys under ``discovery-config`` that do not ask for discovery on their own."""
_DEFAULT_IF_INVALID: Final = frozenset({"bcrypt-cost", "metrics"})
"""Settings for which etcd replaces an invalid value with the default."""
_MAY_BE_EMPTY: Final = "initial-cluster-token"
"""The cluster ID is derived from it, so an empty string must not turn into the default."""
_BOOLEANS: Final = {
    **dict.fromkeys(("y", "yes", "on"), "true"),
    **dict.fromkeys(("n", "no", "off"), "false"),
}
"""The additional booleans of YAML 1.1, which is the version that etcd reads."""
_FLOAT: Final = re.compile(r"[+-]?(?:(?:\d+\.\d*|\.\d+)(?:e[+-]?\d+)?|\d+e[+-]?\d+|0\d*[89]\d*)")
"""A number that YAML 1.1 reads as a float. That includes ``09``, which is not valid octal."""
_NOT_IN_ARGUMENTS: Final = re.compile(r"[\0\ud800-\udfff]")
"""The characters that a YAML escape can produce, but that no path or name can contain."""
_YAML_TAG: Final = "tag:yaml.org,2002:"


def read_file(path: Path, notices: list[str]) -> dict[str, tuple[str, str]]:
    """Read a configuration file.

    Empty values, which templates often produce, count as unset.

    Args:
        path: The file.
        notices: Receives a warning for each part of the file that is ignored.

    Returns:
        For each flag name, the setting's location and its value in command-line syntax.

    Raises:
        FlagError: The file is unreadable or malformed, or it needs an unsupported feature.
    """
    found: dict[str, tuple[str, str]] = {}
    for name, spelled, value in _settings_in(_load(path, notices), path):
        flag = BY_ANY_NAME.get(name)
        where = f"{spelled} in {path}"
        if value in (None, []) or (value == "" and name != _MAY_BE_EMPTY):
            continue
        if name == _CLIENT_ALLOWED_CN:
            raise FlagError(f"{where} is not supported: use allowed-hostname")
        if name == "discovery-config":
            if _asks_for_discovery(value):
                raise FlagError(f"{where} is not supported: {NO_DISCOVERY}")
        elif flag is None:
            notices.append(f"{where} is unknown and ignored")
        else:
            try:
                text = _text(value, flag, where)
                flag.value(text, where)
            except FlagError as error:
                if flag.support is not Support.IGNORED and name not in _DEFAULT_IF_INVALID:
                    raise
                notices.append(f"{error}; using the default")
            else:
                found[flag.name] = (where, text)
    return found


def _load(path: Path, notices: list[str]) -> dict[str, Any]:
    """Load the first YAML document of a file."""
    # ruamel.yaml raises the last three for an invalid escape and an unknown %YAML version
    malformed = (YAMLError, ValueError, OverflowError, AssertionError)
    text = ""
    try:
        text = decode_text(read_limited(path, MAX_FILE_BYTES))
        documents = bounded_yaml().compose_all(text)
        first = next(documents, None)
        loaded = None if first is None else _plain(first, path, notices, {})
        check_depth(loaded)
    except OSError as error:
        raise FlagError(f"cannot read --config-file {path}: {error.strerror}") from None
    except UndecodableText as error:
        raise FlagError(f"cannot use --config-file {path}: {error}; save it as UTF-8") from None
    except RecursionError:  # a long chain of aliases
        raise FlagError(f"cannot use --config-file {path}: {TooDeep()}") from None
    except malformed as error:
        problem = f"{_describe(error)}{paste_hint(text)}"
        raise FlagError(f"cannot use --config-file {path}: {problem}") from None
    try:
        has_more = any(document.value for document in documents)
    except malformed:
        has_more = True
    if has_more:
        notices.append(f"everything after the first YAML document in {path} is ignored")
    if not isinstance(loaded, dict | None):
        raise FlagError(f"--config-file {path} must have lines like 'name: value'")
    return loaded or {}


def _plain(node: Node, path: Path, notices: list[str], converted: dict[Node, Any]) -> Any:
    """Convert a node to dicts, lists, strings and None. Scalars such as 007 stay as written."""
    if isinstance(node, ScalarNode):
        return None if node.tag == f"{_YAML_TAG}null" else node.value
    if node in converted:  # an alias
        return converted[node]
    if isinstance(node, SequenceNode):
        converted[node] = [_plain(item, path, notices, converted) for item in node.value]
        return converted[node]
    merged: dict[str, Any] = {}
    own: dict[str, Any] = {}
    for key, value_node in node.value:
        name = str(_plain(key, path, notices, converted))
        value = _plain(value_node, path, notices, converted)
        if key.tag == f"{_YAML_TAG}merge":
            for source in value if isinstance(value, list) else [value]:
                if not isinstance(source, dict):
                    raise FlagError(f"<< in {path} must refer to a mapping; got {source!r}")
                merged = {**source, **merged}
            continue
        if name in own:
            notices.append(f"{name} in {path} is set more than once; the last value is used")
        own[name] = value
    converted[node] = {**merged, **own}
    return converted[node]


def _describe(error: Exception) -> str:
    """Describe a syntax error and its position on one line."""
    if isinstance(error, MarkedYAMLError):
        return describe_error(error)
    return " ".join(str(error).split())


def _settings_in(content: dict[str, Any], path: Path) -> Iterator[tuple[str, str, Any]]:
    """Yield each setting's flag name, name as written and value. Names are case-insensitive."""
    for key, value in content.items():
        name = key.lower()
        if name not in _SECTIONS:
            yield name, key, value
            continue
        if not isinstance(value, dict | None):
            raise FlagError(f"{name} in {path} must be a mapping of settings; got {value!r}")
        for inner, setting in (value or {}).items():
            flag = f"{_SECTIONS[name]}{inner.lower()}"
            yield _FLAG_NAMES.get(flag, flag), f"{name}.{inner}", setting


def _asks_for_discovery(value: Any) -> bool:
    """Return whether ``discovery-config`` sets anything but tuning. A misspelled key counts."""
    if not isinstance(value, dict):
        return bool(value)
    return any(
        _asks_for_discovery(inner)
        for key, inner in value.items()
        if not _DISCOVERY_TUNING.fullmatch(key.lower())
    )


def _text(value: Any, flag: Flag[Any], where: str) -> str:
    """Convert a value to command-line syntax. A duration without a unit is in nanoseconds."""
    if isinstance(value, list):
        return ",".join(_text(each, flag, where) for each in value)
    if not isinstance(value, str):
        raise FlagError(f"{where} must be a value or a list of values")
    if found := _NOT_IN_ARGUMENTS.search(value):
        raise FlagError(f"{where} must not contain the character {found[0]!r}")
    if flag.is_switch:
        return _BOOLEANS.get(value.lower(), value)
    if not (flag.is_integer or flag.is_duration):
        return value
    number = value.replace("_", "").lower()
    if _FLOAT.fullmatch(number) and float(number).is_integer():
        value = number = str(int(float(number)))
    return f"{number}ns" if flag.is_duration and number.lstrip("+-").isdecimal() else value
