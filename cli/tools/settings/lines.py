"""Settings as lines of text. No I/O.

Values are shown as JSON: a text stays in quotes, so that "1.10" is no number, and a reference to a
secret stays a reference.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any, Final

from ....client.recipes.configuration.values import differences

_ABSENT: Final = object()
"""Stands for a setting that is not there, because None is null."""


def value_lines(values: Mapping[str, Any]) -> Iterator[str]:
    """Yield ``path = value`` for each setting."""
    for each in differences({}, values):
        yield f"{each.path} = {_json(each.after)}"


def difference_lines(before: Mapping[str, Any], after: Mapping[str, Any]) -> Iterator[str]:
    """Yield ``path: before -> after`` for each setting that differs."""
    for each in differences(before, after, _ABSENT):
        if each.before is _ABSENT:
            yield f"+ {each.path} = {_json(each.after)}"
        elif each.after is _ABSENT:
            yield f"- {each.path} = {_json(each.before)}"
        else:
            yield f"~ {each.path}: {_json(each.before)} -> {_json(each.after)}"


def _json(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False, default=dict)
