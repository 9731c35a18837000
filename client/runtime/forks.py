"""Notices that this process is a forked child, also where Python was not told.

In a forked child the threads of its parent are gone, locks that they held are never released, and
the connections are the parent's. Python says so through ``os.register_at_fork`` when it forks
itself. Servers written in C (uWSGI) fork without that, so each use of a client looks, too.
"""

from __future__ import annotations

import mmap
import os
import threading
from collections.abc import Callable
from os import getpid
from typing import Any, Final, TypeVar

Adapt = TypeVar("Adapt", bound=Callable[[], None])

_WIPE_ON_FORK: Final = 18
"""MADV_WIPEONFORK of madvise(2), since Linux 4.14; Python has no name for it."""


class _Process:
    """The process that the client's objects were adapted to."""

    pid = getpid()
    is_adapting = False


_process: Final = _Process()
_adapting: Final[list[Callable[[], None]]] = []
_locks: Final[dict[int, threading.RLock]] = {}
"""One for each process, because that of the parent may be held by a thread that is gone."""


def in_child(adapt: Adapt) -> Adapt:
    """Have a function called once in each forked child, in the order in which they are given."""
    _adapting.append(adapt)
    return adapt


def _page() -> Any:
    """Return memory that Linux clears in each forked child; None: there is no such thing here."""
    try:
        page = mmap.mmap(-1, mmap.PAGESIZE, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS)
        page.madvise(_WIPE_ON_FORK)
    except (AttributeError, OSError, ValueError):
        return None
    return page


def notice() -> None:
    """Adapt the client's objects if this is a child that has not done so.

    To be called before anything of the client's is used that may belong to the parent.
    """
    if not (_mark[0] if _mark else getpid() == _process.pid):
        _adapt()


def _adapt() -> None:
    pid = getpid()
    with _locks.setdefault(pid, threading.RLock()):
        # A child may have its parent's process id, in a namespace of its own
        if _process.is_adapting or (_mark[0] if _mark else _process.pid == pid):
            return
        _process.is_adapting = True
        try:
            for adapt in _adapting:
                adapt()
        finally:
            _process.is_adapting = False
        _process.pid = pid
        if _mark:
            _mark[0] = 1


_mark: Final = _page()
"""Its first byte is 1, and 0 in a new child. Reading it takes a tenth of the time of getpid()."""
if _mark:
    _mark[0] = 1

if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_adapt)
