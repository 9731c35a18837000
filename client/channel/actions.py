"""The queue of what the balancer wants done."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable, Iterable
from typing import TypeAlias

from ...balancers.api import Action
from .scheduler import Task

Pending: TypeAlias = Action | Task


class NoTimer(Exception):
    """No timer could be set. The next call tries again: the action stays first in the queue."""


class ActionQueue(deque[Pending]):
    """Actions, executed in order and one at a time. The pool's lock guards it."""

    def __init__(self) -> None:
        super().__init__()
        self._executing = False
        """Invariant: at most one thread executes actions."""

    def execute_all(
        self,
        lock: threading.Lock,
        execute: Callable[[Pending], None],
        due: Callable[[], Iterable[Pending]],
    ) -> None:
        """Execute everything, without the lock, unless another thread is doing so.

        ``due`` adds what the time has come for. An action that raises stays first in the queue.
        """
        mine = False
        try:
            with lock:
                if self._executing:
                    return
                mine = self._executing = True
            while True:
                with lock:
                    if not self:
                        self.extend(due())
                    if not self:
                        self._executing = mine = False
                        return
                    action = self[0]
                execute(action)
                with lock:
                    if self and self[0] is action:  # else the client was closed
                        self.popleft()
        finally:
            if mine:
                self._executing = False
