# Generated from client/aio/recipe_core/watches.py by client/regenerate.py: edit that file.
"""The watches of recipes. Most continue after a read; see :func:`.watch.watch.watch_after`."""

from collections.abc import Callable, Iterable
from dataclasses import replace

from ...core.key_watch import KeyWatch as KeyWatch
from ...core.service_base import whole_core
from ...watch import watch
from ...watch.watch import WatchBatch, WatchFilter
from ..watch import RecipeWatch, Watch
from . import RecipeCore


def watch_after(
    core: RecipeCore,
    revision: int,
    key: bytes,
    range_end: bytes | None = None,
    *,
    prefix: bool = False,
    filters: Iterable[WatchFilter] = (),
) -> RecipeWatch:
    """Create a watch that is not open yet. It reports each resumption, which may hide a restore."""
    whole = whole_core(core)
    options = watch.watch_after(
        whole.caller, revision, key, range_end, prefix=prefix, filters=filters, notify_resumed=True
    )
    return RecipeWatch(whole, options)


def watch_key(
    core: RecipeCore,
    revision: int,
    key: bytes | str,
    on_change: Callable[[], None],
    on_end: Callable[[Exception | None], None],
    *,
    filters: Iterable[WatchFilter] = (),
    notify_resumed: bool = False,
) -> KeyWatch:
    """Start a watch on one key that runs callbacks, and so needs no thread or task."""
    whole = whole_core(core)
    options = watch.watch_after(
        whole.caller, revision, key, filters=filters, notify_resumed=notify_resumed
    )
    return KeyWatch(whole, options, on_change, on_end)


class WatchGroup:
    """The watches of one waiter. Each reports its resumptions, which may hide a restore."""

    def __init__(self, core: RecipeCore) -> None:
        self._core = whole_core(core)
        self._watches: list[RecipeWatch] = []
        self._is_closed = False

    def add(
        self,
        key: bytes,
        range_end: bytes | None = None,
        *,
        after: int = 0,
        filters: Iterable[WatchFilter] = (),
        timeout: float | None = None,
    ) -> RecipeWatch:
        """Open a watch that continues after a read at revision ``after``, or else starts now.

        etcd serves a watch that starts in the past from a loop that runs every 100 ms. A waiter
        that must react sooner starts its watch now, and reads afterward.
        """
        caller = self._core.caller
        if after:
            options = watch.watch_after(
                caller, after, key, range_end, filters=filters, notify_resumed=True
            )
        else:
            options = watch.watch(caller, key, range_end, filters=filters, progress_notify=True)
            options = replace(options, notify_resumed=True)
        if timeout is not None:
            options = replace(options, timeout_seconds=timeout)
        added = RecipeWatch(self._core, options)
        if self._watches:
            added.share_wakeups(self._watches[0])
        added.open()
        self._watches.append(added)
        if self._is_closed:
            added.end()
        return added

    @property
    def established(self) -> bool:
        """Whether a member is serving any of the watches."""
        return any(each.established for each in self._watches)

    def __contains__(self, candidate: object) -> bool:
        return candidate in self._watches

    def clear(self) -> None:
        """End the current watches."""
        self.remove(*self._watches)

    def remove(self, *ended: Watch | None) -> None:
        """End some watches. Those that are not in the group are ignored."""
        for each in [one for one in self._watches if one in ended]:
            each.end()
            self._watches.remove(each)

    def close(self) -> None:
        """End all watches, including later ones. Any thread may call this, even in a callback."""
        self._is_closed = True
        for each in tuple(self._watches):
            each.end()

    def next_batch(self, seconds: float) -> WatchBatch | None:
        """Wait for a batch of any watch. Return None after ``seconds``, or if the group is closed.

        Raises:
            EtcdError: A watch cannot resume.
        """
        return RecipeWatch.next_batch_of(self._watches, seconds)


__generated__ = True  # for process/reentrancy.py
