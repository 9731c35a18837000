"""The revisions of one key, grouped into generations.

A generation lasts from the creation of the key to its tombstone. The last generation is open, and
is empty while the key does not exist:

    put@2  put@5  delete@6  put@9      ->    [[2, 5, 6(tombstone)], [9]]
    compact(5)                         ->    [[5, 6(tombstone)], [9]]
    compact(6)                         ->    [[6(tombstone)], [9]]
    compact(7)                         ->    [[9]]

:meth:`KeyIndex._check` verifies these invariants:

- There is at least one generation. All but the last are non-empty and end with a tombstone.
- Revisions increase within a generation and across generations.
- ``version`` is 0 if the open generation is empty, and at least its length otherwise.
"""

from bisect import bisect_left
from operator import itemgetter
from typing import Final

from .revision import REVISION_KEY_BYTES, RevisionKey, main_of, revision_key

_oldest: Final = itemgetter(0)
_newest: Final = itemgetter(-1)


class KeyIndex:
    """The revisions of one key, newest last."""

    __slots__ = ("created", "generations", "version")

    def __init__(self) -> None:
        self.created: int = 0
        """The main revision that started the open generation; 0 if that generation is empty."""
        self.version: int = 0
        """The number of puts in the open generation, including compacted ones."""
        self.generations: list[list[RevisionKey]] = [[]]

    @classmethod
    def restored(cls, revision: RevisionKey, created: int, version: int) -> KeyIndex:
        """Return the index of a key whose revisions before `revision` are compacted."""
        index = cls()
        index.created, index.version = created, version
        index.generations[0].append(revision)
        return index

    @classmethod
    def restored_tombstone(cls, revision: RevisionKey) -> KeyIndex:
        """Return the index of a key whose only remaining revision is a tombstone."""
        index = cls()
        index.generations.insert(0, [revision])
        return index

    @property
    def is_empty(self) -> bool:
        """Whether the key has no revisions left."""
        return len(self.generations) == 1 and not self.generations[0]

    def put(self, revision: RevisionKey) -> tuple[int, int]:
        """Add a put, the newest revision; return the key's create revision and version."""
        if not self.version:
            self.created = main_of(revision)
        self.version += 1
        self.generations[-1].append(revision)
        return self.created, self.version

    def end_generation(self, tombstone: RevisionKey) -> None:
        """Add a tombstone; the key must exist."""
        self.generations[-1].append(tombstone)
        self.generations.append([])
        self.created = self.version = 0

    def newest(self) -> RevisionKey | None:
        """Return the revision of the key's current value, or None if the key does not exist."""
        generation = self.generations[-1]
        return generation[-1] if generation else None

    def newest_before(self, bound: RevisionKey) -> RevisionKey | None:
        """Return the revision of the key's value just before `bound`, or None."""
        generations = self.generations
        position = self._generation_before(bound)
        if position is None:
            return None
        generation = generations[position]
        count = bisect_left(generation, bound)
        ended = count == len(generation) and position < len(generations) - 1
        return None if ended else generation[count - 1]

    def is_deleted_in(self, main: int) -> bool:
        """Return whether the key's newest tombstone belongs to revision `main`."""
        return len(self.generations) > 1 and main_of(self.generations[-2][-1]) == main

    def compact(self, main: int) -> list[RevisionKey]:
        """Drop the revisions that no read at `main` or later needs; return those kept up to `main`.

        The key keeps its value at `main`. It also keeps the first tombstone that `main` itself
        wrote, for watchers that start there, as in etcd since 3.4.34 and 3.5.16.
        """
        generations, bound = self.generations, revision_key(main + 1)
        last = len(generations) - 1
        ended = bisect_left(generations, bound, hi=last, key=_newest)
        first = bisect_left(generations, revision_key(main), hi=ended, key=_newest)
        kept = generations[first][-1:] if first < ended else []
        generation = generations[ended]
        generations[:ended] = [kept[:]] if kept else []
        if count := bisect_left(generation, bound):
            del generation[: count - 1]
            kept.append(generation[0])
        return kept

    def _generation_before(self, bound: RevisionKey) -> int | None:
        """Return the position of the newest generation that began before `bound`."""
        generations = self.generations
        used = len(generations) if generations[-1] else len(generations) - 1
        count = bisect_left(generations, bound, hi=used, key=_oldest)
        return count - 1 if count else None

    def _check(self) -> None:
        assert self.generations
        assert all(self.generations[:-1])
        revisions = [revision for generation in self.generations for revision in generation]
        assert revisions == sorted(set(revisions))
        assert all(len(revision) == REVISION_KEY_BYTES for revision in revisions)
        assert (self.version == 0) == (not self.generations[-1])
        assert self.version >= len(self.generations[-1])
        assert (self.created == 0) == (self.version == 0)
