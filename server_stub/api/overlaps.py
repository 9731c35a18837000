"""Detection of transactions that write a key twice, in near-linear time.

The verdicts are those of ``checkIntervals`` in etcd's ``v3rpc/key.go``. etcd goes through a branch
in this order: its deletes, its nested transactions, its puts. A put is a duplicate if an earlier
put has its key or an earlier delete covers it. It follows that:

- Deletes may overlap each other.
- A put in a nested transaction does not conflict with a delete in a later nested transaction.
- A delete that ends before it starts covers nothing. That includes the range end ``\\0``, which
  elsewhere means "all following keys".

The two branches of a transaction exclude each other, so they do not see each other's writes.
"""

from bisect import bisect_left
from collections.abc import Iterator
from dataclasses import dataclass, field

from ...protos.errors import DUPLICATE_KEY, Refused
from ..mvcc.slices import Pacer, Work


@dataclass(slots=True)
class Branch:
    """The writes of one branch of a transaction."""

    puts: list[bytes] = field(default_factory=list)
    deletes: list[tuple[bytes, bytes]] = field(default_factory=list)
    """Half-open key ranges."""
    nested: list[tuple[Branch, Branch]] = field(default_factory=list)
    size: int = 0
    """The number of operations, including those of nested transactions."""

    def walk(self) -> Iterator[Branch]:
        """Yield this branch and every branch nested in it, in no particular order."""
        pending: list[Branch] = [self]
        while pending:
            branch = pending.pop()
            yield branch
            for pair in branch.nested:
                pending.extend(pair)


def check_overlaps(branch: Branch, pacer: Pacer) -> Work[None]:
    """Raise ``Refused(DUPLICATE_KEY)`` if `branch` puts a key twice, or puts and deletes it.

    Recurses once per level of nesting, which the caller must have limited.
    """
    keys: set[bytes] = set()
    puts = deletes = 0
    for each in branch.walk():
        keys.update(each.puts)
        puts += len(each.puts)
        deletes += len(each.deletes)
        if pacer.is_due(1 + len(each.puts)):
            yield
    if puts > len(keys) or (puts and deletes):
        yield from _VisibleWrites(sorted(keys), pacer).check(branch)


class _VisibleWrites:
    """The puts and deletes that the next put must not overlap."""

    def __init__(self, sorted_keys: list[bytes], pacer: Pacer) -> None:
        self._keys = sorted_keys
        self._pacer = pacer
        self._puts: dict[bytes, int] = {}
        """The number of visible puts of each key."""
        self._deletes = [0] * (len(sorted_keys) + 1)
        """A Fenwick tree. The sum up to a key's rank counts the visible deletes of that key."""

    def check(self, branch: Branch) -> Work[None]:
        """Check the puts of `branch`, and make its writes visible."""
        self._count_deletes(branch, 1)
        for first, second in branch.nested:
            # Hide one branch while the other is checked. Choosing the smaller one means that a
            # write is hidden at most log2(n) times, however deep it is nested.
            if first.size > second.size:
                first, second = second, first
            yield from self.check(first)
            yield from self._count_all(first, -1)
            yield from self.check(second)
            yield from self._count_all(first, 1)
        for key in branch.puts:
            if self._puts.get(key) or self._is_deleted(key):
                raise Refused(DUPLICATE_KEY)
            self._puts[key] = 1
        if self._pacer.is_due(1 + len(branch.puts) + len(branch.deletes)):
            yield

    def _count_all(self, branch: Branch, change: int) -> Work[None]:
        """Show (1) or hide (-1) the writes of a checked branch, including nested ones."""
        for each in branch.walk():
            self._count_deletes(each, change)
            for key in each.puts:
                self._puts[key] += change
            if self._pacer.is_due(1 + len(each.puts) + len(each.deletes)):
                yield

    def _count_deletes(self, branch: Branch, change: int) -> None:
        for start, end in branch.deletes:
            first, stop = bisect_left(self._keys, start), bisect_left(self._keys, end)
            if first < stop:
                self._add_from(first, change)
                self._add_from(stop, -change)

    def _add_from(self, rank: int, change: int) -> None:
        """Change the number of deletes for all keys from `rank` on."""
        tree, node = self._deletes, rank + 1
        while node < len(tree):
            tree[node] += change
            node += node & -node

    def _is_deleted(self, key: bytes) -> bool:
        tree, node = self._deletes, bisect_left(self._keys, key) + 1
        count = 0
        while node:
            count += tree[node]
            node &= node - 1
        return count > 0
