"""Reading and writing of settings as Java ``.properties`` files."""

import json
import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

import javaproperties

from .dotted_names import WORD, split_name
from .file_options import FileOptions, OptionNeeded

_NEXT_DOCUMENT: Final = re.compile(r"[#!]---\s*")
"""The comment that separates documents, since Spring Boot 2.4."""
_SECTION_HEADER: Final = re.compile(r"\s*\[[^\[\]]+\]\s*(?:[;#].*)?")
_BLANKS: Final = " \t\f"


def read_properties(text: str, options: FileOptions) -> tuple[list[dict[str, str]], list[str]]:
    """Return the documents, with their names as written, and any warnings. Raises ValueError."""
    documents: list[dict[str, str]] = [{}]
    warnings = []
    for number, line in _logical_lines(text):
        if _NEXT_DOCUMENT.fullmatch(line):
            documents.append({})
        if _SECTION_HEADER.fullmatch(line):
            problem = f"line {number} has a section header, so this is an INI file"
            raise OptionNeeded("format", problem, f"pass {options.spell('format', 'ini')}")
        try:
            entries = javaproperties.loads(line)
        except javaproperties.InvalidUEscapeError:
            problem = r"has a \u without four hex digits; write a backslash as \\"
            raise ValueError(f"line {number} {problem}") from None
        for name, value in entries.items():
            if documents[-1].get(name, value) != value:
                warnings.append(f"line {number} sets {name} again, and the last value is used")
            documents[-1][name] = value
    return documents, warnings


def write_properties(values: Mapping[str, Any]) -> str:
    """Serialize settings in ASCII, which every Java version reads. Raises ValueError."""
    entries: dict[str, str] = {}
    for name, value in _entries(values, ""):
        if name in entries:
            raise ValueError(f"two settings would be named {name}")
        if value in (None, {}, []):
            raise ValueError(f"{name} is {json.dumps(value)}, which a .properties file cannot hold")
        entries[name] = value if isinstance(value, str) else json.dumps(value)
    return javaproperties.dumps(entries, timestamp=False)


def _logical_lines(text: str) -> Iterator[tuple[int, str]]:
    """Yield each line with its number, joining lines that end in a backslash to the next one.

    javaproperties would join them too, but in quadratic time and without line numbers.
    """
    lines = enumerate(text.split("\n"), 1)
    for number, line in lines:
        if not line:
            continue
        pieces = [line]
        if not line.lstrip(_BLANKS).startswith(("#", "!")):
            while (len(pieces[-1]) - len(pieces[-1].rstrip("\\"))) % 2:
                pieces[-1] = pieces[-1][:-1]
                pieces.append(next(lines, (0, ""))[1].lstrip(_BLANKS))
        yield number, "".join(pieces)


def _entries(value: Any, path: str) -> Iterator[tuple[str, Any]]:
    if isinstance(value, Mapping) and (value or not path):
        for name, inner in value.items():
            yield from _entries(inner, _below(path, name, isinstance(inner, dict | list)))
    elif isinstance(value, list) and value:
        for position, inner in enumerate(value):
            yield from _entries(inner, f"{path}[{position}]")
    else:
        yield path, value


def _below(path: str, name: str, is_section: bool) -> str:
    """Append a name to a path, in brackets where a dot would be misread."""
    dotted = f"{path}.{name}" if path else name
    if not path and not is_section:
        return name
    # Java libraries expect logging.level.com.example=INFO, so a value's name keeps its dots.
    is_plain = WORD.fullmatch(name) or not is_section
    if is_plain and len(split_name(f"x.{name}" if path else f"{name}.x")) > 1:
        return dotted
    if not name or "[" in name or "]" in name:
        raise ValueError(f"{dotted!r} is not a valid name in a .properties file")
    return f"{path}[{name}]"
