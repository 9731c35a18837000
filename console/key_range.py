"""Keys next to each other: one, those with a prefix, or all."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from ..client.keys import FROM_KEY, prefix_end


@dataclass(frozen=True, slots=True)
class KeyRange:
    """The keys from ``start`` to ``end``, which is not included."""

    start: bytes
    end: bytes
    """``\\0``: there is no end."""

    @classmethod
    def one(cls, key: bytes) -> KeyRange:
        return cls(key, key + b"\0")

    @classmethod
    def prefix(cls, prefix: bytes) -> KeyRange:
        """Return the keys that begin with a prefix; with an empty one that is all of them."""
        return cls(prefix or b"\0", prefix_end(prefix))

    def __contains__(self, key: bytes) -> bool:
        return self.start <= key and (self.end == FROM_KEY or key < self.end)

    def reaches(self, key: bytes) -> bool:
        """Whether no key is between this range and a later one."""
        return self.end == FROM_KEY or key <= self.end

    def part(self, other: KeyRange) -> KeyRange | None:
        """Return the keys that are in both; None: there can be none."""
        ends = [each.end for each in (self, other) if each.end != FROM_KEY]
        both = KeyRange(max(self.start, other.start), min(ends, default=FROM_KEY))
        return both if both.end == FROM_KEY or both.start < both.end else None

    def is_within(self, ranges: Iterable[KeyRange]) -> bool:
        """Whether one of some ranges has all of these keys."""
        return any(each.part(self) == self for each in ranges)


ALL_KEYS = KeyRange.prefix(b"")


def merged(ranges: Iterable[KeyRange]) -> list[KeyRange]:
    """Return the fewest ranges with the same keys, in their order."""
    found: list[KeyRange] = []
    for each in sorted(ranges, key=lambda each: each.start):
        if not found or not found[-1].reaches(each.start):
            found.append(each)
        elif found[-1].end != FROM_KEY and (each.end == FROM_KEY or each.end > found[-1].end):
            found[-1] = KeyRange(found[-1].start, each.end)
    return found
