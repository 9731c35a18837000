"""The base class of sources, and the cache that starts and stops them."""

import asyncio
import logging
from collections.abc import Callable, Collection, Coroutine, Hashable
from contextlib import suppress
from time import monotonic
from typing import Any, ClassVar, Final, cast

from ...client.errors import EtcdError, PermissionDenied, Unauthenticated
from ..notes import Notes
from ..reader import Reader

IDLE_SECONDS: Final = 60.0
"""The time for which a source keeps running after its last use."""
RETRY_SECONDS: Final = 2.0

_log = logging.getLogger("etcd_pinwheel.console")


class Source:
    """Live data from etcd. A subclass implements :meth:`follow` and calls :meth:`changed`."""

    is_of_keys: ClassVar = True
    """Whether a permission change, a compaction or a replaced store invalidates the data."""

    def __init__(self, etcd: Reader, notes: Notes) -> None:
        self.etcd = etcd
        self.notes = notes
        self.error: Exception | None = None
        """The error that currently keeps the data from being up to date."""
        self.changes = 0
        self.is_dropped = False
        """Whether the source has stopped, so that callers must get a new one from the cache."""
        self.drop_keys: Callable[[], None] = lambda: None
        """A callback that restarts all of this user's sources that have ``is_of_keys`` set."""
        self._has_data = False
        self.waiting: set[asyncio.Event] = set()
        """The events to set on the next change."""

    async def follow(self) -> None:
        """Load the data and keep it up to date. After an error, this is called again."""
        raise NotImplementedError

    def changed(self) -> None:
        """Clear the error and notify the pages of new data."""
        self.error = None
        self._has_data = True
        self._notify()

    async def known(self, timeout_seconds: float) -> None:
        """Wait for the first data. Raise the source's error, or TimeoutError, if there is none."""
        if not self.changes:
            await self.next_change(timeout_seconds)
        if not self._has_data and not self.is_dropped:
            raise self.error or TimeoutError("no response from etcd yet")

    async def reach(self, revision: int) -> None:
        """Wait until the data covers a revision. Only sources that read history override this."""

    async def next_change(self, within_seconds: float) -> None:
        """Wait for the next change, or until the time is up."""
        await any_change([self], within_seconds)

    async def run_forever(self) -> None:
        """Run :meth:`follow` until it returns, and retry it after each error."""
        while True:
            try:
                return await self.follow()
            except (PermissionDenied, Unauthenticated) as error:
                self.error, self._has_data = error, False  # Hide the data from this user.
            except EtcdError as error:
                self.error = error
            except Exception as error:
                _log.exception("source %s failed and will be restarted", type(self).__name__)
                self.error = error
            # asyncio.gather raises a child's error instead of a cancellation that coincides with it
            if (task := asyncio.current_task()) and task.cancelling():
                raise asyncio.CancelledError
            self._notify()
            await asyncio.sleep(RETRY_SECONDS)

    def drop(self) -> None:
        """Mark the source as stopped, and wake the pages so that they replace it."""
        self.is_dropped = True
        self._notify()

    def _notify(self) -> None:
        self.changes += 1
        for each in self.waiting:
            each.set()


async def any_change(sources: Collection[Source], within_seconds: float) -> None:
    """Wait until any of the sources changes, or until the time is up."""
    event = asyncio.Event()
    for source in sources:
        source.waiting.add(event)
    try:
        with suppress(TimeoutError):
            async with asyncio.timeout(within_seconds):
                await event.wait()
    finally:
        for source in sources:
            source.waiting.discard(event)


class SourceCache:
    """The running sources of one user."""

    def __init__(self, etcd: Reader, notes: Notes) -> None:
        self.etcd = etcd
        self.notes = notes
        self._sources: dict[Hashable, tuple[Source, asyncio.Task[None]]] = {}
        self._used_at: dict[Hashable, float] = {}
        self._sweeping: asyncio.TimerHandle | None = None

    def use[S: Source](self, kind: Callable[..., S], *about: Hashable) -> S:
        """Return the source of this class and these arguments, and start it if necessary."""
        name = (kind, about)
        if name not in self._sources:
            source = kind(self.etcd, self.notes, *about)
            source.drop_keys = self._drop_keys
            self._sources[name] = source, _start(source.run_forever())
        self._used_at[name] = monotonic()
        if self._sweeping is None:
            self._sweep_later()
        return cast("S", self._sources[name][0])

    def _sweep_later(self) -> None:
        self._sweeping = asyncio.get_running_loop().call_later(IDLE_SECONDS, self._sweep)

    def _sweep(self) -> None:
        """Stop the sources that are idle."""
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
        """Stop all sources."""
        if self._sweeping is not None:
            self._sweeping.cancel()
            self._sweeping = None  # A source that an open page starts later needs a new timer.
        tasks = [task for _, task in self._sources.values()]
        self._sources.clear()
        self._used_at.clear()
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


def _start(job: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
    return asyncio.get_running_loop().create_task(job)


async def together(*jobs: Coroutine[Any, Any, None]) -> None:
    """Run coroutines concurrently. On the first error, cancel the others and raise it.

    A TaskGroup loses a cancellation that coincides with an error, so the source would never stop.
    """
    tasks = [_start(job) for job in jobs]
    try:
        for done in asyncio.as_completed(tasks):
            await done
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
