"""Instance labels as table columns and filters. No I/O."""

import json
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from ....client.recipes.configuration.masking import mask
from ....client.recipes.discovery.catalog import VERSION, Registration

MAX_COLUMNS: Final = 3
MAX_CHOICES: Final = 30
"""A label with more distinct values than this gets no filter."""


@dataclass(frozen=True, slots=True)
class Column:
    """A label that is shown as a column."""

    name: str
    choices: Sequence[str]
    """The values offered in the filter. Empty if there are too many."""


def labels_of(registration: Registration) -> Mapping[str, str]:
    """Return an instance's labels and version as text, with secrets masked."""
    found = {name: mask(name, _text(value)) for name, value in registration.labels.items()}
    return found | ({VERSION: registration.version} if registration.version else {})


def columns(labels: Iterable[Mapping[str, str]]) -> list[Column]:
    """Choose the columns, preferring common labels that are not unique to each instance."""
    values: dict[str, Counter[str]] = {}
    for each in labels:
        for name, value in each.items():
            values.setdefault(name, Counter())[value] += 1

    def rank(name: str) -> tuple[int, int, str]:
        found = values[name]
        is_unique = found.total() > 2 and len(found) == found.total()
        return -found.total() if not is_unique else 0, len(found), name

    shown = sorted(sorted(values, key=rank)[:MAX_COLUMNS], key=lambda name: (name == VERSION, name))
    return [
        Column(name, sorted(values[name]) if len(values[name]) <= MAX_CHOICES else [])
        for name in shown
    ]


def fits(labels: Mapping[str, str], wanted: Mapping[str, str]) -> bool:
    """Return whether an instance has all the wanted labels."""
    return all(labels.get(name) == value for name, value in wanted.items())


def _text(value: object) -> str:
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
