"""Fork detection, including forks that bypass Python's at-fork hooks.

In a forked child, the parent's threads are gone, the locks they held are never released, and the
connections still belong to the parent. ``os.register_at_fork`` covers forks that Python makes.
Servers written in C, such as uWSGI, bypass those hooks, so every client call also checks.
"""

import atexit
import os
import threading
from collections.abc import Callable
from functools import partial
from os import getpid
from typing import Final
from weakref import WeakSet

from ..platforms import page_wiped_on_fork


class _Process:
    """The process that the client's state was last reset for."""

    pid = getpid()
    is_adapting = False


_process: Final = _Process()
_hooks: Final[list[Callable[[], None]]] = []
_locks: Final[dict[int, threading.RLock]] = {}
"""One lock per PID, because the parent's lock may be held by a thread that no longer exists."""


def in_child[Hook: Callable[[], None]](hook: Hook) -> Hook:
    """Register a hook to run once in each forked child. Hooks run in registration order."""
    _hooks.append(hook)
    return hook


def reset_in_child[T](reset: Callable[[T], None]) -> WeakSet[T]:
    """Return a set of objects. Each forked child calls ``reset`` for every one of them."""
    objects: WeakSet[T] = WeakSet()
    in_child(partial(_for_each, objects, reset))
    return objects


def finish_at_exit[T](finish: Callable[[T], None]) -> WeakSet[T]:
    """Return a set of objects. At exit, ``finish`` is called for every one of them.

    The fork hooks run first, in case the process is a child that has made no call yet.
    """
    objects: WeakSet[T] = WeakSet()

    @atexit.register
    def finish_all() -> None:
        check_fork()
        _for_each(objects, finish)

    return objects


def _for_each[T](objects: WeakSet[T], function: Callable[[T], None]) -> None:
    for each in list(objects):
        function(each)


def check_fork() -> None:
    """Run the fork hooks if this process is a child that has not run them yet.

    Call this before using any client state that may have been inherited from the parent.
    """
    if not (_mark[0] if _mark else getpid() == _process.pid):
        _run_hooks()


def _run_hooks() -> None:
    pid = getpid()
    with _locks.setdefault(pid, threading.RLock()):
        # A child in a new PID namespace can have the same PID as its parent
        if _process.is_adapting or (_mark[0] if _mark else _process.pid == pid):
            return
        _process.is_adapting = True
        try:
            for hook in _hooks:
                hook()
        finally:
            _process.is_adapting = False
        _process.pid = pid
        if _mark:
            _mark[0] = 1


_mark: Final = page_wiped_on_fork()
"""The first byte is 1, but 0 in a new child. Reading it is ten times faster than getpid()."""
if _mark:
    _mark[0] = 1

if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_run_hooks)
