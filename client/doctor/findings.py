"""Findings: the doctor's diagnostic messages."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Final, LiteralString

from .text import Text, Value

Template = LiteralString | Text
"""One part of a finding: a literal template, or a text that is already formatted."""

CERTIFICATE_DAYS: Final = 21
"""A certificate that expires in fewer days than this triggers a warning."""


class Severity(StrEnum):
    """Severity of a finding."""

    PROBLEM = "problem"
    """Something is broken."""
    WARNING = "warning"
    """Something is at risk of breaking."""
    NOTE = "note"
    """For information only. No action is required."""


@dataclass(frozen=True, slots=True)
class Finding:
    """A diagnostic message, worded for users who are not etcd experts."""

    severity: Severity
    what: Text
    why: Text
    """The consequence or the cause. May be empty."""
    advice: Text
    """The suggested fix. May be empty."""


def problem(what: Template, why: Template = "", advice: Template = "", **values: Value) -> Finding:
    """Build a problem from templates that share ``values``."""
    return _finding(Severity.PROBLEM, (what, why, advice), values)


def warning(what: Template, why: Template = "", advice: Template = "", **values: Value) -> Finding:
    """Build a warning from templates that share ``values``."""
    return _finding(Severity.WARNING, (what, why, advice), values)


def note(what: Template, why: Template = "", advice: Template = "", **values: Value) -> Finding:
    """Build a note from templates that share ``values``."""
    return _finding(Severity.NOTE, (what, why, advice), values)


def _finding(severity: Severity, parts: Iterable[Template], values: Mapping[str, Value]) -> Finding:
    texts = (part if isinstance(part, Text) else Text(part, **values) for part in parts)
    return Finding(severity, *texts)


def by_severity(findings: Iterable[Finding]) -> list[Finding]:
    """Sort findings by severity, most severe first."""
    return sorted(findings, key=lambda each: list(Severity).index(each.severity))


def needs_action(findings: Sequence[Finding]) -> bool:
    """Return whether any finding is more severe than a note."""
    return any(each.severity is not Severity.NOTE for each in findings)


def left(days: float) -> Text:
    """Format a remaining time in days, or in hours if it is less than two days."""
    if days >= 2:
        return Text("{days} days", days=round(days))
    return Text("{hours} hours", hours=round(max(days, 0) * 24))
