"""The values of keys along the line of time."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from ...sentences import Sentence, say
from ...sources.versions import Version
from ...timeline import Segment
from ...values import short

MAX_SEGMENTS: Final = 300
"""Of more only the latest ones are shown: the line could not tell the others apart."""


def segments(versions: Sequence[Version], label: str = "") -> list[Segment]:
    """Return each value for as long as it held. ``label``: what stands before it."""
    latest = versions[-MAX_SEGMENTS:]
    ends = [*(each.revision for each in latest[1:]), None]  # the last one still holds
    return [
        Segment(each.revision, end, f"{label}{short(each.value)}")
        for each, end in zip(latest, ends, strict=False)
        if each.value is not None
    ]


def change(version: Version) -> Sentence:
    """Say what a change has done."""
    if version.value is None:
        return say("change.deleted")
    return say("change.created" if version.is_new else "change.changed")
