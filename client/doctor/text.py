"""Texts that can be said in other languages, too."""

from __future__ import annotations

from collections.abc import Mapping
from string import Formatter
from typing import LiteralString, Self

Value = str | float | tuple[str, ...]
"""What a template has a place for: a text, a number, or several texts to be listed."""


class Text(str):
    """An English text that remembers its template and the values in it.

    Values may be such texts themselves. ``Text("Use {names}.", names=("a", "b"))`` is the text
    ``Use a and b.``, to everything that expects a ``str``.
    """

    template: str
    values: Mapping[str, Value]

    def __new__(cls, template: LiteralString, /, **values: Value) -> Self:
        used = {name: values[name] for _, name, _, _ in Formatter().parse(template) if name}
        shown = {
            name: _join_names(value) if isinstance(value, tuple) else value
            for name, value in used.items()
        }
        text = super().__new__(cls, template.format(**shown))
        text.template, text.values = template, used
        return text

    def __getnewargs_ex__(self) -> tuple[tuple[str], Mapping[str, Value]]:
        """Return what pickle and copy make it of again."""
        return (self.template,), self.values


def _join_names(names: tuple[str, ...]) -> str:
    """Return ``a, b and c``."""
    *initial, last = names
    return f"{', '.join(initial)} and {last}" if initial else last
