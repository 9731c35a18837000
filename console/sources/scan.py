"""The base class of Find's sources, which read only while a request is waiting for them."""

import asyncio
from collections.abc import AsyncIterator, Iterator, Sequence
from time import monotonic

from ..key_range import KeyRange
from ..notes import Notes
from ..reader import Reader
from .source import Source


class Scan(Source):
    """A long read that is split into steps.

    There is no background task. Requests execute the steps, one at a time, so the load on the
    cluster ends as soon as the page stops polling.
    """

    def __init__(
        self, etcd: Reader, notes: Notes, readable: Sequence[KeyRange], revision: int
    ) -> None:
        """Scan the ``readable`` keys at a revision (0 for the latest)."""
        super().__init__(etcd, notes)
        self.readable = readable
        self.revision = revision
        self.finished_at: float | None = None
        """The monotonic time at which the last step ended, or None if steps remain."""
        self._steps: AsyncIterator[None] | None = None
        self._lock = asyncio.Lock()

    def steps(self) -> AsyncIterator[None]:
        """Discard earlier results and read from the start, yielding after each step."""
        raise NotImplementedError

    async def follow(self) -> None:
        self.changed()

    async def advance(self, seconds: float, *, restart: bool = False) -> None:
        """Execute at least one remaining step, and more until ``seconds`` have passed.

        Raises EtcdError. The next call then starts over.
        """
        deadline = monotonic() + seconds
        async with self._lock:
            if restart:
                self._steps = self.finished_at = None
            if self.finished_at is not None:
                return
            steps, self._steps = self._steps or self.steps(), None
            async for _ in steps:
                if monotonic() >= deadline:
                    self._steps = steps
                    break
            else:
                self.finished_at = monotonic()
            self.changed()  # A live view advances again at once.

    def readable_parts(self, keys: KeyRange) -> Iterator[KeyRange]:
        """Yield the parts of a range that the user may read."""
        return filter(None, (each.part(keys) for each in self.readable))
