"""Language-independent sentences.

Python chooses a sentence by its key, and the page looks up the wording in page/text/.
"""

from collections.abc import Mapping, Sequence
from typing import TypeAlias

Value: TypeAlias = str | int | float | Mapping[str, object] | Sequence[object]
Sentence: TypeAlias = list[Value]
"""The key of a text, followed by the values to insert."""


def say(name: str, *values: Value) -> Sentence:
    """Build a sentence, such as ``say("keys.count", 7)``."""
    return [name, *values]


def at(revision: int, *, exactly: bool = False) -> Mapping[str, object]:
    """Return a sentence value that the page formats as the time of a revision, if that is known.

    With ``exactly``, the page also shows the revision number.
    """
    return {"revision": revision, "exactly": exactly}


def when(seconds: float) -> Mapping[str, object]:
    """Return a sentence value that the page formats as a time, given a Unix timestamp."""
    return {"time": round(seconds * 1000)}
