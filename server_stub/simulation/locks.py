"""The primitives of ``threading`` and ``queue`` for simulated threads.

Tasks can use them too, as long as they need not wait.
"""

from collections import deque
from queue import Empty
from threading import get_ident

from .threads import Scheduler, Waiters


class Lock:
    """A ``threading.Lock`` in virtual time."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler
        self._waiters = Waiters()
        self._is_held = False

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        scheduler = self._scheduler
        scheduler.preempt()
        if self._is_held and not scheduler.loop.is_closed():  # finalizers may run after the end
            seconds = 0 if not blocking else None if timeout < 0 else timeout
            # The client does not expect an interrupt at a mutex. Its long waits have a timeout.
            if not scheduler.wait(
                lambda: not self._is_held, [self._waiters], seconds, is_interruptible=timeout > 0
            ):
                return False
        self._is_held = True
        return True

    def release(self) -> None:
        if not self._is_held:
            raise RuntimeError("release unlocked lock")
        self._is_held = False
        if waiters := self._waiters:  # real locks are not fair either
            for thread in self._scheduler.random.sample(list(waiters), len(waiters)):
                thread.wake()
        self._scheduler.preempt()

    def locked(self) -> bool:
        return self._is_held

    def __enter__(self) -> bool:
        return self.acquire()

    def __exit__(self, *_: object) -> None:
        self.release()


class RLock(Lock):
    """A ``threading.RLock`` in virtual time."""

    _owner: int | None = None
    _depth = 0

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if self._owner != get_ident() and not super().acquire(blocking, timeout):
            return False
        self._owner = get_ident()
        self._depth += 1
        return True

    def release(self) -> None:
        if self._owner != get_ident():
            raise RuntimeError("cannot release un-acquired lock")
        self._depth -= 1
        if not self._depth:
            self._owner = None
            super().release()


class Condition(RLock):
    """The part of ``threading.Condition`` that the client's timers use."""

    def __init__(self, scheduler: Scheduler) -> None:
        super().__init__(scheduler)
        self._waiting: deque[Event] = deque()

    def wait(self, timeout: float | None = None) -> bool:
        self._waiting.append(notified := Event(self._scheduler))
        self.release()
        try:
            return notified.wait(timeout)
        finally:
            self.acquire()
            if notified in self._waiting:
                self._waiting.remove(notified)

    def notify(self) -> None:
        if self._waiting:
            self._waiting.popleft().set()


class Event:
    """A ``threading.Event`` in virtual time."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler
        self._waiters = Waiters()
        self._is_set = False
        self._times_set = 0

    def is_set(self) -> bool:
        return self._is_set

    def set(self) -> None:
        self._is_set = True
        self._times_set += 1
        self._waiters.wake()
        self._scheduler.preempt()

    def clear(self) -> None:
        self._is_set = False

    def wait(self, timeout: float | None = None) -> bool:
        self._scheduler.preempt()
        before = self._times_set  # a waiter wakes even if clear() follows set() at once
        return self._is_set or self._scheduler.wait(
            lambda: self._times_set > before, [self._waiters], timeout
        )


class Queue[T]:
    """A ``queue.SimpleQueue`` in virtual time."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler
        self._waiters = Waiters()
        self._items: deque[T] = deque()

    def put(self, item: T, block: bool = True, timeout: float | None = None) -> None:
        self._items.append(item)
        self._waiters.wake()
        self._scheduler.preempt()

    def put_nowait(self, item: T) -> None:
        self.put(item)

    def get(self, block: bool = True, timeout: float | None = None) -> T:
        self._scheduler.preempt()
        if not self._scheduler.wait(self.qsize, [self._waiters], timeout if block else 0):
            raise Empty
        return self._items.popleft()

    def get_nowait(self) -> T:
        return self.get(block=False)

    def qsize(self) -> int:
        return len(self._items)

    def empty(self) -> bool:
        return not self._items
