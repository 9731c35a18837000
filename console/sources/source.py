"""Something of the cluster that is followed while somebody looks at it."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Collection, Coroutine, Hashable
from contextlib import suppress
from time import monotonic
from typing import Any, ClassVar, Final, TypeVar, cast

from ...client.errors import EtcdError, PermissionDenied, Unauthenticated
from ..notes import Notes
from ..reader import Reader

S = TypeVar("S", bound="Source")

IDLE_SECONDS: Final = 60.0
"""How long a thing is followed after the last page has looked at it."""
PAUSE_SECONDS: Final = 2.0

_log = logging.getLogger("etcd_pinwheel.console")


class Source:
    """Follows one thing. A subclass says how, and calls :meth:`changed` after each change."""

    is_of_keys: ClassVar = True
    """Whether what it has read is void after other rights, a compaction, or in another store."""

    def __init__(self, etcd: Reader, notes: Notes) -> None:
        self.etcd = etcd
        self.notes = notes
        self.trouble: Exception | None = None
        """Why it is not up to date at the moment."""
        self.changes = 0
        self.is_dropped = False
        """Whether it follows nothing any more, and another one has to."""
        self.drop_keys: Callable[[], None] = lambda: None
        """Has this person's sources of keys begin anew."""
        self._has_answered = False
        self.waiting: set[asyncio.Event] = set()
        """What is set with its next change."""

    async def follow(self) -> None:
        """Read the thing, and whatever becomes of it. It begins anew after an EtcdError."""
        raise NotImplementedError

    def changed(self) -> None:
        """Tell the pages that there is something new."""
        self.trouble = None
        self._has_answered = True
        self._tell()

    async def known(self, timeout_seconds: float) -> None:
        """Wait until something is known. Raises why nothing is."""
        if not self.changes:
            await self.next_change(timeout_seconds)
        if not self._has_answered and not self.is_dropped:
            raise self.trouble or TimeoutError("etcd has not answered yet")

    async def reach(self, revision: int) -> None:
        """Wait until the source knows what was at a revision, if it reads the past at all."""

    async def next_change(self, within_seconds: float) -> None:
        """Wait for the next change, or for so long."""
        await any_change([self], within_seconds)

    async def run_forever(self) -> None:
        """Follow it for as long as it takes."""
        while True:
            try:
                return await self.follow()
            except (PermissionDenied, Unauthenticated) as error:
                self.trouble, self._has_answered = error, False  # what it has is not theirs to see
            except EtcdError as error:
                self.trouble = error
            except Exception as error:
                _log.exception("%s cannot go on", type(self).__name__)
                self.trouble = error
            self._tell()
            await asyncio.sleep(PAUSE_SECONDS)

    def drop(self) -> None:
        """Tell the pages to look again."""
        self.is_dropped = True
        self._tell()

    def _tell(self) -> None:
        self.changes += 1
        for each in self.waiting:
            each.set()


async def any_change(sources: Collection[Source], within_seconds: float) -> None:
    """Wait until one of some sources changes, or for so long."""
    news = asyncio.Event()
    for source in sources:
        source.waiting.add(news)
    try:
        with suppress(TimeoutError):
            async with asyncio.timeout(within_seconds):
                await news.wait()
    finally:
        for source in sources:
            source.waiting.discard(news)


class SourceCache:
    """All that the pages of one person follow."""

    def __init__(self, etcd: Reader, notes: Notes) -> None:
        self.etcd = etcd
        self.notes = notes
        self._sources: dict[Hashable, tuple[Source, asyncio.Task[None]]] = {}
        self._used_at: dict[Hashable, float] = {}
        self._sweeping: asyncio.TimerHandle | None = None

    def use(self, kind: Callable[..., S], *about: Hashable) -> S:
        """Return the source of a thing, which begins to follow it if none does yet."""
        name = (kind, about)
        if name not in self._sources:
            source = kind(self.etcd, self.notes, *about)
            source.drop_keys = self._drop_keys
            self._sources[name] = source, _begin(source.run_forever())
        self._used_at[name] = monotonic()
        if self._sweeping is None:
            self._sweep_later()
        return cast("S", self._sources[name][0])

    def _sweep_later(self) -> None:
        self._sweeping = asyncio.get_running_loop().call_later(IDLE_SECONDS, self._sweep)

    def _sweep(self) -> None:
        """Stop following what nobody has looked at for a while."""
        self._sweeping = None
        for name, used_at in list(self._used_at.items()):
            if monotonic() - used_at >= IDLE_SECONDS and not self._sources[name][0].waiting:
                self._drop(name)
        if self._sources:
            self._sweep_later()

    def _drop_keys(self) -> None:
        for name, (source, _) in list(self._sources.items()):
            if source.is_of_keys:
                self._drop(name)

    def _drop(self, name: Hashable) -> None:
        source, task = self._sources.pop(name)
        del self._used_at[name]
        task.cancel()
        source.drop()

    async def close(self) -> None:
        """Stop following everything."""
        if self._sweeping is not None:
            self._sweeping.cancel()
            self._sweeping = None  # what an open page begins after this has to end, too
        tasks = [task for _, task in self._sources.values()]
        self._sources.clear()
        self._used_at.clear()
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


def _begin(work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
    return asyncio.get_running_loop().create_task(work)


async def together(*works: Coroutine[Any, Any, None]) -> None:
    """Do several things at the same time, and raise what the first one raises.

    A TaskGroup loses a cancellation that meets an error, and a source would then never end.
    """
    tasks = [_begin(work) for work in works]
    try:
        for done in asyncio.as_completed(tasks):
            await done
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
