"""Formatting of settings as lines of text.

Values are shown as JSON, so that the string "1.10" is distinct from a number.
"""

import json
from collections.abc import Iterator, Mapping
from typing import Any, Final

from ....client.recipes.configuration.values import differences

_ABSENT: Final = object()
"""A missing setting, as opposed to one that is null."""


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
