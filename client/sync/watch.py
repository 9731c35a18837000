# Generated from client/aio/watch.py by client/regenerate.py: edit that file.
"""A watch that delivers every change to a key range exactly once and in order.

A client multiplexes its watches on a shared stream. A sans-I/O state machine
(watch/machine.py) decides when to open the stream and resumes the watches after a
disconnect. A pump (streams/pump.py) connects that machine to the network, and the
:class:`.Watcher` buffers unread events.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from math import inf
from types import TracebackType
from typing import Self

from ...protos.etcdserverpb import WatchRequest
from ...protos.rpcs import WATCH_WATCH
from ..arguments import Duration, wait_seconds
from ..errors import InvalidArgument, WatchInterrupted
from ..process.clock import monotonic
from ..runtime.waiting import undone_by
from ..streams.stream import Actions
from ..watch.read_position import READ_AHEAD_EVENTS, ReadPosition
from ..watch.watch import WatchBatch, WatchEvent, WatchOptions, wait_error
from ..watch.watcher import RawBatch, WatcherState
from .drivers.core import SyncCore


class Watch:
    """A watch on a key or range. Create it with :meth:`Client.watch`.

    Use it in ``with`` and iterate over it. Entering the block returns once the server has
    created the watch, so no later change is missed. Iteration yields events and ends when the watch
    is closed. Use :meth:`batches` to receive whole revisions.

    After a disconnect, the watch resumes without losing or duplicating events. If it cannot resume,
    it delivers all earlier events and then raises an error such as ``Compacted``, ``HistoryLost``,
    ``PermissionDenied`` or ``WatchInterrupted``.

    Any thread may use or close the watch, including while iterating over another watch. It is also
    safe to create a watch during such an iteration.
    """

    def __init__(self, core: SyncCore, options: WatchOptions) -> None:
        self._core = core
        self._options = options
        self._watcher = options.watcher()
        self._reading = ReadPosition(options)
        self._machine, self._pump = core.for_watches(
            require_leader=options.require_leader, stream=options.stream
        )
        self._changed = self._pump.condition()

    @undone_by(lambda watch, _: watch._end())
    def open(self) -> Self:
        """Create the watch on the server. Entering ``with`` calls this.

        Returns:
            This watch.

        Raises:
            NotSent: No member was reachable within the watch's timeout.
            TimedOut: The server did not confirm the watch within its timeout.
            Refused: The server rejected the watch, for example with ``PermissionDenied``.
            WatchInterrupted: The watch was closed while it was being created.
            InvalidArgument: The watch was already opened.
        """
        if self._watcher.state is not WatcherState.NEW:
            raise InvalidArgument("a watch can only be opened once; create a new one")
        self._core.begin()
        self._pump.subscribe(self._watcher, self._notify)
        self._pump.update(partial(self._machine.add, self._watcher))
        try:
            self._await_creation()
        except BaseException:
            self._end()
            raise
        return self

    def _await_creation(self) -> None:
        watcher = self._watcher
        deadline = _deadline(self._options.timeout_seconds)
        with self._changed:
            while not (watcher.created or watcher.state is WatcherState.ENDED):
                if not self._wait(deadline):
                    break
        if watcher.created:
            return
        if watcher.error is not None:
            raise watcher.error
        if watcher.state is WatcherState.ENDED:
            raise WatchInterrupted("the watch was closed during creation", next_revision=0)
        raise self._core.unanswered_error(
            self._machine, WATCH_WATCH, self._options.timeout_seconds, watcher.attempts
        )

    @property
    def revision(self) -> int:
        """The last revision that was fully consumed, or else the one before the watch's start.

        Once the watch has been opened, a new watch with ``start_revision=watch.revision + 1``
        resumes without losing events or replaying consumed revisions.
        """
        return max(self._reading.revision, self._watcher.start_revision - 1)

    @property
    def established(self) -> bool:
        """Whether a member is serving the watch, or the watch is paused on a full buffer."""
        return self._watcher.is_established

    def close(self) -> None:
        """Cancel the watch on the server and end any iteration. This method is idempotent."""
        self._end()

    cancel = close

    def _end(self) -> None:
        """Close the watch without blocking, which is safe in a callback."""
        if self._core.is_forked:
            return  # the thread that holds a mutex may not exist in this process
        self._pump.update(self._remove)
        self._pump.unsubscribe(self._watcher)

    def _remove(self, now: float) -> Actions[WatchRequest]:
        self._reading.drop_later_revisions()
        return self._machine.remove(self._watcher, now)

    def request_progress(self) -> None:
        """Request a progress notification, which arrives as a batch without events.

        The server responds only when every watch on the stream has caught up, so the client repeats
        the request until then. The bundled server and recent etcd versions (etcd PR 20229) also
        wait until every future ``start_revision`` is reached. With etcd before 3.4.25 and 3.5.8,
        the notification reports only the revision that the received events prove.
        """
        self._pump.update(partial(self._machine.ask_progress, self._watcher))

    def next_event(self, timeout: Duration | None = None) -> WatchEvent | None:
        """Wait for the next event.

        Args:
            timeout: The maximum time to wait, in seconds. None waits indefinitely.

        Returns:
            The event, or None if the watch was closed.

        Raises:
            WaitTimedOut: No event arrived within ``timeout``. The watch stays open. This exception
                is also a ``TimeoutError``.
            InvalidArgument: The watch has not been opened, or ``timeout`` is invalid.
            EtcdError: The watch cannot resume. See :class:`Watch`.
        """
        deadline = _deadline(timeout)
        return self._reading.next_event() or self._next_event(deadline)

    @undone_by(lambda watch, event: watch._push_back([event] if event else []))
    def _next_event(self, deadline: float) -> WatchEvent | None:
        """Convert the next events. All but the first are then read without lock or shield."""
        self._check_usable()
        with self._changed:
            while (event := self._reading.next_event()) is None:
                if taken := self._try_take(READ_AHEAD_EVENTS):
                    self._reading.begin(taken)
                elif not self._await_events(deadline):
                    break
        return event

    @undone_by(lambda watch, batch: watch._push_back(batch.events if batch else []))
    def next_batch(self, timeout: Duration | None = None) -> WatchBatch | None:
        """Wait for the next complete revision or progress notification.

        If :meth:`next_event` consumed part of a revision, the rest of it is returned first.

        Args:
            timeout: The maximum time to wait, in seconds. None waits indefinitely.

        Returns:
            The batch, or None if the watch was closed. A progress notification has no events.

        Raises:
            WaitTimedOut: No batch arrived within ``timeout``. The watch stays open.
            InvalidArgument: The watch has not been opened, or ``timeout`` is invalid.
            EtcdError: The watch cannot resume. See :class:`Watch`.
        """
        deadline = _deadline(timeout)
        self._check_usable()
        with self._changed:
            while (batch := self._reading.next_batch()) is None:
                if taken := self._try_take():
                    return self._reading.consume(taken)
                if not self._await_events(deadline):
                    break
        return batch

    def batches(self) -> Iterator[WatchBatch]:
        """Iterate over complete revisions instead of single events.

        Returns:
            An iterator with one batch per revision, and a batch without events for each progress
            notification.
        """
        return Batches(self)

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> WatchEvent:
        event = self._reading.next_event() or self._next_event(inf)
        if event is None:
            raise StopIteration
        return event

    def __enter__(self) -> Self:
        return self.open()

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._end()

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self._watcher!r}>"

    # Waiting

    def _check_usable(self) -> None:
        self._core.check_process()  # before taking a mutex, whose holder may not exist after a fork
        if self._watcher.state is WatcherState.NEW:
            raise InvalidArgument("open the watch first: with client.watch(...) as watch")

    def _notify(self) -> None:
        with self._changed:
            self._changed.notify_all()

    def _take(self, deadline: float) -> RawBatch | None:
        """Wait for an unconverted revision, or return None once closed."""
        while (taken := self._try_take()) is None and self._await_events(deadline):
            pass
        return taken

    def _try_take(self, events: int = 1) -> RawBatch | None:
        """Take the oldest revisions from the buffer. The caller holds ``self._changed``."""
        return self._pump.ask(lambda now: self._machine.take(self._watcher, now, events))

    def _await_events(self, deadline: float) -> bool:
        """Wait until there may be more events. Return False if the watch is closed."""
        if self._is_over():
            return False
        if not self._wait(deadline):
            raise wait_error()
        return True

    def _is_over(self) -> bool:
        """Return whether the application closed the watch, or raise the error that ended it."""
        if self._watcher.state is not WatcherState.ENDED:
            return False
        if self._watcher.error is not None:
            raise self._watcher.error.with_traceback(None)
        return True

    def _wait(self, deadline: float) -> bool:
        """Wait for a notification. Return False if the deadline has already passed."""
        left = deadline - monotonic()
        return left > 0 and (self._changed.wait(left) or True)

    def _push_back(self, events: Iterable[WatchEvent]) -> None:
        """Push back events that an interrupted caller did not receive."""
        with self._changed:
            self._reading.take_back(events)


class RecipeWatch(Watch):
    """A watch that a recipe owns. Applications never get one."""

    def end(self) -> None:
        """Close the watch without blocking, which is safe in a callback."""
        self._end()

    @property
    def has_reliable_progress(self) -> bool:
        """Whether a progress request is known to advance the watch, unlike with grpc-proxy."""
        return self._machine.has_reliable_progress

    def share_wakeups(self, other: RecipeWatch) -> None:
        """Let one caller wait for both watches. This watch must not be open yet."""
        self._changed = other._changed

    @staticmethod
    def next_batch_of(watches: Sequence[RecipeWatch], seconds: float) -> WatchBatch | None:
        """Wait for a batch of any of the watches, which must share their wakeups.

        Returns:
            The batch, or None after ``seconds`` or once a watch is closed.

        Raises:
            EtcdError: A watch cannot resume.
        """
        deadline, first = monotonic() + seconds, watches[0]
        first._check_usable()
        with first._changed:
            while True:
                for each in watches:
                    if taken := each._try_take():
                        return each._reading.consume(taken)
                is_over = any(each._is_over() for each in watches)
                if is_over or not first._wait(deadline):
                    return None


def _deadline(timeout: Duration | None) -> float:
    return monotonic() + wait_seconds("timeout", timeout)


class Batches:
    """An iterator over a watch's batches."""

    def __init__(self, watch: Watch) -> None:
        self._watch = watch

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> WatchBatch:
        batch = self._watch.next_batch()
        if batch is None:
            raise StopIteration
        return batch


__generated__ = True  # for process/reentrancy.py
