"""Bounded sets that recognize texts by their hashes, and so keep no copy of a secret."""

from collections import OrderedDict, defaultdict
from collections.abc import Callable, Hashable
from typing import Final

MAX_FINGERPRINTS: Final = 50_000
"""Bounds each set to about 12 MB. Every load renews the fingerprints of its secrets."""
HEAD_LENGTH: Final = 6
"""The length of the shortest text that can be searched for."""


class Fingerprints:
    """The most recently added items. It needs no lock, because each operation is atomic."""

    def __init__(self, limit: int = MAX_FINGERPRINTS) -> None:
        self._limit = limit
        self._hashes: OrderedDict[int, tuple[int, int] | None] = OrderedDict()
        """For a searchable text, the value is the hash of its head, and its length."""

    def __bool__(self) -> bool:
        return bool(self._hashes)

    def __contains__(self, item: Hashable) -> bool:
        return hash(item) in self._hashes

    def add(self, item: Hashable) -> None:
        """Add an item that is recognized only as a whole."""
        self._store(hash(item), None)

    def add_searchable(self, text: str) -> None:
        """Add a text of at least ``HEAD_LENGTH`` characters, to be found inside other texts."""
        self._store(hash(text), (hash(text[:HEAD_LENGTH]), len(text)))

    def searcher(self) -> Callable[[str], bool]:
        """Return a test for whether a text contains a searchable one.

        The test makes one pass over the text, however many fingerprints there are.
        """
        hashes = dict(self._hashes.copy())
        lengths: dict[int, set[int]] = defaultdict(set)
        for head, length in filter(None, hashes.values()):
            lengths[head].add(length)

        def search(text: str) -> bool:
            for start in range(len(text) - HEAD_LENGTH + 1) if lengths else ():
                for length in lengths.get(hash(text[start : start + HEAD_LENGTH]), ()):
                    if hash(text[start : start + length]) in hashes:
                        return True
            return False

        return search

    def clear(self) -> None:
        """Remove all items."""
        self._hashes.clear()

    def _store(self, key: int, value: tuple[int, int] | None) -> None:
        self._hashes[key] = value
        self._hashes.move_to_end(key)
        if len(self._hashes) > self._limit:
            self._hashes.popitem(last=False)
