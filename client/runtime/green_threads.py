"""Programs in which gevent or eventlet have replaced the threads of the standard library."""

from __future__ import annotations

import _thread
import sys
from typing import Any, Final

from ..errors import InvalidArgument

_NEW_LOCK: Final = _thread.allocate_lock
"""What the client's locks are made with: it was imported together with this module."""


def has_eventlet() -> bool:
    """Whether eventlet has replaced threads, or how they wait for sockets."""
    return any(_of_eventlet())


def _of_eventlet() -> tuple[bool, bool]:
    """Whether the modules ``thread`` and ``select`` are eventlet's."""
    patcher: Any = sys.modules.get("eventlet.patcher")
    if patcher is None:
        return False, False
    return patcher.is_monkey_patched("thread"), patcher.is_monkey_patched("select")


def _has_gevent() -> bool:
    monkey: Any = sys.modules.get("gevent.monkey")
    return monkey is not None and bool(monkey.is_module_patched("threading"))


def check_threads() -> None:
    """Raise InvalidArgument if a wait of the client would stop all green threads.

    That is so if they were replaced after the client was imported, or only in part.
    """
    if has_eventlet() and not all(_of_eventlet()):
        raise InvalidArgument("eventlet.monkey_patch() has to replace both thread and select")
    if _thread.allocate_lock is not _NEW_LOCK and (has_eventlet() or _has_gevent()):
        how = "eventlet.monkey_patch()" if has_eventlet() else "gevent.monkey.patch_all()"
        raise InvalidArgument(f"call {how} before etcd_pinwheel is imported")
