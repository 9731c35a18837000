"""Reading of settings from INI files, with ``configparser``.

INI has no standard. Where configparser would keep text that other parsers take for syntax, such as
quotes and trailing comments, the file is rejected.

Messages never quote a value, because it may be a password.
"""

import configparser
import re
from collections.abc import Iterator, Mapping
from typing import Any, Final, NamedTuple

from ....base.text.limits import Expansion

_DEFAULTS: Final = configparser.DEFAULTSECT
_FOR_LITERALS: Final = "use a .yaml file for literal values"
_INTERPOLATION: Final = re.compile(r"%%|%\(([^()]*)\)s")
_AMBIGUOUS: Final = (
    (
        re.compile(r"[ \t][;#]|\A[;#](?:\s|\Z)"),
        f"a ; or # that may start a comment; move the comment to its own line, or {_FOR_LITERALS}",
    ),
    (
        re.compile(r"""\A(?:"[^"]*"|'[^']*')\Z"""),
        f"quotes that would become part of the value; remove them, or {_FOR_LITERALS}",
    ),
    (
        re.compile(r"\A.+\n(?:.*\n)*?(?:[\w.-]+ *(?:=(?!=)|: )|\[[\w. -]+\]$)", re.MULTILINE),
        "a value that continues with an indented setting or section; remove that indentation, or "
        "start the value on the line after its name",
    ),
)
"""Patterns for the values that INI parsers disagree about, each with its problem and fix."""


class _Option(NamedTuple):
    """A setting as it is written."""

    name: str
    value: str
    line: int


class _Name(str):
    """An option's name, with its line. configparser does not record positions."""

    line: int


class _Parser(configparser.RawConfigParser):
    """A parser for one file, which keeps the case and the line of each name."""

    # The default pattern ignores any text after the bracket
    SECTCRE = re.compile(r"\[(?P<header>[^\]]+)\]\s*(?:[;#].*)?$")

    def __init__(self) -> None:
        # No header can match this name, so [DEFAULT] is read like any other section
        super().__init__(default_section="\n", allow_unnamed_section=True)
        self.line = 0

    def optionxform(self, optionstr: str) -> str:
        if isinstance(optionstr, _Name):
            return optionstr
        if optionstr.startswith("["):
            raise ValueError(f"line {self.line} has text after a section header; move it down")
        name = _Name(optionstr)
        name.line = self.line
        return name

    def numbered(self, text: str) -> Iterator[str]:
        """Yield the lines of a file, and keep track of the current one."""
        for number, line in enumerate(text.split("\n"), 1):
            self.line = number
            yield line


def read_ini(text: str) -> dict[str, Any]:
    """Parse an INI file into one mapping per section. All values are strings. Raises ValueError."""
    sections = _parse(text)
    expansion = Expansion("defaults and references")
    top_level = sections.pop(configparser.UNNAMED_SECTION, {})
    # [DEFAULT] is a section of its own only if no other section inherits its settings
    defaults = sections.pop(_DEFAULTS, {}) if len(sections) > 1 else {}
    values: dict[str, Any] = _values({}, top_level, expansion)
    for header, options in sections.items():
        name = header.strip()
        if name in values:
            raise ValueError(f"[{name}] has the name of another section or setting; rename one")
        values[name] = _values(defaults, options, expansion)
    return values


def _parse(text: str) -> dict[Any, dict[str, _Option]]:
    """Return each section's options by their lowercased names, as configparser compares them."""
    parser = _Parser()
    try:
        parser.read_file(parser.numbered(text))
    except configparser.DuplicateSectionError as error:
        raise ValueError(f"line {error.lineno} repeats [{error.section}]; merge the two") from None
    except configparser.DuplicateOptionError as error:
        raise ValueError(f"line {error.lineno} sets {error.option} again; keep one") from None
    except configparser.ParsingError as error:
        line = error.errors[0][0]
        raise ValueError(f"line {line} must have the form name = value or [section]") from None
    sections: dict[Any, dict[str, _Option]] = {}
    for header in parser.sections():
        options = sections[header] = {}
        for name, value in parser.items(header, raw=True):
            assert isinstance(name, _Name)
            if name.lower() in options:
                raise ValueError(f"line {name.line} sets {name} again; keep one")
            for pattern, problem in _AMBIGUOUS:
                if pattern.search(value):
                    raise ValueError(f"line {name.line} has {problem}")
            options[name.lower()] = _Option(str(name), value, name.line)
    return sections


def _values(
    defaults: Mapping[str, _Option], own: Mapping[str, _Option], expansion: Expansion
) -> dict[str, str]:
    options = {**defaults, **own}
    return {each.name: _interpolate(each, options, expansion) for each in options.values()}


def _interpolate(
    option: _Option, options: Mapping[str, _Option], expansion: Expansion, depth: int = 0
) -> str:
    """Expand ``%(name)s`` and ``%%``.

    configparser's own interpolation has no limit on size, and rejects the % in a value such as 80%.
    """
    if depth > configparser.MAX_INTERPOLATION_DEPTH:
        raise ValueError(f"line {option.line} has references that are circular or nested too deep")
    expansion.add(len(option.name) + len(option.value))

    def replace(found: re.Match[str]) -> str:
        if found[1] is None:
            return "%"
        if found[1].lower() not in options:
            raise ValueError(
                f"line {option.line} has a %(name)s that is not set in its section or in "
                f"[{_DEFAULTS}]; set it, or write %% for a literal %"
            )
        return _interpolate(options[found[1].lower()], options, expansion, depth + 1)

    return _INTERPOLATION.sub(replace, option.value)
