"""A consumer's position in a watch, and the events that have been converted for it."""

from bisect import bisect_left
from collections import deque
from collections.abc import Iterable, Sequence
from contextlib import suppress
from itertools import repeat
from operator import attrgetter
from typing import Final

from ..process import forks
from .watch import Resumption, WatchBatch, WatchEvent, WatchOptions, to_events
from .watcher import RawBatch

READ_AHEAD_EVENTS: Final = 256
"""The number of buffered events that are converted together. More would trigger garbage
collections."""


class ReadPosition:
    """A position that may be in the middle of a revision.

    :meth:`next_event` and :attr:`revision` are safe on any thread and under any signal. All other
    methods need the watch's lock.
    """

    def __init__(self, options: WatchOptions) -> None:
        self._key_prefix = options.key_prefix
        self._has_prev_kv = options.request.prev_kv
        self._run = _Run(0, ())
        self._is_closed = False
        _positions.add(self)

    @property
    def revision(self) -> int:
        """The last revision that was read completely. A new watch can continue after it."""
        return self._run.revision

    def begin(self, batch: RawBatch) -> None:
        """Start reading the next revisions, after all earlier events have been read."""
        if batch.events:
            self._run = _Run(self.revision, self._convert(batch))
        else:
            self.consume(batch)

    def consume(self, batch: RawBatch) -> WatchBatch:
        """Read the next revision as a whole, after all earlier events have been read."""
        self._run = _Run(max(self.revision, batch.revision), ())
        if batch.quiet_after is not None:
            return Resumption(batch.revision, (), batch.quiet_after)
        return WatchBatch(batch.revision, tuple(self._convert(batch)))

    def next_event(self) -> WatchEvent | None:
        """Return the next converted event, if there is one."""
        forks.check_fork()
        # Python may run a signal handler after a call such as popleft(), and the event would be
        # lost if it raised. It runs none between an iterator's step and the return.
        try:
            for event in self._run.steps:
                return event
        except IndexError:
            pass
        return None

    def next_batch(self) -> WatchBatch | None:
        """Return the converted events of the next revision, if there are any."""
        if not (unread := self._run.stop()):
            return None
        events = tuple(event for event in unread if event.revision == unread[0].revision)
        last_read = self._run.last_read(len(unread))  # in case the batch is taken back
        self._run = _Run(events[0].revision, unread[len(events) :], last_read)
        return WatchBatch(events[0].revision, events)

    def take_back(self, events: Iterable[WatchEvent]) -> None:
        """Push back events that never reached the caller."""
        if unread := [*events, *self._run.stop()]:
            before = min(self.revision, unread[0].revision - 1)
            self._run = _Run(before, unread, self._run.last_read(len(unread)))

    def drop_later_revisions(self) -> None:
        """Drop the converted events, except for the rest of a revision that was read in part."""
        if self._is_closed:
            return
        run, self._is_closed = self._run, True
        unread = run.stop()
        last_read = run.last_read(len(unread))
        self._run = _Run(run.revision, [event for event in unread if event.revision == last_read])

    def _drop_all(self) -> None:
        """Drop the converted events in a forked child, because they are the parent's."""
        self._run.stop()

    def _convert(self, batch: RawBatch) -> list[WatchEvent]:
        if self._key_prefix is not None:
            self._key_prefix.strip_events(batch.events)
        return to_events(batch.events, has_prev_kv=self._has_prev_kv)


class _Run:
    """Converted events that end with a complete revision. Each is handed out exactly once."""

    __slots__ = ("_before", "_last_read", "_stopped_at", "_unread", "events", "steps")

    def __init__(self, before: int, events: Sequence[WatchEvent], last_read: int = 0) -> None:
        """``before`` is the last revision that was read completely before these events.

        ``last_read`` is the revision of the event before them, which they may continue.
        """
        self._before = before
        self._last_read = last_read
        self.events = events
        self._unread = deque(events)
        self.steps = map(deque[WatchEvent].popleft, repeat(self._unread))
        """Raises IndexError at the end. Unlike a list iterator, it is atomic without the GIL."""
        self._stopped_at = len(events)

    @property
    def revision(self) -> int:
        """The last revision that was read completely."""
        events = self.events
        read = min(len(events) - len(self._unread), self._stopped_at)
        if read < len(events):
            read = bisect_left(events, events[read].revision, key=attrgetter("revision"))
        return events[read - 1].revision if read else self._before

    def last_read(self, unread: int) -> int:
        """Return the revision of the last event that was read, if this many remain unread."""
        return self.events[-unread - 1].revision if unread < len(self.events) else self._last_read

    def stop(self) -> list[WatchEvent]:
        """Remove and return the unread events, without counting them as read."""
        unread: list[WatchEvent] = []
        if self._unread:
            self._stopped_at = len(self.events) - len(self._unread)
            with suppress(IndexError):
                while True:  # from the end, because another thread may be reading from the start
                    unread.append(self._unread.pop())
            self._stopped_at = len(self.events) - len(unread)
        return unread[::-1]


_positions: Final = forks.reset_in_child(ReadPosition._drop_all)
