"""Compatibility with pickles of dataclasses that have gained fields since."""

from collections.abc import Sequence
from dataclasses import MISSING, fields
from typing import Any


def accepts_older_pickles[T](cls: type[T]) -> type[T]:
    """Make a frozen dataclass with slots fill in the defaults of fields that a pickle lacks.

    Such a class pickles its fields by position, so new fields must come last.
    """
    setattr(cls, "__setstate__", _set_state)  # noqa: B010
    return cls


def _set_state(self: Any, state: Sequence[Any]) -> None:
    for index, field in enumerate(fields(self)):
        if index < len(state):
            value = state[index]
        else:
            value = field.default if field.default_factory is MISSING else field.default_factory()
        object.__setattr__(self, field.name, value)
