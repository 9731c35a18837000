"""The meanings of an unquoted YAML scalar.

YAML 1.2 reads ``off`` as a string and ``010`` as 10. Many parsers, including PyYAML and Spring's,
still follow YAML 1.1, where these are false and 8.
"""

import json
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, TypeAlias

_Numbers: TypeAlias = Sequence[tuple[re.Pattern[str], Callable[[str], float]]]


def _booleans(true: Sequence[str], false: Sequence[str]) -> dict[str, bool]:
    return {
        spelled: word in true
        for word in (*true, *false)
        for spelled in (word, word.capitalize(), word.upper())
    }


def _sexagesimal(digits: str) -> float:
    """Parse a base-60 number. For example, 12:30 is 750."""
    number: float = 0
    for part in digits.lstrip("+-").split(":"):
        number = min(number, 1e300)  # Unbounded integers would make the loop quadratic.
        number = number * 60 + (float(part) if "." in part else int(part))
    return -number if digits.startswith("-") else number


_BOOLEANS_1_2: Final = _booleans(["true"], ["false"])
_BOOLEANS_1_1: Final = _booleans(["true", "yes", "on"], ["false", "no", "off"])
_LETTERS_1_1: Final = _booleans(["y"], ["n"])
"""Booleans in the specification of YAML 1.1, but strings for PyYAML and Spring."""

_NOT_FINITE: Final = (
    re.compile(r"[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN)"),
    lambda word: float(word.replace(".", "")),
)
_NUMBERS_1_1: Final[_Numbers] = (
    # PyYAML takes 0b_ and 0x_ for numbers, and then fails
    (re.compile(r"[-+]?0b[01_]+"), lambda digits: int(digits.replace("b", "b0"), 2)),
    (re.compile(r"[-+]?0x[0-9a-fA-F_]+"), lambda digits: int(digits.replace("x", "x0"), 16)),
    (re.compile(r"[-+]?0[0-7_]+"), lambda digits: int(digits, 8)),
    (re.compile(r"[-+]?(?:0|[1-9][0-9_]*)"), int),
    (re.compile(r"(?:[-+]?[0-9][0-9_]*\.|\.[0-9])[0-9_]*(?:[eE][-+][0-9]+)?"), float),
    (re.compile(r"[-+]?[1-9][0-9_]*(?::[0-5]?[0-9])+"), _sexagesimal),
    (re.compile(r"[-+]?[0-9][0-9_]*(?::[0-5]?[0-9])+\.[0-9_]*"), _sexagesimal),
    _NOT_FINITE,
)
"""The patterns of https://yaml.org/type/int.html and float.html, as implemented by PyYAML."""
_NUMBERS_1_2: Final[_Numbers] = (
    (re.compile(r"[-+]?_*[0-9][0-9_]*"), int),
    (re.compile(r"[-+]?0b_*[01][01_]*"), lambda digits: int(digits, 2)),
    (re.compile(r"[-+]?0o_*[0-7][0-7_]*"), lambda digits: int(digits, 8)),
    (re.compile(r"[-+]?0x_*[0-9a-fA-F][0-9a-fA-F_]*"), lambda digits: int(digits, 16)),
    (
        re.compile(r"[-+]?(?:[0-9][0-9_]*(?:\.[0-9_]*)?|\._*[0-9][0-9_]*)(?:[eE][-+]?[0-9]+)?"),
        float,
    ),
    _NOT_FINITE,
)
"""The core schema of YAML 1.2, plus the underscores and binary numbers that its parsers accept."""
_NUMBER_START: Final = tuple("+-.0123456789")
_LEADING_ZERO: Final = re.compile(r"[-+]?0[0-9_]+")


def in_yaml_1_1(text: str) -> Any:
    """Return the YAML 1.1 value of a plain scalar: a boolean, a number or the unchanged string."""
    return _read(text, _BOOLEANS_1_1, _NUMBERS_1_1)


