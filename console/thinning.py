"""Fewer notes that tell almost the same times. No I/O."""

from __future__ import annotations

from collections.abc import Sequence
from math import inf
from typing import Final

from .notes_file import Note

ERROR_SECONDS: Final = 1.0
ERROR_SHARE: Final = 0.002
"""By how much a revision's time may move: by a second, or by this share of its age."""
SPACING_SHARE: Final = 0.05
"""How far apart notes may be, as a share of their age: the line of time draws the writes."""


def thinned(notes: Sequence[Note], now: float) -> list[Note]:
    """Return the notes without those that lie on the line between their neighbours.

    So a cluster that writes steadily needs few, and one that writes seldom keeps the time of each
    change. This is the swinging door algorithm, from the latest note backwards.
    """
    kept = list(notes[-1:])
    least, most = 0.0, inf  # seconds a revision, of the lines that pass all notes left out
    for position in range(len(notes) - 2, -1, -1):
        note, later = notes[position], notes[position + 1]
        error = max(ERROR_SECONDS, ERROR_SHARE * (now - note.seconds))
        is_gap = later.is_after_gap and later.seconds - note.seconds > error
        if later is not kept[-1] and (
            is_gap
            or not least <= _pace(note, kept[-1]) <= most
            or kept[-1].seconds - note.seconds > SPACING_SHARE * (now - kept[-1].seconds)
        ):
            kept.append(later if is_gap else Note(later.revision, later.seconds))
            least, most = 0.0, inf
        if is_gap or not position:
            kept.append(note)
        else:
            least = max(least, _pace(note, kept[-1], -error))
            most = min(most, _pace(note, kept[-1], error))
    return kept[::-1]


def _pace(earlier: Note, later: Note, error_seconds: float = 0.0) -> float:
    """Return the seconds that each revision between two notes has taken."""
    seconds = later.seconds - earlier.seconds + error_seconds
    revisions = later.revision - earlier.revision
    return seconds / revisions if revisions else inf if seconds > 0 else 0.0
