"""What a screen shows along the line of time.

Positions are revisions, or times as :func:`.sentences.when` returns them. The page places them.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal, TypeAlias

from .sentences import Sentence

Position: TypeAlias = int | Mapping[str, object]
Tone: TypeAlias = Literal["quiet", "live", "warn"]


@dataclass(frozen=True, slots=True)
class Segment:
    """Something that held for a while."""

    start: Position
    end: Position | None = None
    """None: it still does."""
    text: str | Sentence = ""
    look: Tone = "quiet"
    ended_badly: bool = False


@dataclass(frozen=True, slots=True)
class Lane:
    """One line of its own: a member, an instance, a key."""

    label: str = ""
    segments: Sequence[Segment] = ()
    dots: Sequence[Position] = ()


@dataclass(frozen=True, slots=True)
class Run:
    """From when on an instance runs a release."""

    start: Position
    release: int | None


@dataclass(frozen=True, slots=True)
class Mark:
    """A change that people may want to go to."""

    position: Position
    text: Sentence


@dataclass(frozen=True, slots=True)
class Timeline:
    """The upper half of the line: ``lanes``, or ``bands`` of releases."""

    lanes: Sequence[Lane] = ()
    bands: Sequence[Sequence[Run]] = ()
    marks: Sequence[Mark] = ()
    label: Sentence = field(default_factory=list)
    """What the lanes are, where they have no labels."""
    empty: Sentence = field(default_factory=list)
    """What to say instead of lanes."""
    since: int = 0
    """The first revision that was looked through; 0: all that are left."""
    progress: float | None = None
    """The share of the history that was looked through; None: it is done."""
