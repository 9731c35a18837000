"""What instances say about themselves, as columns and filters. No I/O."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from ....client.recipes.discovery.catalog import VERSION, Registration

MAX_COLUMNS: Final = 3
MAX_CHOICES: Final = 30
"""A label with more values is no filter."""


@dataclass(frozen=True, slots=True)
class Column:
    """A label that many instances have."""

    name: str
    choices: Sequence[str]
    """Its values, if one of them can be chosen."""


def labels_of(registration: Registration) -> Mapping[str, str]:
    """Return an instance's labels and its version as text."""
    found = {name: _text(value) for name, value in registration.labels.items()}
    return found | ({VERSION: registration.version} if registration.version else {})


def columns(labels: Iterable[Mapping[str, str]]) -> list[Column]:
    """Return the labels that most instances have; first those that tell groups of them apart."""
    values: dict[str, Counter[str]] = {}
    for each in labels:
        for name, value in each.items():
            values.setdefault(name, Counter())[value] += 1

    def worth(name: str) -> tuple[int, int, str]:
        found = values[name]
        is_each_its_own = len(found) == found.total() > 2
        return -found.total() if not is_each_its_own else 0, len(found), name

    shown = sorted(
        sorted(values, key=worth)[:MAX_COLUMNS], key=lambda name: (name == VERSION, name)
    )
    return [
        Column(name, sorted(values[name]) if len(values[name]) <= MAX_CHOICES else [])
        for name in shown
    ]


def fits(labels: Mapping[str, str], wanted: Mapping[str, str]) -> bool:
    """Whether an instance has these labels."""
    return all(labels.get(name) == value for name, value in wanted.items())


def _text(value: object) -> str:
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
