"""Bounded sets that recognize texts by their hashes, and so keep no copy of a secret."""

import re
from collections import OrderedDict, defaultdict
from collections.abc import Callable, Hashable
from typing import Final, NamedTuple

MAX_FINGERPRINTS: Final = 50_000
"""Bounds each set to about 13 MB. Every load renews the fingerprints of its secrets."""
HEAD_LENGTH: Final = 6
"""The length of the shortest text that can be searched for."""


class _Shape(NamedTuple):
    """The clues to where a text starts and ends inside another."""

    initial: str
    head_hash: int
    length: int


class Fingerprints:
    """The most recently added items. It needs no lock, because each operation is atomic."""

    def __init__(self, limit: int = MAX_FINGERPRINTS) -> None:
        self._limit = limit
        self._hashes: OrderedDict[int, _Shape | None] = OrderedDict()

    def __bool__(self) -> bool:
        return bool(self._hashes)

    def __contains__(self, item: Hashable) -> bool:
        return hash(item) in self._hashes

    def add(self, item: Hashable) -> None:
        """Add an item that is recognized only as a whole."""
        self._store(hash(item), None)

    def add_searchable(self, text: str) -> None:
        """Add a text of at least ``HEAD_LENGTH`` characters, to be found inside other texts."""
        self._store(hash(text), _Shape(text[0], hash(text[:HEAD_LENGTH]), len(text)))

    def searcher(self) -> Callable[[str], bool]:
        """Return a test for whether a text contains a searchable one.

        The test makes one pass over the text, however many fingerprints there are.
        """
        hashes = dict(self._hashes.copy())
        shapes = [shape for shape in hashes.values() if shape is not None]
        if not shapes:
            return lambda _: False
        lengths: dict[int, set[int]] = defaultdict(set)
        for shape in shapes:
            lengths[shape.head_hash].add(shape.length)
        initials = re.escape("".join({shape.initial for shape in shapes}))
        starts = re.compile(f"[{initials}]")

        def search(text: str) -> bool:
            for start in map(re.Match.start, starts.finditer(text)):
                for length in lengths.get(hash(text[start : start + HEAD_LENGTH]), ()):
                    if hash(text[start : start + length]) in hashes:
                        return True
            return False

        return search

    def clear(self) -> None:
        """Remove all items."""
        self._hashes.clear()

    def _store(self, key: int, value: _Shape | None) -> None:
        self._hashes[key] = value
        self._hashes.move_to_end(key)
        if len(self._hashes) > self._limit:
            self._hashes.popitem(last=False)
