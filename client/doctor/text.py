"""Translatable messages."""

from collections.abc import Mapping
from string import Formatter
from typing import LiteralString, Self

Value = str | float | tuple[str, ...]
"""A template argument: a string, a number, or a tuple of strings that is rendered as a list."""


class Text(str):
    """An English message that keeps its template and arguments, so that it can be translated.

    Arguments may themselves be ``Text`` objects. To code that expects a ``str``,
    ``Text("Use {names}.", names=("a", "b"))`` is the string ``Use a and b.``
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
        """Return the constructor arguments for pickle and copy."""
        return (self.template,), self.values


def _join_names(names: tuple[str, ...]) -> str:
    """Join names as ``a, b and c``."""
    *initial, last = names
    return f"{', '.join(initial)} and {last}" if initial else last
