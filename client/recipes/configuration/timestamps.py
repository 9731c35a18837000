"""Timestamps that are published as they were typed."""

from __future__ import annotations

from datetime import datetime
from typing import Any, SupportsIndex


class Timestamp(datetime):
    """A datetime that remembers its text in a YAML file, such as ``2026-01-31 09:00:00``."""

    text = ""
    """Empty in a value that was derived from another, for example by adding a timedelta."""

    def __reduce_ex__(self, protocol: SupportsIndex) -> tuple[Any, ...]:
        return *super().__reduce_ex__(protocol), {"text": self.text}


def with_text(value: Any, text: str) -> Any:
    """Return a date or datetime for which ``as_text`` gives ``text``."""
    if not isinstance(value, datetime) or value.isoformat() == text:
        return value
    timestamp = Timestamp.combine(value.date(), value.timetz())
    timestamp.text = text
    return timestamp


def as_text(value: Any) -> Any:
    """Return a date or time as it was typed, or else in ISO 8601. Return other values unchanged."""
    if isinstance(value, Timestamp) and value.text:
        return value.text
    return str(value.isoformat()) if hasattr(value, "isoformat") else value
