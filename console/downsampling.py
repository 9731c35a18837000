"""Downsampling of notes with a bounded error in revision times. No I/O."""

from collections.abc import Sequence
from math import inf
from typing import Final

from .notes_file import Note

ERROR_SECONDS: Final = 1.0
ERROR_SHARE: Final = 0.002
"""A revision's time may shift by ``ERROR_SECONDS`` or this share of its age, whichever is more."""
SPACING_SHARE: Final = 0.05
"""The maximum distance between notes as a share of their age, so the write rate stays visible."""


def downsampled(notes: Sequence[Note], now: float) -> list[Note]:
    """Drop the notes that linear interpolation between their neighbors can replace.

    A cluster with a steady write rate needs few notes, and one with rare writes keeps the time of
    each. This is the swinging door algorithm, applied from the latest note backward.
    """
    kept = list(notes[-1:])
    min_pace, max_pace = 0.0, inf  # The slopes that fit all dropped notes
    for position in range(len(notes) - 2, -1, -1):
        note, later = notes[position], notes[position + 1]
        error = max(ERROR_SECONDS, ERROR_SHARE * (now - note.seconds))
        is_gap = later.is_after_gap and later.seconds - note.seconds > error
        if later is not kept[-1] and (
            is_gap
            or not min_pace <= _pace(note, kept[-1]) <= max_pace
            or kept[-1].seconds - note.seconds > SPACING_SHARE * (now - kept[-1].seconds)
        ):
            kept.append(later if is_gap else Note(later.revision, later.seconds))
            min_pace, max_pace = 0.0, inf
        if is_gap or not position:
            kept.append(note)
        else:
            min_pace = max(min_pace, _pace(note, kept[-1], -error))
            max_pace = min(max_pace, _pace(note, kept[-1], error))
    return kept[::-1]


def _pace(earlier: Note, later: Note, error_seconds: float = 0.0) -> float:
    """Return the average seconds per revision between two notes."""
    seconds = later.seconds - earlier.seconds + error_seconds
    revisions = later.revision - earlier.revision
    return seconds / revisions if revisions else inf if seconds > 0 else 0.0
