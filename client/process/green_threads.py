"""Compatibility checks for gevent and eventlet monkey patching."""

import _thread
import sys
from typing import Any, Final

from ..errors import InvalidArgument

_NEW_LOCK: Final = _thread.allocate_lock
"""The client's lock factory, captured at import time to detect later monkey patching."""


def has_eventlet() -> bool:
    """Return whether eventlet has patched ``thread`` or ``select``."""
    return any(_eventlet_patches())


def _eventlet_patches() -> tuple[bool, bool]:
    """Return whether eventlet has patched ``thread``, and whether it has patched ``select``."""
    patcher: Any = sys.modules.get("eventlet.patcher")
    if patcher is None:
        return False, False
    return patcher.is_monkey_patched("thread"), patcher.is_monkey_patched("select")


def has_gevent() -> bool:
    """Return whether gevent has patched ``threading``."""
    monkey: Any = sys.modules.get("gevent.monkey")
    return monkey is not None and bool(monkey.is_module_patched("threading"))


def check_threads() -> None:
    """Raise InvalidArgument if a wait in the client would block all green threads.

    This happens if monkey patching was partial, or was applied after the client was imported.
    """
    if has_eventlet() and not all(_eventlet_patches()):
        raise InvalidArgument("eventlet.monkey_patch() has to replace both thread and select")
    if _thread.allocate_lock is not _NEW_LOCK and (has_eventlet() or has_gevent()):
        how = "eventlet.monkey_patch()" if has_eventlet() else "gevent.monkey.patch_all()"
        raise InvalidArgument(f"call {how} before etcd_pinwheel is imported")
