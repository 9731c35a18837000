"""Timestamps that are published as they were typed.

A loaded timestamp must be a plain ``datetime``, because libraries such as sqlite3 and PyYAML reject
subclasses. A ``datetime`` has no room for its text, so this module records the text by identity.
"""

from collections import OrderedDict
from datetime import date
from typing import Any, Final

MAX_RECORDED: Final = 50_000
"""The number of recorded texts. It exceeds the number of timestamps that fit into a release."""

_by_text: Final[OrderedDict[str, date]] = OrderedDict()
"""One object for each text, so that reloading a file records nothing new. Oldest first."""
_texts: Final[dict[int, tuple[date, str]]] = {}
"""The text for each object's ID. Holding the object keeps its ID from being reused."""


def with_text(value: date, text: str) -> date:
    """Return an equal date or datetime for which ``as_text`` gives ``text``."""
    if value.isoformat() == text:
        return value
    value = _by_text[text] = _by_text.pop(text, value)
    _texts[id(value)] = value, text
    if len(_by_text) > MAX_RECORDED:
        _texts.pop(id(_by_text.popitem(last=False)[1]), None)
    return value


def as_text(value: Any) -> Any:
    """Return a date or time as it was typed, or else in ISO 8601. Return other values unchanged."""
    if not hasattr(value, "isoformat"):
        return value
    recorded = _texts.get(id(value))
    return recorded[1] if recorded else str(value.isoformat())
