"""Ranges of keys: a single key, a prefix or the whole keyspace."""

from collections.abc import Iterable
from dataclasses import dataclass

from ..client.keys import FROM_KEY, prefix_end


@dataclass(frozen=True, slots=True)
class KeyRange:
    """The keys from ``start`` up to, but not including, ``end``."""

    start: bytes
    end: bytes
    """``\\0`` means that the range has no upper bound."""

    @classmethod
    def one(cls, key: bytes) -> KeyRange:
        return cls(key, key + b"\0")

    @classmethod
    def prefix(cls, prefix: bytes) -> KeyRange:
        """Return the range of a prefix. The empty prefix covers all keys."""
        return cls(prefix or b"\0", prefix_end(prefix))

    def __contains__(self, key: bytes) -> bool:
        return self.start <= key and (self.end == FROM_KEY or key < self.end)

    def reaches(self, key: bytes) -> bool:
        """Check whether this range overlaps or touches a later one that starts at ``key``."""
        return self.end == FROM_KEY or key <= self.end

    def part(self, other: KeyRange) -> KeyRange | None:
        """Return the intersection of two ranges, or None if it is empty."""
        ends = [each.end for each in (self, other) if each.end != FROM_KEY]
        both = KeyRange(max(self.start, other.start), min(ends, default=FROM_KEY))
        return both if both.end == FROM_KEY or both.start < both.end else None

    def relative_to(self, prefix: bytes) -> KeyRange | None:
        """Return the part inside a namespace without its prefix, or None if there is none."""
        part = self.part(KeyRange(prefix + b"\0", prefix_end(prefix)))
        if part is None:
            return None
        end = FROM_KEY if part.end == prefix_end(prefix) else part.end.removeprefix(prefix)
        return KeyRange(part.start.removeprefix(prefix), end)

    def is_within(self, ranges: Iterable[KeyRange]) -> bool:
        """Check whether any one of the ranges contains this whole range."""
        return any(each.part(self) == self for each in ranges)


ALL_KEYS = KeyRange.prefix(b"")


def merged(ranges: Iterable[KeyRange]) -> list[KeyRange]:
    """Merge overlapping and adjacent ranges, and return them in key order."""
    found: list[KeyRange] = []
    for each in sorted(ranges, key=lambda each: each.start):
        if not found or not found[-1].reaches(each.start):
            found.append(each)
        elif found[-1].end != FROM_KEY and (each.end == FROM_KEY or each.end > found[-1].end):
            found[-1] = KeyRange(found[-1].start, each.end)
    return found
