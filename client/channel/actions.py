"""The queue of pending balancer actions and scheduler tasks."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable, Iterable
from typing import TypeAlias

from ...balancers.api import RequestAwareAction
from .cluster_guard import GuardTask
from .scheduler import Task

Pending: TypeAlias = RequestAwareAction | Task | GuardTask


class NoTimer(Exception):
    """A timer could not be set. The action stays at the head of the queue for the next call."""


class ActionQueue(deque[Pending]):
    """Actions that run in order, one at a time. Guarded by the channel's lock."""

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
        """Drain the queue, unless another thread is already draining it.

        Actions run without the lock. When the queue is empty, ``due`` refills it with the tasks
        that have become due. An action that raises stays at the head of the queue.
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
                    if self and self[0] is action:  # closing the client clears the queue
                        self.popleft()
        finally:
            if mine:
                self._executing = False
