"""A sorted mapping, stored like the leaves of a B+tree."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator
from itertools import accumulate, chain
from typing import Final

MAX_LEAF_KEYS: Final = 512
_FEW_LEAVES: Final = 16
"""A count over at most this many leaves adds up their sizes instead of using the offsets."""


class SortedMap[V]:
    """A mapping that iterates in key order.

    A leaf is a list of keys and a list of values. Each pair therefore costs only two references,
    and lookups, insertions and copies use fast list operations. There are no inner nodes, because a
    million keys need only a few thousand leaves.

    A range is [first, end), and an `end` of None means no upper bound. Iterators copy one leaf at a
    time, so do not keep one while keys are added or removed.
    """

    def __init__(self, max_leaf_keys: int = MAX_LEAF_KEYS) -> None:
        self._max_leaf_keys = max_leaf_keys
        self._starts = [b""]
        """A lower bound for each leaf, which is greater than every key in the earlier leaves."""
        self._keys: list[list[bytes]] = [[]]
        self._values: list[list[V]] = [[]]
        self._length = 0
        self._offsets: list[int] | None = None
        """The number of keys before each leaf; computed on demand after the keys change."""

    def __len__(self) -> int:
        return self._length

    def __contains__(self, key: bytes) -> bool:
        keys, _, at = self._find(key)
        return at < len(keys) and keys[at] == key

    def __getitem__(self, key: bytes) -> V:
        keys, values, at = self._find(key)
        if at < len(keys) and keys[at] == key:
            return values[at]
        raise KeyError(key)

    def get(self, key: bytes) -> V | None:
        """Return the value of a key, or None."""
        keys, values, at = self._find(key)
        return values[at] if at < len(keys) and keys[at] == key else None

    def __setitem__(self, key: bytes, value: V) -> None:
        keys, values, at = self._find(key)
        if at < len(keys) and keys[at] == key:
            values[at] = value
        else:
            self._insert(key, value, keys, values, at)

    def add(self, key: bytes, value: V) -> V | None:
        """Insert a new key and return None, or return the value of an existing key unchanged."""
        keys, values, at = self._find(key)
        if at < len(keys) and keys[at] == key:
            return values[at]
        self._insert(key, value, keys, values, at)
        return None

    def __delitem__(self, key: bytes) -> None:
        keys, values, at = self._find(key)
        if at == len(keys) or keys[at] != key:
            raise KeyError(key)
        del keys[at], values[at]
        self._length -= 1
        self._offsets = None
        if len(keys) < self._max_leaf_keys // 4:
            self._join(bisect_right(self._starts, key) - 1)

    def __iter__(self) -> Iterator[bytes]:
        return chain.from_iterable(self._keys)

    def items(self, first: bytes = b"", end: bytes | None = None) -> Iterator[tuple[bytes, V]]:
        """Yield the pairs of a range."""
        return chain.from_iterable(zip(*leaf, strict=True) for leaf in self._leaves(first, end))

    def reversed_items(self, first: bytes, end: bytes | None) -> Iterator[tuple[bytes, V]]:
        """Yield the pairs of a range, last key first."""
        leaves = self._leaves(first, end, descending=True)
        pairs = (zip(reversed(keys), reversed(values), strict=True) for keys, values in leaves)
        return chain.from_iterable(pairs)

    def values(self, first: bytes = b"", end: bytes | None = None) -> Iterator[V]:
        """Yield the values of a range."""
        return chain.from_iterable(values for _, values in self._leaves(first, end))

    def count(self, first: bytes, end: bytes | None = None) -> int:
        """Return the number of keys in a range, without iterating over them."""
        if end is not None and end <= first:
            return 0
        leaf, at = self._locate(first)
        last, stop = self._locate(end)
        if last - leaf <= _FEW_LEAVES:
            return sum(map(len, self._keys[leaf:last])) - at + stop
        offsets = self._leaf_offsets()
        return offsets[last] + stop - offsets[leaf] - at

    def key_at(self, position: int) -> bytes:
        """Return the key that has `position` keys before it."""
        offsets = self._leaf_offsets()
        leaf = bisect_right(offsets, position) - 1
        return self._keys[leaf][position - offsets[leaf]]

    def _leaf_offsets(self) -> list[int]:
        if self._offsets is None:
            self._offsets = list(accumulate(map(len, self._keys), initial=0))
        return self._offsets

    def _find(self, key: bytes) -> tuple[list[bytes], list[V], int]:
        """Return the leaf for a key, and the key's position or insertion point in it."""
        leaf = bisect_right(self._starts, key) - 1
        keys = self._keys[leaf]
        return keys, self._values[leaf], bisect_left(keys, key)

    def _insert(self, key: bytes, value: V, keys: list[bytes], values: list[V], at: int) -> None:
        keys.insert(at, key)
        values.insert(at, value)
        self._length += 1
        self._offsets = None
        if len(keys) > self._max_leaf_keys:
            self._split(bisect_right(self._starts, key) - 1)

    def _locate(self, key: bytes | None) -> tuple[int, int]:
        """Return the leaf number and the position for a key. None sorts after all keys."""
        if key is None:
            return len(self._keys) - 1, len(self._keys[-1])
        leaf = bisect_right(self._starts, key) - 1
        return leaf, bisect_left(self._keys[leaf], key)

    def _leaves(
        self, first: bytes, end: bytes | None, *, descending: bool = False
    ) -> Iterator[tuple[list[bytes], list[V]]]:
        """Yield the part of each leaf that is in a range."""
        first_leaf, start = self._locate(first)
        last_leaf, stop = self._locate(end)
        leaves = range(first_leaf, last_leaf + 1)
        for leaf in reversed(leaves) if descending else leaves:
            part = slice(start if leaf == first_leaf else 0, stop if leaf == last_leaf else None)
            yield self._keys[leaf][part], self._values[leaf][part]

    def _split(self, leaf: int) -> None:
        """Split a leaf in half."""
        keys, values, half = self._keys[leaf], self._values[leaf], self._max_leaf_keys // 2
        self._starts.insert(leaf + 1, keys[half])
        self._keys.insert(leaf + 1, keys[half:])
        self._values.insert(leaf + 1, values[half:])
        del keys[half:], values[half:]

    def _join(self, leaf: int) -> None:
        """Merge a leaf with a neighbor if both are small or either is empty.

        An empty leaf must be merged now, because no later deletion would visit it.
        """
        left = max(leaf - 1, 0)
        right = left + 1
        if right == len(self._keys):
            return
        sizes = len(self._keys[left]), len(self._keys[right])
        if sum(sizes) <= self._max_leaf_keys // 2 or 0 in sizes:
            self._keys[left] += self._keys.pop(right)
            self._values[left] += self._values.pop(right)
            del self._starts[right]

    def _check(self) -> None:
        assert self._starts[0] == b""
        assert len(self._starts) == len(self._keys) == len(self._values)
        assert all(self._keys) or len(self._keys) == 1
        assert list(self) == sorted(set(self))
        assert len(list(self)) == self._length
        ends = [*self._starts[1:], None]
        for start, end, keys, values in zip(
            self._starts, ends, self._keys, self._values, strict=True
        ):
            assert len(keys) == len(values)
            assert len(values) <= self._max_leaf_keys
            assert all(start <= key and (end is None or key < end) for key in keys)
