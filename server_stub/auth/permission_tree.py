"""A model of the interval tree in which etcd looks up permissions.

For well-formed ranges, etcd's lookup is plain set containment, which :class:`.keys.KeySet` computes
faster. For an inverted range, whose end precedes its key, the search skips some subtrees, so the
result depends on the shape of the tree. A transaction with such a range is applied or rejected as a
whole, so every member must get the same result. The same holds for the malformed permissions that
early etcd releases stored.

The tree is a red-black tree (Cormen et al., Introduction to Algorithms, chapters 13 and 14) that
receives the permissions in etcd's order. Source of the search rules: etcd's pkg/adt.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Final, TypeAlias

FROM_KEY: Final = b"\0"
"""The ``range_end`` of a range without an upper bound."""

_Bound: TypeAlias = tuple[bool, bytes]
"""A key in etcd's order for intervals, in which the empty key is greater than all others."""
_LEFT: Final = False
_RIGHT: Final = True


@dataclass(slots=True, eq=False)
class _Node:
    begin: _Bound
    end: _Bound
    max_end: _Bound
    """The greatest end in this subtree; set once the tree is complete."""
    is_red: bool = True
    children: list[_Node | None] = field(default_factory=lambda: [None, None])


class PermissionTree:
    """An immutable tree of ``(key, range_end)`` pairs."""

    def __init__(self, ranges: Iterable[tuple[bytes, bytes]], *, orders_by_end: bool) -> None:
        """Build the tree.

        Args:
            ranges: The permissions, by role name and then in each role's order.
            orders_by_end: Whether ranges with the same key are ordered by their ends, as in etcd
                3.7. Earlier releases keep them in insertion order.
        """
        self._orders_by_end = orders_by_end
        self._root: _Node | None = None
        for key, range_end in ranges:
            begin, end = _bounds(key, range_end)
            self._root = self._insert(self._root, _Node(begin, end, end))
            self._root.is_red = False
        if self._root is not None:
            _set_max_end(self._root)

    def covers(self, key: bytes, range_end: bytes) -> bool:
        """Return whether etcd permits access to a key or range."""
        begin, end = _bounds(key, range_end)
        if not range_end:
            return self._has_overlap(begin, end)
        found = _search(self._root, begin, end)
        first = next(found, None)
        if first is None or first.begin > begin:
            return False
        reach = first.end
        for node in found:
            if node.begin > reach:
                return False
            reach = max(reach, node.end)
        return reach >= end

    def _has_overlap(self, begin: _Bound, end: _Bound) -> bool:
        node = self._root
        while node is not None and _compare(begin, end, node.begin, node.end):
            left, right = node.children
            node = left if left is not None and left.max_end > begin else right
        return node is not None

    def _insert(self, top: _Node | None, new: _Node) -> _Node:
        """Insert a node below `top`, and return the root of the rebalanced subtree."""
        if top is None:
            return new
        if self._orders_by_end:
            side = (new.begin, new.end) >= (top.begin, top.end)
        else:
            side = new.begin >= top.begin
        child = top.children[side] = self._insert(top.children[side], new)
        if not child.is_red or not any(map(_is_red, child.children)):
            return top
        sibling = top.children[not side]
        top.is_red = True
        if sibling is not None and sibling.is_red:
            child.is_red = sibling.is_red = False
            return top
        if _is_red(child.children[not side]):
            top.children[side] = _lift(child, not side)
        top = _lift(top, side)
        top.is_red = False
        return top


def _bounds(key: bytes, range_end: bytes) -> tuple[_Bound, _Bound]:
    end = b"" if range_end == FROM_KEY else range_end or key + b"\0"
    return (not key, key), (not end, end)


def _is_red(node: _Node | None) -> bool:
    return node is not None and node.is_red


def _lift(top: _Node, side: bool) -> _Node:
    """Rotate the child on `side` above `top`, and return that child."""
    child = top.children[side]
    assert child is not None
    top.children[side], child.children[not side] = child.children[not side], top
    return child


def _set_max_end(node: _Node) -> _Bound:
    node.max_end = max([node.end, *(_set_max_end(child) for child in node.children if child)])
    return node.max_end


def _compare(begin: _Bound, end: _Bound, other_begin: _Bound, other_end: _Bound) -> int:
    """Return -1 if an interval lies before the other, 1 if it lies after, and 0 if they overlap."""
    if begin < other_begin and end <= other_begin:
        return -1
    return 1 if begin >= other_end else 0


def _search(node: _Node | None, begin: _Bound, end: _Bound) -> Iterator[_Node]:
    """Yield the overlapping nodes that etcd's search reaches, in order."""
    if node is None:
        return
    position = _compare(begin, end, node.begin, node.end)
    if position > 0 and _compare(node.begin, node.max_end, begin, end):
        return  # for an inverted range, this can skip a subtree that contains its key
    yield from _search(node.children[_LEFT], begin, end)
    if position == 0:
        yield node
    if position >= 0:
        yield from _search(node.children[_RIGHT], begin, end)
