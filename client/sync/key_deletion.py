# Generated from client/aio/key_deletion.py by client/regenerate.py: edit that file.
"""Detection of a key's deletion, which can happen while its lease stays alive."""

from collections.abc import Callable
from functools import partial
from typing import Final

from ..error_handler.retry_modes import retries_in_background
from ..errors import ClientClosed, Compacted
from ..lease.release import retry_delay
from ..operations.kv import range_
from ..results import KeyValue
from ..runtime.contexts import variables_of
from ..runtime.waiting import sleep
from ..watch.watch import WatchFilter
from .recipe_core import RecipeCore
from .recipe_core.watches import KeyWatch, watch_key

RETRY_DELAY_SECONDS: Final = 1.0


class KeyDeletion:
    """A watch on one key that runs until the key is deleted or :meth:`stop` is called.

    It is callback-driven, so it needs no dedicated thread or task. ``on_deleted`` receives None, or
    the error that ended the watch. ``on_unverified``, by default the same function, receives an
    error that prevents reading the key.
    """

    def __init__(
        self,
        core: RecipeCore,
        own: KeyValue,
        on_deleted: Callable[[BaseException | None], None],
        on_unverified: Callable[[Exception], None] | None = None,
    ) -> None:
        self._core = core
        self._context = core.hook_context()
        self._own = own
        self._on_deleted = on_deleted
        self._on_unverified = on_unverified or on_deleted
        self._watch: KeyWatch | None = None
        self._stopped = False

    def start(self, after_revision: int) -> None:
        """Watch for a deletion after a revision at which the key existed."""
        deleted, filters = partial(self._on_deleted, None), [WatchFilter.NOPUT]
        self._watch = watch_key(
            self._core, after_revision, self._own.key, deleted, self._restart, filters=filters
        )

    def stop(self) -> None:
        """Cancel the watch and stop reporting."""
        self._stopped = True
        if self._watch is not None:
            self._watch.stop()

    def _restart(self, error: Exception | None) -> None:
        """Reread the key and watch again, after the watch ended without reporting a deletion."""
        try:
            if isinstance(error, ClientClosed):
                raise error
            self._core.in_background(partial(self._read_again, error))
        except ClientClosed as closed:
            self._on_deleted(closed)

    def _read_again(self, error: Exception | None) -> None:
        if not isinstance(error, Compacted):  # an idle watch often falls behind a compaction
            sleep(RETRY_DELAY_SECONDS)
        core, revision = self._core, 0
        refusal: Exception | None = None
        while not (self._stopped or core.closed):
            try:
                revision = self._revision_if_exists()
                break
            except Exception as failure:
                if not retries_in_background(failure):
                    refusal = failure
                    break
                sleep(retry_delay(failure))
        if self._stopped:
            return
        if revision:
            self.start(revision)
        elif refusal is not None and not core.closed:
            self._on_unverified(refusal)
        else:
            self._on_deleted(core.closed or error)

    def _revision_if_exists(self) -> int:
        """Return the store's revision if the key still exists, or 0 if it does not."""
        with variables_of(self._context):
            found = self._core.run_internal(range_, self._own.key)
        exists = found.kvs and found[0].create_revision == self._own.create_revision
        return found.revision if exists else 0


__generated__ = True  # for process/reentrancy.py
