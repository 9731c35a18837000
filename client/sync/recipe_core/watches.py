# Generated from client/aio/recipe_core/watches.py by client/regenerate.py: edit that file.
"""The watches of recipes. Each continues after a read; see :func:`.streams.watch.watch_after`."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import cast

from ...core.key_watch import KeyWatch as KeyWatch
from ...streams import watch
from ...streams.watch import WatchFilter
from ..drivers.core import SyncCore
from ..watch import Watch
from . import RecipeCore


def watch_after(
    core: RecipeCore,
    revision: int,
    key: bytes,
    range_end: bytes | None = None,
    *,
    prefix: bool = False,
    filters: Iterable[WatchFilter] = (),
) -> Watch:
    """Create a watch that is not open yet. It reports each resumption, which may hide a restore."""
    whole = cast("SyncCore", core)
    options = watch.watch_after(
        whole.caller, revision, key, range_end, prefix=prefix, filters=filters, notify_resumed=True
    )
    return Watch(whole, options)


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
    whole = cast("SyncCore", core)
    options = watch.watch_after(
        whole.caller, revision, key, filters=filters, notify_resumed=notify_resumed
    )
    return KeyWatch(whole, options, on_change, on_end)


__generated__ = True  # for runtime/reentrancy.py