def in_yaml_1_2(text: str) -> Any:
    """Return the YAML 1.2 value of a plain scalar: a boolean, a number or the unchanged string."""
    return _read(text, _BOOLEANS_1_2, _NUMBERS_1_2)


def _read(text: str, booleans: Mapping[str, bool], numbers: _Numbers) -> Any:
    if text.startswith(_NUMBER_START):
        for pattern, number in numbers:
            if pattern.fullmatch(text):
                return number(text.replace("_", ""))
    return booleans.get(text, text)


def readings(text: str, version: tuple[int, int] | None = None) -> tuple[Any, Any]:
    """Return the newer and the older meaning of a plain scalar, given any ``%YAML`` directive."""
    newer, older = in_yaml_1_2(text), in_yaml_1_1(text)
    if version is None:
        # Parsers agree that 007 is 7, but its author may have meant the text, as with 008
        return newer, text if newer == older and _LEADING_ZERO.fullmatch(text) else older
    if version != (1, 1):
        return newer, newer
    if isinstance(older, str):  # Parsers of YAML 1.1 disagree with each other about y and 1e3.
        return newer, _LETTERS_1_1.get(text, older)
    return older, older


@dataclass(frozen=True, slots=True, eq=False)
class Scalar:
    """An unquoted scalar whose meaning is not yet chosen.

    It compares and hashes like ``value``, so that documents can be merged before that choice.
    """

    text: str
    line: int
    offset: int
    """The position in the file, which all aliases of the scalar share."""
    value: Any
    """The meaning in YAML 1.2, or in the version that the document declares."""
    value_1_1: Any
    """The meaning in YAML 1.1, or the text of a number such as 007."""

    @property
    def is_ambiguous(self) -> bool:
        """Whether the scalar has two plausible meanings."""
        # Comparing reprs distinguishes 1, True and 1.0, and makes NaN equal to itself.
        return repr(self.value) != repr(self.value_1_1)

    def describe_ambiguity(self, *, is_name: bool = False) -> str:
        """Return the line, how the parsers disagree, and the fix.

        Only boolean words are quoted in the result, because any other value may be a secret.
        """
        fix = "put it in quotes"
        if isinstance(self.value_1_1, bool):
            boolean = json.dumps(self.value_1_1)
            problem = f"{self.text}, which is a string in YAML 1.2 but {boolean} in YAML 1.1"
            other_fix = f"write {boolean}"
        elif isinstance(self.value, str):
            problem = "a string that is a number in YAML 1.1"
            other_fix = "write the number in decimal"
        elif not isinstance(self.value_1_1, str):
            problem = "a number with a leading zero, which is octal only in YAML 1.1"
            other_fix = "convert it to decimal without the zero"
        elif _LEADING_ZERO.fullmatch(self.text):
            problem = "a number with a leading zero, which would be lost"
            other_fix = "remove the zero"
        else:
            problem = "a number that is a string in YAML 1.1"
            other_fix = "write it in a form such as 15 or -0.5"
            if "e" in self.text.lower():
                other_fix = "add a decimal point and the exponent's sign, as in 1.0e-3 or 1.0e+3"
        return f"line {self.line} has {problem}: {fix if is_name else f'{other_fix}, or {fix}'}"

    def __eq__(self, other: object) -> bool:
        return bool(self.value == (other.value if isinstance(other, Scalar) else other))

    def __hash__(self) -> int:
        return hash(self.value)

    def __repr__(self) -> str:
        return repr(self.value)

    def __str__(self) -> str:
        return self.text


def with_values(document: Any, choose: Callable[[Scalar], Any] = lambda each: each.value) -> Any:
    """Return a copy of a document with a value in place of each scalar."""
    if isinstance(document, Scalar):
        return choose(document)
    if isinstance(document, Mapping):
        items = document.items()
        return {with_values(name, choose): with_values(inner, choose) for name, inner in items}
    if isinstance(document, list | tuple | set):
        return type(document)(with_values(each, choose) for each in document)
    return document
