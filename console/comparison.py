"""What differs between two texts, line by line. No I/O."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from difflib import SequenceMatcher
from itertools import takewhile
from typing import Any, Final, TypeAlias

from .values import json_in

MAX_LINES: Final = 2_000
"""More lines, besides those that both begin and end with, are not compared one by one."""
CONTEXT_LINES: Final = 3
GAP: Final = "⋯"

Line: TypeAlias = tuple[str, str]
"""A sign and a line: ``-`` only before, ``+`` only after, a space in both."""


def compare(before: str, after: str) -> list[Line]:
    """Return the lines of both texts, each with its sign: only before, only after, or in both.

    JSON objects are compared by name. So each old line stands above its new one, and neither their
    order nor a comma makes a difference, unless nothing else does.
    """
    old, new = json_in(before), json_in(after)
    if isinstance(old, dict) and isinstance(new, dict) and _written(old) != _written(new):
        return [(" ", "{"), *_by_name(old, new, "  "), (" ", "}")]
    return list(_by_line(_lines(before), _lines(after)))


def around_changes(lines: Sequence[Line]) -> list[Line]:
    """Leave out long runs of lines that are in both texts; a line with dots stands for each."""
    near: set[int] = set()
    for position, (sign, _) in enumerate(lines):
        if sign != " ":
            near.update(range(position - CONTEXT_LINES, position + CONTEXT_LINES + 1))
    found: list[Line] = []
    for position, line in enumerate(lines):
        if position in near:
            found.append(line)
        elif not found or found[-1] != (" ", GAP):
            found.append((" ", GAP))
    return found


def _by_name(before: Mapping[str, Any], after: Mapping[str, Any], indent: str) -> Iterator[Line]:
    for name in dict.fromkeys([*before, *after]):
        label = f"{indent}{json.dumps(name, ensure_ascii=False)}: "
        old, new = ([_written(each[name])] if name in each else [] for each in (before, after))
        if old == new:
            yield " ", label + old[0]
        elif isinstance(before.get(name), dict) and isinstance(after.get(name), dict):
            yield " ", f"{label}{{"
            yield from _by_name(before[name], after[name], f"{indent}  ")
            yield " ", f"{indent}}}"
        else:
            yield from (("-", label + value) for value in old)
            yield from (("+", label + value) for value in new)


def _written(value: object) -> str:
    return json.dumps(value, ensure_ascii=False, sort_keys=True)


def _by_line(before: Sequence[str], after: Sequence[str]) -> Iterator[Line]:
    begin = _common(before, after)
    end = _common(before[begin:][::-1], after[begin:][::-1])
    old, new = before[begin : len(before) - end], after[begin : len(after) - end]
    yield from _signed(" ", before[:begin])
    if len(old) > MAX_LINES or len(new) > MAX_LINES:
        yield from _signed("-", old)
        yield from _signed("+", new)
    else:
        # Without "autojunk" 2,000 lines like "}" would take minutes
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


def _common(one: Sequence[str], other: Sequence[str]) -> int:
    return sum(1 for _ in takewhile(lambda pair: pair[0] == pair[1], zip(one, other, strict=False)))
