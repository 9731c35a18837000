"""Formatting of settings as lines of text.

Values are shown as JSON, so that the string "1.10" is distinct from a number. Settings may
have a ``Masked`` in place of a value.
"""

import json
from collections.abc import Iterator, Mapping
from typing import Any

from ....client.recipes.configuration.paths import ABSENT
from ....client.recipes.configuration.redaction import Masked
from ....client.recipes.configuration.values import all_values, differences


def value_lines(values: Mapping[str, Any]) -> Iterator[str]:
    """Yield ``path = value`` for each setting."""
    for each in differences({}, values):
        yield f"{each.path} = {_json(each.after)}"


def difference_lines(before: Mapping[str, Any], after: Mapping[str, Any]) -> Iterator[str]:
    """Yield ``path: before -> after`` for each setting that differs."""
    for each in differences(before, after, ABSENT):
        if each.before is ABSENT:
            yield f"+ {each.path} = {_json(each.after)}"
        elif each.after is ABSENT:
            yield f"- {each.path} = {_json(each.before)}"
        else:
            old, new = _secrets(each.before), _secrets(each.after)
            note = " (secret changed)" if old and new and old != new else ""
            yield f"~ {each.path}: {_json(each.before)} -> {_json(each.after)}{note}"


def _secrets(value: Any) -> list[tuple[str, ...]]:
    return [each.secrets for _, each in all_values(value) if isinstance(each, Masked)]


def _json(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False, default=_printable)


def _printable(value: Any) -> Any:
    return value.text if isinstance(value, Masked) else dict(value)
