"""An interval tree, implemented as a treap, that finds the key ranges containing a key."""

from collections.abc import Hashable, Iterator
from typing import TypeAlias

_Bound: TypeAlias = tuple[bool, bytes]
"""The sortable end of an interval: (False, end), or (True, b"") if it is unbounded."""


class _Node[Member: Hashable]:
    """An interval and its members.

    Invariants: smaller intervals are on the left, no child has a higher priority than its parent,
    and ``max_bound`` is the greatest bound in the subtree.
    """

    __slots__ = ("bound", "left", "max_bound", "members", "priority", "right", "start")

    def __init__(self, start: bytes, bound: _Bound) -> None:
        self.start = start
        self.bound = bound
        # The hash is salted per process, so clients cannot choose ranges that unbalance the tree.
        # No result depends on the tree's shape.
        self.priority = hash((start, bound))
        self.members: dict[Member, None] = {}
        self.left: _Node[Member] | None = None
        self.right: _Node[Member] | None = None
        self.max_bound = bound

    def update(self) -> None:
        """Recompute ``max_bound`` after the children changed."""
        self.max_bound = self.bound
        if self.left is not None and self.left.max_bound > self.max_bound:
            self.max_bound = self.left.max_bound
        if self.right is not None and self.right.max_bound > self.max_bound:
            self.max_bound = self.right.max_bound


class IntervalTree[Member: Hashable]:
    """Members indexed by key interval [start, end). An end of None means no upper bound."""

    def __init__(self) -> None:
        self._root: _Node[Member] | None = None

    def add(self, start: bytes, end: bytes | None, member: Member) -> None:
        """Add `member` to the interval."""
        self._root = _added(self._root, start, _bound_of(end), member)

    def remove(self, start: bytes, end: bytes | None, member: Member) -> None:
        """Remove `member` from the interval. Raises ``KeyError`` if it was never added."""
        self._root = _removed(self._root, start, _bound_of(end), member)

    def containing(self, key: bytes) -> Iterator[Member]:
        """Yield the members whose interval contains `key`, in the order of the intervals."""
        bound = (False, key)
        stack: list[_Node[Member]] = []
        node = self._root
        while True:
            while node is not None and node.max_bound > bound:
                stack.append(node)
                node = node.left
            if not stack or stack[-1].start > key:
                return
            node = stack.pop()
            if node.bound > bound:
                yield from node.members
            node = node.right

    def _check(self) -> None:
        _check_node(self._root)


def _bound_of(end: bytes | None) -> _Bound:
    return (True, b"") if end is None else (False, end)


def _added[Member: Hashable](
    node: _Node[Member] | None, start: bytes, bound: _Bound, member: Member
) -> _Node[Member]:
    if node is None:
        node = _Node(start, bound)
    if (start, bound) == (node.start, node.bound):
        node.members[member] = None
        return node
    if (start, bound) < (node.start, node.bound):
        node.left = child = _added(node.left, start, bound, member)
        if child.priority > node.priority:
            node.left, child.right = child.right, node
            node.update()
            node = child
    else:
        node.right = child = _added(node.right, start, bound, member)
        if child.priority > node.priority:
            node.right, child.left = child.left, node
            node.update()
            node = child
    node.update()
    return node


def _removed[Member: Hashable](
    node: _Node[Member] | None, start: bytes, bound: _Bound, member: Member
) -> _Node[Member] | None:
    if node is None:
        raise KeyError(start)
    if (start, bound) == (node.start, node.bound):
        del node.members[member]
        return node if node.members else _joined(node.left, node.right)
    if (start, bound) < (node.start, node.bound):
        node.left = _removed(node.left, start, bound, member)
    else:
        node.right = _removed(node.right, start, bound, member)
    node.update()
    return node


def _joined[Member: Hashable](
    left: _Node[Member] | None, right: _Node[Member] | None
) -> _Node[Member] | None:
    """Merge two trees, where every interval in `left` precedes every interval in `right`."""
    if left is None or right is None:
        return left or right
    if left.priority >= right.priority:
        left.right = _joined(left.right, right)
        left.update()
        return left
    right.left = _joined(left, right.left)
    right.update()
    return right


def _check_node[Member: Hashable](node: _Node[Member] | None) -> list[tuple[bytes, _Bound]]:
    """Check the invariants of the subtree; return its intervals in order."""
    if node is None:
        return []
    for child in (node.left, node.right):
        assert child is None or child.priority <= node.priority
    assert node.members
    here = [*_check_node(node.left), (node.start, node.bound), *_check_node(node.right)]
    assert here == sorted(set(here))
    assert node.max_bound == max(bound for _, bound in here)
    return here
