"""Reading of settings from INI files, with ``configparser``.

INI has no standard. As in php.ini and my.cnf, quotes around a value are removed, and a name without
a value is a flag. An unquoted value that INI parsers disagree about is rejected.

Messages never quote a value, because it may be a password.
"""

import configparser
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from ....base.text.limits import Expansion

_DEFAULTS: Final = configparser.DEFAULTSECT
_TO_KEEP: Final = "put the value in quotes to keep it as text"
_FLAG: Final = re.compile(r"[\w.-]+")
_QUOTED: Final = re.compile(r"""("[^"]*"|'[^']*')(?:[ \t]+[;#].*)?""")
_REFERENCE: Final = re.compile(r"%\(([^()]*)\)s")
_AMBIGUOUS: Final = (
    (
        re.compile(r"(?:\A|[ \t])[;#]"),
        f"a ; or # that may start a comment; move the comment to its own line, or {_TO_KEEP}",
    ),
    (re.compile("%%"), f"%%, which may stand for %; write %, or {_TO_KEEP}"),
    (
        re.compile(r"""\A(["'])(?=.*\1\Z).*\\\1"""),
        "an escaped quote; remove the backslash, and put the value in the other kind of quotes",
    ),
    (
        re.compile(r"\A.+\n(?:.*\n)*?(?:[\w.-]+ *(?:=(?!=)|: )|\[[\w. -]+\]$)", re.MULTILINE),
        "a value that continues with an indented setting or section; remove that indentation, or "
        "start the value on the line after its name",
    ),
)
"""Patterns for the values that INI parsers disagree about, each with its problem and fix."""


class _Option(NamedTuple):
    """A setting, without any quotes around its value."""

    name: str
    value: str
    line: int
    references: Sequence[str] = ()
    """The lowercased names in each unquoted ``%(name)s``."""


class _Name(str):
    """An option's name, with its line. configparser does not record positions."""

    line: int


class _Parser(configparser.RawConfigParser):
    """A parser for one file, which keeps the case and the line of each name."""

    # The default pattern ignores any text after the bracket
    SECTCRE = re.compile(r"\[(?P<header>[^\]]+)\]\s*(?:[;#].*)?$")

    def __init__(self) -> None:
        # No header can match this name, so [DEFAULT] is read like any other section
        super().__init__(default_section="\n", allow_unnamed_section=True, allow_no_value=True)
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
    expansion = Expansion("defaults")
    top_level = sections.pop(configparser.UNNAMED_SECTION, {})
    # [DEFAULT] is a separate section only if no other section inherits its settings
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
        raise _repeated(error.option, parser.line) from None
    except configparser.MultilineContinuationError:
        problem = "is indented under a name without a value; remove the indentation"
        raise ValueError(f"line {parser.line} {problem}") from None
    except configparser.ParsingError as error:
        raise _malformed(error.errors[0][0]) from None
    sections: dict[Any, dict[str, _Option]] = {}
    for header in parser.sections():
        options = sections[header] = {}
        for name, value in parser.items(header, raw=True):
            assert isinstance(name, _Name)
            if name.lower() in options:
                raise _repeated(name, name.line)
            options[name.lower()] = _option(str(name), value, name.line)
    return sections


def _option(name: str, written: str | None, line: int) -> _Option:
    if written is None:
        if not _FLAG.fullmatch(name):
            raise _malformed(line)
        return _Option(name, "true", line)  # configparser's None would turn the flag off.
    if quoted := _QUOTED.fullmatch(written):
        return _Option(name, quoted[1][1:-1], line)
    for pattern, problem in _AMBIGUOUS:
        if pattern.search(written):
            raise ValueError(f"line {line} has {problem}")
    return _Option(name, written, line, _REFERENCE.findall(written.lower()))


def _values(
    defaults: Mapping[str, _Option], own: Mapping[str, _Option], expansion: Expansion
) -> dict[str, str]:
    options = {**defaults, **own}
    for option in options.values():
        expansion.add(len(option.name) + len(option.value))
        # Any other %(name)s is for the application, as in a log format
        if name := next((each for each in option.references if each in options), None):
            raise ValueError(
                f"line {option.line} has %({name})s, which may refer to the setting {name}; "
                f"write that setting's value instead, or {_TO_KEEP}"
            )
    return {each.name: each.value for each in options.values()}


def _repeated(name: str, line: int) -> ValueError:
    return ValueError(f"line {line} sets {name} again; keep one, or join the values on one line")


def _malformed(line: int) -> ValueError:
    return ValueError(f"line {line} must have the form name = value or [section]; fix or remove it")
