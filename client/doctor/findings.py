"""What the doctor has to say."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Final, LiteralString

from .text import Text, Value

Template = LiteralString | Text
"""A part of a finding: a template, written where the finding is made, or a finished text."""

CERTIFICATE_DAYS: Final = 21
"""A certificate that ends sooner has to be renewed now."""


class Severity(StrEnum):
    """How bad it is."""

    PROBLEM = "problem"
    """Something does not work."""
    WARNING = "warning"
    """Something will not work, once one more thing happens."""
    NOTE = "note"
    """Worth to know; nothing has to be done."""


@dataclass(frozen=True, slots=True)
class Finding:
    """Something that is wrong, in words for people who do not know etcd well."""

    severity: Severity
    what: Text
    why: Text
    """What follows from it, or what is behind it; may be empty."""
    advice: Text
    """What to do; may be empty."""


def problem(what: Template, why: Template = "", advice: Template = "", **values: Value) -> Finding:
    """Make a finding from templates, which share their values."""
    return _finding(Severity.PROBLEM, (what, why, advice), values)


def warning(what: Template, why: Template = "", advice: Template = "", **values: Value) -> Finding:
    """Make a finding from templates, which share their values."""
    return _finding(Severity.WARNING, (what, why, advice), values)


def note(what: Template, why: Template = "", advice: Template = "", **values: Value) -> Finding:
    """Make a finding from templates, which share their values."""
    return _finding(Severity.NOTE, (what, why, advice), values)


def _finding(severity: Severity, parts: Iterable[Template], values: Mapping[str, Value]) -> Finding:
    texts = (part if isinstance(part, Text) else Text(part, **values) for part in parts)
    return Finding(severity, *texts)


def by_severity(findings: Iterable[Finding]) -> list[Finding]:
    """Return the worst ones first."""
    return sorted(findings, key=lambda each: list(Severity).index(each.severity))


def needs_action(findings: Sequence[Finding]) -> bool:
    """Whether anything is wrong: notes do not count."""
    return any(each.severity is not Severity.NOTE for each in findings)


def left(days: float) -> Text:
    """Return a short time in words."""
    if days >= 2:
        return Text("{days} days", days=round(days))
    return Text("{hours} hours", hours=round(max(days, 0) * 24))
