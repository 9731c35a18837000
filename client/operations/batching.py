"""The queue that cuts the input of a bulk operation into batches. It does no I/O."""

from bisect import insort
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from itertools import islice
from operator import attrgetter
from typing import Final, TypeAlias

MAX_TXN_OPS: Final = 128
"""The default of etcd's ``--max-txn-ops``."""
MAX_BATCH_BYTES: Final = 2**20
"""etcd's default ``--max-request-bytes`` is 1.5 MiB. The margin is for the exactly-once guard and
for the header that the server adds, which it counts against the limit."""
FRAMING_BYTES: Final = 32
"""An upper bound on the protobuf tags, lengths and numbers of one operation."""

Item: TypeAlias = tuple[bytes, bytes]
"""A key and its value. The value is empty for reads and deletions."""


@dataclass(frozen=True, slots=True, eq=False)
class Batch:
    """Consecutive items of the input that are sent in one transaction."""

    start: int
    """The position of the first item in the input."""
    items: list[Item]
    values: dict[bytes, bytes]
    """The last value of each key, because etcd rejects a transaction that puts a key twice."""
    size_bytes: int


@dataclass(slots=True)
class _Run:
    """Consecutive items that are waiting to be sent."""

    start: int
    items: deque[Item]
    max_items: int | None = None
    """An additional limit for items that were part of an oversized batch."""


class BatchQueue:
    """Items that wait to be sent, in input order.

    Args:
        max_items: The maximum number of items in a batch.
        prefix_bytes: The length of the namespace prefix, which is added to each key later.
    """

    def __init__(self, max_items: int, prefix_bytes: int) -> None:
        self.max_items = max_items
        self.max_bytes = MAX_BATCH_BYTES
        self.is_closed = False
        """Whether the input has ended."""
        self._overhead_bytes = prefix_bytes + FRAMING_BYTES
        self._input = _Run(0, deque())
        self._input_bytes = 0
        self._returned: list[_Run] = []
        """Batches to send again, sorted by position. They all precede ``_input``."""

    @property
    def consumed(self) -> int:
        """The number of items that were added."""
        return self._input.start + len(self._input.items)

    @property
    def has_room(self) -> bool:
        """Whether the next batch needs more input."""
        is_full = len(self._input.items) >= self.max_items or self._input_bytes >= self.max_bytes
        return not is_full and not self.is_closed

    @property
    def is_drained(self) -> bool:
        """Whether the input has ended and no item is waiting."""
        return self.is_closed and not self._input.items and not self._returned

    def add(self, item: Item) -> None:
        """Append an item of the input."""
        self._input.items.append(item)
        self._input_bytes += len(item[0]) + len(item[1]) + self._overhead_bytes

    def take(self, may_start: Callable[[Batch], bool]) -> Batch | None:
        """Remove and return the next batch.

        Returns None if the batch needs more input, or if ``may_start`` rejects it. An item
        that exceeds ``max_bytes`` gets a separate batch, so that the server decides.
        """
        run = self._returned[0] if self._returned else self._input
        if not run.items or (run is self._input and self.has_room):
            return None
        batch = self._peek(run)
        if not may_start(batch):
            return None
        run.start += len(batch.items)
        for _ in batch.items:
            run.items.popleft()
        if run is self._input:
            self._input_bytes -= batch.size_bytes
        elif not run.items:
            del self._returned[0]
        return batch

    def _peek(self, run: _Run) -> Batch:
        items = list(islice(run.items, min(self.max_items, run.max_items or self.max_items)))
        size_bytes = 0
        for count, (key, value) in enumerate(items):
            total = size_bytes + len(key) + len(value) + self._overhead_bytes
            if count and total > self.max_bytes:
                del items[count:]
                break
            size_bytes = total
        return Batch(run.start, items, dict(items), size_bytes)

    def put_back(self, start: int, items: Iterable[Item], max_items: int | None = None) -> None:
        """Return the items of a batch to their position, to be cut again."""
        insort(self._returned, _Run(start, deque(items), max_items), key=attrgetter("start"))

    def waiting(self) -> Iterator[tuple[int, Iterable[Item]]]:
        """Yield each run of waiting items with its position."""
        return ((run.start, run.items) for run in (*self._returned, self._input))
