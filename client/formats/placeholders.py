"""Placeholders that a framework would fill in, such as Spring's ``${HOST}`` and Rails's ``<%= %>``.

Filling them in would publish the publisher's environment, and keeping them would publish a wrong
value. A parser marks them, so that they can be rejected once it is known which values apply.
"""

import re
from typing import Final

_PLACEHOLDER: Final = re.compile(r"\$\{[^\W\d][^{}]*[{}]|<%=")


class Unfilled(str):
    """A value with a placeholder that is neither quoted nor escaped."""

    line: int


def has_placeholder(text: str) -> bool:
    """Return whether a text has a placeholder."""
    return _PLACEHOLDER.search(text) is not None


def marked(text: str, line: int) -> str:
    """Return a text as ``Unfilled`` if it has a placeholder, and otherwise unchanged."""
    if not has_placeholder(text):
        return text
    unfilled = Unfilled(text)
    unfilled.line = line
    return unfilled
