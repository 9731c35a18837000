"""The versions of keys on the timeline."""

from collections.abc import Sequence
from typing import Final

from ....client.recipes.configuration.masking import Masker
from ...sentences import Sentence, say
from ...sources.versions import Version
from ...timeline import Segment
from ...values import masked_short

MAX_SEGMENTS: Final = 300
"""The most versions per key. More would be too narrow to tell apart, so the latest are shown."""


def segments(
    key: bytes, versions: Sequence[Version], mask: Masker, label: str = ""
) -> list[Segment]:
    """Return a segment for each value of a key. ``label`` precedes the value in its text."""
    latest = versions[-MAX_SEGMENTS:]
    ends = [*(each.revision for each in latest[1:]), None]
    return [
        Segment(each.revision, end, f"{label}{masked_short(key, each.value, mask)}")
        for each, end in zip(latest, ends, strict=False)
        if each.value is not None
    ]


def change(version: Version) -> Sentence:
    """Say whether a version created, changed or deleted its key."""
    if version.value is None:
        return say("change.deleted")
    return say("change.created" if version.is_new else "change.changed")
