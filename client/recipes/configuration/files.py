"""Loading and saving of settings as TOML, YAML, JSON and ``.env`` files."""

from __future__ import annotations

import codecs
import json
import re
import tomllib
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final, TypeAlias

from ....extras import install
from ...endpoints import PathLike
from ...errors import InvalidArgument
from ...runtime import events
from .release import to_json
from .values import same_names

MAX_FILE_BYTES: Final = 4_000_000
"""Larger than any release, even in UTF-16."""

MAX_WARNINGS: Final = 5
"""The maximum number of warnings reported per file."""

_Read: TypeAlias = tuple[Any, Sequence[str]]
_BYTE_ORDER_MARKS: Final = (
    (codecs.BOM_UTF8, "utf-8"),
    (codecs.BOM_UTF32_LE, "utf-32-le"),  # Starts with the UTF-16 LE mark, so it must come first.
    (codecs.BOM_UTF32_BE, "utf-32-be"),
    (codecs.BOM_UTF16_LE, "utf-16-le"),
    (codecs.BOM_UTF16_BE, "utf-16-be"),
)


def load_settings(path: PathLike, *, encoding: str | None = None) -> dict[str, Any]:
    """Load settings from a TOML, YAML, JSON or ``.env`` file.

    YAML is parsed as YAML 1.2. A warning is logged for values that YAML 1.1 parsers read
    differently, such as ``off`` or ``0644``. In a ``.env`` file, all values are strings, names are
    lowercased, and ``__`` separates nested names.

    Args:
        path: The file. Its suffix selects the format: ``.toml``, ``.yaml``, ``.yml``, ``.json`` or
            ``.env``.
        encoding: The text encoding. By default it is detected from the byte-order mark, and is
            otherwise UTF-8.

    Returns:
        The settings as nested dicts. An empty file gives an empty dict.

    Raises:
        OSError: The file cannot be read.
        InvalidArgument: The file is malformed or larger than 4 MB, the suffix or encoding is
            unknown, or the format requires the ``settings`` extra and it is not installed.
    """
    values, warnings = read_settings(path, encoding)
    if warnings:
        events.settings_doubtful(str(path), "; ".join(warnings))
    return values


def read_settings(
    path: PathLike, encoding: str | None = None
) -> tuple[dict[str, Any], tuple[str, ...]]:
    """Like :func:`load_settings`, but return the warnings instead of logging them."""
    file = Path(path)
    read = _by_suffix(file, _READERS)
    with file.open("rb") as opened:
        data = opened.read(MAX_FILE_BYTES + 1)
    if len(data) > MAX_FILE_BYTES:
        raise InvalidArgument(f"{file}: the file must be at most {MAX_FILE_BYTES:,} bytes")
    text = _decode(data, encoding, file)
    try:
        values, warnings = read(text)
    except ImportError as error:
        raise _missing_dependency(file, error) from None
    except Exception as error:
        raise InvalidArgument(f"{file}: {_with_hint(str(error), text)}") from None
    if values is None:  # an empty YAML file
        return {}, ()
    if not isinstance(values, dict):
        kind = type(values).__name__
        raise InvalidArgument(f"{file}: the top level must be a mapping; got {kind}")
    if problem := same_names(values):
        raise InvalidArgument(f"{file}: {problem}")
    return values, _truncated(warnings)


def read_defaults(defaults: Mapping[str, Any] | PathLike | None) -> Mapping[str, Any]:
    """Return an application's default settings, given as a mapping or a file path."""
    if defaults is None or isinstance(defaults, Mapping):
        return defaults or {}
    return load_settings(defaults)


def save_settings(values: Mapping[str, Any], path: PathLike) -> None:
    """Save settings to a UTF-8 file, replacing its contents.

    Args:
        values: The settings. They must be JSON-serializable, except that dates and times are
            written as ISO 8601 strings.
        path: The file. Its suffix selects the format, as for :func:`load_settings`.

    Raises:
        OSError: The file cannot be written.
        InvalidArgument: The format cannot represent the values, the suffix is unknown, or the
            format requires the ``settings`` extra and it is not installed.
    """
    file = Path(path)
    write = _by_suffix(file, _WRITERS)
    plain = json.loads(to_json(values))
    try:
        text = write(plain)
    except ImportError as error:
        raise _missing_dependency(file, error) from None
    except (TypeError, ValueError) as error:
        raise InvalidArgument(f"{file}: {error}") from None
    file.write_text(text, encoding="utf-8")


