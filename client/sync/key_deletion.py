# Generated from client/aio/key_deletion.py by client/regenerate.py: edit that file instead.
"""Reports that a key was deleted, while its lease may live on."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Final

from ..core.key_watch import KeyWatch
from ..errors import ClientClosed, Compacted
from ..operations.kv import range_
from ..results import KeyValue
from ..runtime.waiting import sleep
from ..streams.watch import WatchFilter, watch_after
from .drivers.streams import SyncCore
from .release import retry_while

PAUSE_SECONDS: Final = 1.0


class KeyDeletion:
    """Watches one key until it is deleted, or :meth:`stop` is called.

    It calls back, and so needs no task or thread of its own.
    """

    def __init__(
        self,
        core: SyncCore,
        own: KeyValue,
        on_deleted: Callable[[BaseException | None], None],
    ) -> None:
        """``on_deleted`` gets the error if the key cannot be watched any more, else None."""
        self._core = core
        self._own = own
        self._on_deleted = on_deleted
        self._watch: KeyWatch | None = None
        self._stopped = False

    def start(self, after_revision: int) -> None:
        """Watch from this revision on, at which the key existed."""
        call, filters = self._core.call, [WatchFilter.NOPUT]
        options = watch_after(call, after_revision, self._own.key, filters=filters)
        deleted = partial(self._on_deleted, None)
        self._watch = KeyWatch(self._core, options, deleted, self._restart)

    def stop(self) -> None:
        """End the watch; nothing is reported any more."""
        self._stopped = True
        if self._watch is not None:
            self._watch.stop()

    def _restart(self, error: Exception | None) -> None:
        """Read the key, since the watch has ended without telling, and watch from there."""
        try:
            if isinstance(error, ClientClosed):
                raise error
            self._core.in_background(partial(self._read_again, error))
        except ClientClosed as closed:
            self._on_deleted(closed)

    def _read_again(self, error: Exception | None) -> None:
        if not isinstance(error, Compacted):  # which is common for a watch without events
            sleep(PAUSE_SECONDS)
        revision = retry_while(lambda: not self._stopped, self._revision_if_there)
        if self._stopped:
            return
        if revision:
            self.start(revision)
        else:
            self._on_deleted(self._core.call.channel.closed or error)

    def _revision_if_there(self) -> int:
        """Read at which revision the key exists; 0: it does not."""
        found = self._core.run(range_(self._core.call, self._own.key))
        exists = found.kvs and found[0].create_revision == self._own.create_revision
        return found.revision if exists else 0
