"""Reading and writing of settings as ``.env`` files.

Lines and quotes are read as python-dotenv reads them, and variables as a POSIX shell does. Written
files have the same meaning in both.
"""

import io
import json
import re
from collections.abc import Iterable, Iterator, Mapping
from functools import reduce
from typing import Any, Final

from dotenv.parser import parse_stream

from ....base.text.limits import Expansion
from ....base.text.nesting import MAX_DEPTH, TooDeep
from .env_variables import Variables, has_variable
from .paths import below

NESTED: Final = "__"
"""The separator for nested names: ``DB__POOL_SIZE`` is ``db.pool_size``."""
_NAME: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
_SHELL_VARIABLE: Final = re.compile(
    r"_|BASH(_\w+|OPTS|PID)|DIRSTACK|EPOCH(REALTIME|SECONDS)|E?UID|FUNCNAME|GROUPS|HISTCMD|IFS"
    r"|LINENO|MAIL(CHECK|PATH)|OPTIND|PIPESTATUS|PPID|PROMPT_COMMAND|PS[0-4]|S?RANDOM|SECONDS"
    r"|SHELLOPTS"
)
"""Variables that dash or bash keeps read-only, overwrites, or evaluates as code."""
_EXPANDS_IN_DOUBLE_QUOTES: Final = re.compile(r"`|\$[^ ]")
"""A shell needs a backslash before these, and python-dotenv would keep that backslash."""


def read_env(text: str, *, use_environment: bool = True) -> dict[str, Any]:
    """Parse a ``.env`` file. All values are strings. Raises ValueError."""
    variables = Variables(use_environment=use_environment)
    for each in parse_stream(io.StringIO(text)):
        if each.key is None and not each.error:  # a comment
            continue
        written = each.original.string.lstrip()
        line = each.original.line + each.original.string.removesuffix(written).count("\n")
        # python-dotenv would skip a malformed line, and read A+=1 as the variable A+
        if each.key is None or each.value is None or each.key.endswith("+"):
            raise ValueError(f"line {line} must have the form NAME='value'")
        try:
            variables.assign(each.key, each.value, written.partition("=")[2].lstrip())
        except ValueError as error:
            raise ValueError(f"line {line}: {error}") from None
    return _nested(variables.assigned.items())


def write_env(values: Mapping[str, Any]) -> str:
    """Serialize settings as a ``.env`` file. Raises ValueError if the format cannot hold them."""
    quoted = dict[str, str]()
    for path, value in _leaves(values):
        try:
            name, text = _variable_name(path), _quote(value)
        except ValueError as error:
            raise ValueError(f"{reduce(below, path, '') or repr('')} {error}") from None
        if name in quoted:
            raise ValueError(f"two settings would be named {name}")
        quoted[name] = text
    _nested(quoted.items())
    return "".join(f"{name}={text}\n" for name, text in quoted.items())


def _variable_name(path: tuple[str, ...]) -> str:
    name = NESTED.join(path)
    if not _NAME.fullmatch(name):
        raise ValueError("is not a valid name in a shell, which allows letters, digits and '_'")
    if tuple(name.split(NESTED)) != path:
        raise ValueError(f"would be read back under another name, because {NESTED} nests names")
    if _SHELL_VARIABLE.fullmatch(name.upper()):
        raise ValueError(f"would set {name.upper()}, which has a special meaning in shells")
    return name.upper()


def _quote(value: Any) -> str:
    """Quote a value so that sh and python-dotenv both read it unchanged. Raises ValueError."""
    if value in (None, {}):
        raise ValueError(f"is {json.dumps(value)}, which a .env file cannot hold")
    text = value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
    if "\r" in text or "\0" in text:
        raise ValueError("contains a carriage return or NUL, which a .env file cannot hold")
    if has_variable(text):
        raise ValueError("contains ${...}, which python-dotenv expands even in single quotes")
    if text.endswith("\\"):
        raise ValueError("ends in a backslash, which some versions of python-dotenv misread")
    if "'" not in text and "\\\\" not in text:  # python-dotenv unescapes these in single quotes.
        return f"'{text}'"
    if _EXPANDS_IN_DOUBLE_QUOTES.search(text):
        raise ValueError(
            "contains $ or ` together with ' or \\\\, which no quoting protects in both sh and "
            "python-dotenv"
        )
    return '"{}"'.format(text.replace("\\", "\\\\").replace('"', '\\"'))


def _nested(found: Iterable[tuple[str, str]]) -> dict[str, Any]:
    """Nest settings by their lowercased names. Raises ValueError if two names conflict."""
    result: dict[str, Any] = {}
    by_path: dict[tuple[str, ...], str] = {}
    expansion = Expansion("nested names")
    for name, value in found:
        path = tuple(name.lower().split(NESTED, MAX_DEPTH))
        if len(path) > MAX_DEPTH:
            raise TooDeep
        section = result
        for end, group in enumerate(path[:-1], 1):
            expansion.add(0 if group in section else len(group) + 8)
            section = section.setdefault(group, {})
            if isinstance(section, str):
                above = by_path[path[:end]]
                raise ValueError(f"{name!r} is nested under {above!r}, which already has a value")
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
        if isinstance(value, Mapping) and value:
            yield from _leaves(value, (*groups, name))
        else:
            yield (*groups, name), value
