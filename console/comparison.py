"""Line-based diffs of two texts. No I/O."""

import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from difflib import SequenceMatcher
from itertools import takewhile
from typing import Any, Final, TypeAlias

from ..client.recipes.configuration.masking import DOTS
from .values import json_in

MAX_LINES: Final = 2_000
"""The most lines to align, not counting a common start and end. Beyond it, all count as changed."""
CONTEXT_LINES: Final = 3
GAP: Final = "⋯"

Line: TypeAlias = tuple[str, str]
"""A sign and a line. The sign is ``-`` if removed, ``+`` if added, and a space if unchanged."""


class NumberedSecrets:
    """Replacements that differ for different secrets, so that a masked diff marks a changed one."""

    _NUMBERED: Final = re.compile(rf"{DOTS}<\d+>")

    def __init__(self) -> None:
        self._numbers: dict[str, int] = {}

    def cover(self, secret: str) -> str:
        """Return dots with the secret's number."""
        return f"{DOTS}<{self._numbers.setdefault(secret, len(self._numbers))}>"

    def without_numbers(self, lines: Iterable[Line]) -> list[Line]:
        """Return the lines of a diff with plain dots."""
        return [(sign, self._NUMBERED.sub(DOTS, text)) for sign, text in lines]


def compare(before: str, after: str) -> list[Line]:
    """Return the lines of both texts, each marked as removed, added or unchanged.

    JSON objects are compared by property, which puts each old value above its new one and ignores
    order and commas. They are compared by line if only their formatting differs, or if their
    trailing whitespace does. An added or removed final newline is an empty last line.
    """
    old, new = json_in(before), json_in(after)
    if (
        isinstance(old, dict)
        and isinstance(new, dict)
        and _serialize(old) != _serialize(new)
        and _trailing_whitespace(before) == _trailing_whitespace(after)
    ):
        return [(" ", "{"), *_by_name(old, new, "  "), (" ", "}")]
    return list(_by_line(_lines(before), _lines(after)))


def around_changes(lines: Sequence[Line]) -> list[Line]:
    """Replace each long run of unchanged lines with a single ``GAP`` line."""
    near: set[int] = set()
    for position, (sign, _) in enumerate(lines):
        if sign != " ":
            near.update(range(position - CONTEXT_LINES, position + CONTEXT_LINES + 1))
    kept: list[Line] = []
    for position, line in enumerate(lines):
        if position in near:
            kept.append(line)
        elif not kept or kept[-1] != (" ", GAP):
            kept.append((" ", GAP))
    return kept


def _trailing_whitespace(text: str) -> tuple[list[str], bool, str]:
    """Return the blanks that end lines, whether any line ends in CRLF, and the text's blank end."""
    lines = text.replace("\r\n", "\n").split("\n")
    blanks = [blank for line in lines if (blank := line[len(line.rstrip()) :])]
    return blanks, "\r\n" in text, text[len(text.rstrip()) :]


def _by_name(before: Mapping[str, Any], after: Mapping[str, Any], indent: str) -> Iterator[Line]:
    for name in dict.fromkeys([*before, *after]):
        label = f"{indent}{json.dumps(name, ensure_ascii=False)}: "
        old, new = ([_serialize(each[name])] if name in each else [] for each in (before, after))
        if old == new:
            yield " ", label + old[0]
        elif isinstance(before.get(name), dict) and isinstance(after.get(name), dict):
            yield " ", f"{label}{{"
            yield from _by_name(before[name], after[name], f"{indent}  ")
            yield " ", f"{indent}}}"
        else:
            yield from (("-", label + value) for value in old)
            yield from (("+", label + value) for value in new)


def _serialize(value: object) -> str:
    return json.dumps(value, ensure_ascii=False, sort_keys=True)


def _by_line(before: Sequence[str], after: Sequence[str]) -> Iterator[Line]:
    start = _common_length(before, after)
    end = _common_length(before[start:][::-1], after[start:][::-1])
    old, new = before[start : len(before) - end], after[start : len(after) - end]
    yield from _signed(" ", before[:start])
    if len(old) > MAX_LINES or len(new) > MAX_LINES:
        yield from _signed("-", old)
        yield from _signed("+", new)
    else:
        # Without autojunk, 2,000 identical lines such as "}" would take minutes.
        for kind, a, b, c, d in SequenceMatcher(None, old, new, autojunk=True).get_opcodes():
            if kind == "equal":
                yield from _signed(" ", old[a:b])
            else:
                yield from _signed("-", old[a:b])
                yield from _signed("+", new[c:d])
    yield from _signed(" ", before[len(before) - end :])


def _lines(text: str) -> Sequence[str]:
    return text.split("\n") if text else []


def _signed(sign: str, lines: Iterable[str]) -> Iterator[Line]:
    return ((sign, line) for line in lines)


def _common_length(one: Sequence[str], other: Sequence[str]) -> int:
    return sum(1 for _ in takewhile(lambda pair: pair[0] == pair[1], zip(one, other, strict=False)))