def _by_suffix(file: Path, choices: Mapping[str, Any]) -> Any:
    """Look up a file's suffix, or its whole name for a file named just ``.env``."""
    suffix = (file.suffix or file.name).lower()
    if suffix not in choices:
        raise InvalidArgument(f"{file}: the file name must end in one of {', '.join(choices)}")
    return choices[suffix]


def _decode(data: bytes, encoding: str | None, file: Path) -> str:
    for mark, name in _BYTE_ORDER_MARKS:
        if data.startswith(mark):
            data, encoding = data.removeprefix(mark), encoding or name
            break
    else:
        if encoding is None and b"\0" in data[:4]:  # UTF-16 without a byte-order mark
            encoding = "utf-16-be" if data.startswith(b"\0") else "utf-16-le"
    try:
        text = data.decode(encoding or "utf-8")
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        problem = f"line {line} is not {encoding or 'UTF-8'}"
        advice = "save the file as UTF-8, or pass an encoding such as encoding='cp1252'"
        raise InvalidArgument(f"{file}: {problem}: {advice}") from None
    except LookupError:
        raise InvalidArgument(f"unknown encoding {encoding!r}") from None
    return text.replace("\r\n", "\n").replace("\r", "\n")


def _missing_dependency(file: Path, error: ImportError) -> InvalidArgument:
    return InvalidArgument(f"{file}: this format requires {error.name}: {install('settings')}")


def _with_hint(problem: str, text: str) -> str:
    """Add a hint to a parse error if the file has template syntax or copy-and-paste artifacts."""
    if found := re.search(r"line (\d+)", problem):
        line = text.split("\n")[int(found[1]) - 1 : int(found[1])]
        if template := re.search(r"{{.*?}}|{%.*?%}", "".join(line)):
            return f"{found[0]} has {template[0]}: fill in the template first"
    if "```" in text:
        return f"{problem} (remove the lines with ```)"
    if "\N{NO-BREAK SPACE}" in text:
        return f"{problem} (it has non-breaking spaces)"
    return f"{problem} (it has typographic quotes)" if set(text) & set("“”„‘’") else problem


def _truncated(warnings: Sequence[str]) -> tuple[str, ...]:
    if len(warnings) <= MAX_WARNINGS:
        return tuple(warnings)
    return *warnings[:MAX_WARNINGS], f"and {len(warnings) - MAX_WARNINGS} more"


# Readers, which return the values and any warnings about ambiguous values


def _read_json(text: str) -> _Read:
    if not text.strip():
        return {}, ()
    try:
        return json.loads(text, object_pairs_hook=_without_duplicates), ()
    except json.JSONDecodeError as error:
        raise ValueError(json_problem(error) or str(error)) from None


def json_problem(error: json.JSONDecodeError) -> str:
    """Explain an error caused by a comment or a trailing comma. Return "" for other errors."""
    before, after = error.doc[: error.pos].rstrip(), error.doc[error.pos :].lstrip()
    if after.startswith(("//", "/*", "#")):
        return f"line {error.lineno} has a comment, which JSON forbids; remove it or use .yaml"
    if re.match(r",\s*[}\]]", after if after.startswith(",") else before[-1:] + after):
        line = before.count("\n") + 1
        return f"line {line} has a trailing comma; remove it"
    return ""


def _without_duplicates(pairs: Iterable[tuple[str, Any]]) -> dict[str, Any]:
    found: dict[str, Any] = {}
    for name, value in pairs:
        if name in found:
            raise ValueError(f"duplicate key {name!r}")
        found[name] = value
    return found


def _read_yaml(text: str) -> _Read:
    from .yaml_file import read_yaml

    return read_yaml(text)


def _read_env(text: str) -> _Read:
    from .env_file import read_env

    return read_env(text), ()


# Writers


def _write_yaml(values: Mapping[str, Any]) -> str:
    from .yaml_file import write_yaml

    return write_yaml(values)


def _write_toml(values: Mapping[str, Any]) -> str:
    from tomli_w import dumps

    return dumps(values)


def _write_env(values: Mapping[str, Any]) -> str:
    from .env_file import write_env

    return write_env(values)


_READERS: Final[dict[str, Callable[[str], _Read]]] = {
    ".toml": lambda text: (tomllib.loads(text), ()),
    ".yaml": _read_yaml,
    ".yml": _read_yaml,
    ".json": _read_json,
    ".env": _read_env,
}
_WRITERS: Final[dict[str, Callable[[Mapping[str, Any]], str]]] = {
    ".toml": _write_toml,
    ".yaml": _write_yaml,
    ".yml": _write_yaml,
    ".json": lambda values: json.dumps(values, ensure_ascii=False, indent=2) + "\n",
    ".env": _write_env,
}
