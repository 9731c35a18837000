"""Reads and writes settings as TOML, YAML, JSON and ``.env`` files, as people save them."""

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
"""More than any release has, also in UTF-16."""

MAX_REMARKS: Final = 5
"""Of one file."""

_Read: TypeAlias = tuple[Any, Sequence[str]]
_MARKS: Final = (
    (codecs.BOM_UTF8, "utf-8"),
    (codecs.BOM_UTF32_LE, "utf-32-le"),  # before UTF-16's, which it begins with
    (codecs.BOM_UTF32_BE, "utf-32-be"),
    (codecs.BOM_UTF16_LE, "utf-16-le"),
    (codecs.BOM_UTF16_BE, "utf-16-be"),
)


def load_settings(path: PathLike, *, encoding: str | None = None) -> dict[str, Any]:
    """Read a file of settings: ``.toml``, ``.yaml``, ``.yml``, ``.json`` or ``.env``.

    ``encoding``: None: by the file's byte-order mark, or else UTF-8. Raises OSError, and
    InvalidArgument, which says where the file is wrong. A warning is logged about values in YAML
    that other readers take for something else.
    """
    values, remarks = read_settings(path, encoding)
    if remarks:
        events.settings_doubtful(str(path), "; ".join(remarks))
    return values


def read_settings(
    path: PathLike, encoding: str | None = None
) -> tuple[dict[str, Any], tuple[str, ...]]:
    """Read a file as load_settings does, and return remarks on it instead of logging them."""
    file = Path(path)
    read = _of_file(file, _READERS)
    with file.open("rb") as opened:
        data = opened.read(MAX_FILE_BYTES + 1)
    if len(data) > MAX_FILE_BYTES:
        raise InvalidArgument(f"{file}: {MAX_FILE_BYTES:,} bytes at most")
    text = _decode(data, encoding, file)
    try:
        values, remarks = read(text)
    except ImportError as error:
        raise _missing(file, error) from None
    except Exception as error:
        raise InvalidArgument(f"{file}: {_cause(str(error), text)}") from None
    if values is None:  # an empty YAML file
        return {}, ()
    if not isinstance(values, dict):
        raise InvalidArgument(f"{file}: names with values are needed, not {type(values).__name__}")
    if problem := same_names(values):
        raise InvalidArgument(f"{file}: {problem}")
    return values, _shortened(remarks)


def read_defaults(defaults: Mapping[str, Any] | PathLike | None) -> Mapping[str, Any]:
    """Return the settings that a program ships, given as values or as a file."""
    if defaults is None or isinstance(defaults, Mapping):
        return defaults or {}
    return load_settings(defaults)


def save_settings(values: Mapping[str, Any], path: PathLike) -> None:
    """Write a file of settings in UTF-8; its suffix says in which format, as for reading."""
    file = Path(path)
    write = _of_file(file, _WRITERS)
    plain = json.loads(to_json(values))
    try:
        text = write(plain)
    except ImportError as error:
        raise _missing(file, error) from None
    except (TypeError, ValueError) as error:
        raise InvalidArgument(f"{file}: {error}") from None
    file.write_text(text, encoding="utf-8")


def _of_file(file: Path, choices: Mapping[str, Any]) -> Any:
    """Choose by the suffix; a file that is called just ``.env`` has none."""
    suffix = (file.suffix or file.name).lower()
    if suffix not in choices:
        wanted = ", ".join(choices)
        raise InvalidArgument(f"{file}: its name has to end in one of {wanted}")
    return choices[suffix]


def _decode(data: bytes, encoding: str | None, file: Path) -> str:
    for mark, name in _MARKS:
        if data.startswith(mark):
            data, encoding = data.removeprefix(mark), encoding or name
            break
    else:
        if encoding is None and b"\0" in data[:4]:  # UTF-16 without its mark
            encoding = "utf-16-be" if data.startswith(b"\0") else "utf-16-le"
    try:
        text = data.decode(encoding or "utf-8")
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        problem = f"line {line} is not {encoding or 'UTF-8'}"
        advice = "save the file as UTF-8, or give encoding=, e.g. 'cp1252'"
        raise InvalidArgument(f"{file}: {problem}: {advice}") from None
    except LookupError:
        raise InvalidArgument(f"encoding: Python knows none called {encoding!r}") from None
    return text.replace("\r\n", "\n").replace("\r", "\n")


def _missing(file: Path, error: ImportError) -> InvalidArgument:
    return InvalidArgument(f"{file}: {error.name} is needed: {install('settings')}")


def _cause(problem: str, text: str) -> str:
    """Add to a problem what templates and copies of pages often bring into a file."""
    if found := re.search(r"line (\d+)", problem):
        line = text.split("\n")[int(found[1]) - 1 : int(found[1])]
        if template := re.search(r"{{.*?}}|{%.*?%}", "".join(line)):
            return f"{found[0]} has {template[0]}: fill in the template first"
    if "```" in text:
        return f"{problem} (remove the lines with ```)"
    if "\N{NO-BREAK SPACE}" in text:
        return f"{problem} (it has non-breaking spaces)"
    return f"{problem} (it has typographic quotes)" if set(text) & set("“”„‘’") else problem


def _shortened(remarks: Sequence[str]) -> tuple[str, ...]:
    if len(remarks) <= MAX_REMARKS:
        return tuple(remarks)
    return *remarks[:MAX_REMARKS], f"and {len(remarks) - MAX_REMARKS} more"


# Readers: they return the values, and remarks on what may not be meant so


def _read_json(text: str) -> _Read:
    if not text.strip():
        return {}, ()
    try:
        return json.loads(text, object_pairs_hook=_without_duplicates), ()
    except json.JSONDecodeError as error:
        raise ValueError(json_problem(error) or str(error)) from None


def json_problem(error: json.JSONDecodeError) -> str:
    """Return what JSON lacks and people expect of it, if that is the error."""
    before, after = error.doc[: error.pos].rstrip(), error.doc[error.pos :].lstrip()
    if after.startswith(("//", "/*", "#")):
        return f"line {error.lineno} has a comment, and JSON has none: remove it, or use .yaml"
    if re.match(r",\s*[}\]]", after if after.startswith(",") else before[-1:] + after):
        line = before.count("\n") + 1
        return f"line {line} ends with a comma, and nothing follows: remove the comma"
    return ""


def _without_duplicates(pairs: Iterable[tuple[str, Any]]) -> dict[str, Any]:
    found: dict[str, Any] = {}
    for name, value in pairs:
        if name in found:
            raise ValueError(f"{name!r} is there twice")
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
