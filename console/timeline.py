"""The data that a screen draws on the timeline.

A position is a revision, or a time from :func:`.sentences.when`. The page converts it to pixels.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal, TypeAlias

from .sentences import Sentence

Position: TypeAlias = int | Mapping[str, object]
Tone: TypeAlias = Literal["quiet", "live", "warn"]


@dataclass(frozen=True, slots=True)
class Segment:
    """A state that lasted from one position to another."""

    start: Position
    end: Position | None = None
    """None if the state still lasts."""
    text: str | Sentence = ""
    look: Tone = "quiet"
    ended_badly: bool = False


@dataclass(frozen=True, slots=True)
class Lane:
    """One row of the timeline, such as a member, an instance or a key."""

    label: str = ""
    segments: Sequence[Segment] = ()
    dots: Sequence[Position] = ()


@dataclass(frozen=True, slots=True)
class Run:
    """The position at which an instance started to run a release."""

    start: Position
    release: int | None


@dataclass(frozen=True, slots=True)
class Mark:
    """A change that the user can jump to."""

    position: Position
    text: Sentence


@dataclass(frozen=True, slots=True)
class Timeline:
    """The upper half of the timeline: either ``lanes``, or ``bands`` of releases."""

    lanes: Sequence[Lane] = ()
    bands: Sequence[Sequence[Run]] = ()
    marks: Sequence[Mark] = ()
    label: Sentence = field(default_factory=list)
    """The caption to show if the lanes are unlabeled or too many to name."""
    empty: Sentence = field(default_factory=list)
    """The text to show instead of lanes."""
    since: int = 0
    """The oldest revision that was scanned, or 0 if the whole history was."""
    progress: float | None = None
    """The fraction of the history scanned so far, or None if the scan is complete."""
