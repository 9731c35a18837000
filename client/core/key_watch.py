"""A callback-based watch that needs no dedicated thread or task."""

from collections.abc import Callable
from typing import Any

from ..streams.stream import Actions
from ..watch.watch import WatchOptions
from ..watch.watcher import RawBatch, WatcherState
from .core import ClientCore


class KeyWatch:
    """A watch that calls ``on_change`` when a key may have changed, and ``on_end`` when it ends.

    A progress notification counts as a change. The callbacks run on the stream's thread or task,
    and must not block.
    """

    def __init__(
        self,
        core: ClientCore[Any],
        options: WatchOptions,
        on_change: Callable[[], None],
        on_end: Callable[[Exception | None], None],
    ) -> None:
        self._core = core
        self._machine, self._pump = core.for_watches(require_leader=options.require_leader)
        self._watcher = options.watcher()
        self._on_change = on_change
        self._on_end = on_end
        self._is_over = False
        self._pump.subscribe(self._watcher, self._notified)
        self._pump.update(lambda now: self._machine.add(self._watcher, now))

    def stop(self) -> None:
        """Cancel the watch. No further callbacks are invoked."""
        if self._is_over:
            return
        self._is_over = True
        if self._core.is_forked:
            return  # a lock may be held by a thread that does not exist in this process
        self._pump.update(lambda now: self._machine.remove(self._watcher, now))
        self._pump.unsubscribe(self._watcher)

    def _notified(self) -> None:
        has_changes = False
        while self._take() is not None:
            has_changes = True
        if self._is_over:
            return
        if has_changes:
            self._on_change()
        elif self._watcher.state is WatcherState.ENDED:
            self._is_over = True
            self._pump.unsubscribe(self._watcher)
            self._on_end(self._watcher.error)

    def _take(self) -> RawBatch | None:
        batch: RawBatch | None = None

        def take(now: float) -> Actions[Any]:
            nonlocal batch
            batch, actions = self._machine.take(self._watcher, now)
            return actions

        self._pump.update(take)
        return batch
