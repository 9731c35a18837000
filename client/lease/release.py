"""Timeouts and background retries for releasing leases, and claims on leases that stay alive.

Other clients may be waiting for these resources, so exiting a ``with`` block or closing the client
releases them immediately. Neither may block for long. A release that times out is retried in the
background (:class:`Backlog`) until etcd responds or the client is closed.
"""

from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from contextvars import Context, copy_context
from typing import Final

from ..arguments import Duration, seconds
from ..errors import Unauthenticated
from ..runtime.contexts import variables_of
from ..runtime.events import ALARM_ERRORS

RELEASE_SECONDS: Final = 2.0
"""Longer than most leader elections, and well within Docker's 10-second stop timeout."""

RETRY_SECONDS: Final = 0.2
"""The delay before retrying a release that failed with a transient error."""


def retry_delay(error: Exception) -> float:
    """Return the seconds before a background retry.

    Each login costs etcd a password hash, and each write during an alarm costs a Raft entry.
    """
    return 2.0 if isinstance(error, (Unauthenticated, *ALARM_ERRORS)) else RETRY_SECONDS


def closing_seconds(timeout: Duration | None) -> float:
    """Validate the ``timeout`` argument of ``close``, and apply its default."""
    allowed_seconds = seconds("timeout", timeout, or_zero=True)
    return RELEASE_SECONDS if allowed_seconds is None else allowed_seconds


class Backlog[Task]:
    """A queue of pending releases. One worker drains it, so an outage costs only one thread."""

    def __init__(self, begin: Callable[[], None], max_seconds: float) -> None:
        """Create an empty backlog.

        Args:
            begin: Starts the worker, which iterates over :meth:`tasks`. May raise.
            max_seconds: The client's timeout for any single call.
        """
        self._begin = begin
        self._max_seconds = max_seconds
        self._tasks: deque[tuple[Task, Context]] = deque()
        self._is_running = False

    @property
    def timeout_seconds(self) -> float:
        """The time to wait for a release before moving it to the backlog.

        The wait is short once the worker is running. Otherwise, an application with many ``with``
        blocks would wait the full time for each block when it stops during an outage.
        """
        return min(RETRY_SECONDS if self._is_running else RELEASE_SECONDS, self._max_seconds)

    def add(self, task: Task) -> None:
        """Append a task and start the worker if necessary. Exceptions from ``begin`` propagate."""
        entry = task, copy_context()
        self._tasks.append(entry)
        if self._is_running:
            return
        self._is_running = True  # concurrent calls may start two workers, which is harmless
        try:
            self._begin()
        except BaseException:
            self._is_running = False
            with suppress(ValueError):
                self._tasks.remove(entry)
            raise

    def tasks(self) -> Iterator[Task]:
        """Yield tasks until the backlog is empty, each with the context variables of its caller."""
        while self._tasks:  # recheck for tasks that were added while the worker was stopping
            self._is_running = True
            try:
                while self._tasks:
                    with suppress(IndexError):  # another worker has taken it
                        task, context = self._tasks.popleft()
                        with variables_of(context):
                            yield task
            finally:
                self._is_running = False
