"""A watch, which delivers every change of some keys once and in order.

It is one of many on a stream that the client's watches share. A machine without I/O decides when to
open that stream, and resumes its watches when it breaks (streams/watch_machine.py); a pump connects
it to the network (streams/pump.py). The :class:`.Watcher` keeps what was not read yet.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterable
from types import TracebackType
from typing import Self

from ...protos.rpcs import WATCH_WATCH
from ..arguments import patience
from ..errors import InvalidArgument, WatchInterrupted
from ..runtime.async_waiting import undone_by
from ..runtime.clock import monotonic
from ..streams.watch import Reading, WatchBatch, WatchEvent, WatchOptions, wait_error
from ..streams.watcher import RawBatch, WatcherState
from .drivers.streams import AsyncCore


class AsyncWatch:
    """A watch, made with :meth:`AsyncClient.watch`; use it in ``async with``, and iterate over it.

    Entering returns when the server has created it: no later change is missed. Iteration yields
    events; :meth:`batches` yields whole revisions. When its stream breaks, the watch resumes where
    it was: no event is lost or repeated. Iteration ends when the watch is closed. When it cannot
    go on, it raises Compacted, HistoryLost, PermissionDenied, WatchInterrupted, ..., after all
    earlier events.

    Any task may use or close it. It may be made, used and closed while iterating over another.
    """

    def __init__(self, core: AsyncCore, options: WatchOptions) -> None:
        self._core = core
        self._options = options
        self._watcher = options.watcher()
        self._reading = Reading(options.key_prefix)
        self._machine, self._pump = core.for_watches(
            require_leader=options.require_leader, stream=options.stream
        )
        self._news = self._pump.condition()

    @undone_by(lambda watch, _: watch._end())
    async def open(self) -> Self:
        """Create the watch on the server; entering ``async with`` does this.

        Raises NotSent or TimedOut when that takes longer than its timeout.
        """
        if self._watcher.state is not WatcherState.NEW:
            raise InvalidArgument("a watch can be opened once; make another one")
        self._core.begin()
        self._pump.subscribe(self._watcher, self._notify)
        self._pump.update(lambda now: self._machine.add(self._watcher, now))
        try:
            await self._await_creation()
        except BaseException:
            self._end()
            raise
        return self

    async def _await_creation(self) -> None:
        watcher = self._watcher
        deadline = _deadline(self._options.timeout_seconds)
        with self._news:
            while not (watcher.created or watcher.state is WatcherState.ENDED):
                if not await self._wait(deadline):
                    break
        if watcher.created:
            return
        if watcher.error is not None:
            raise watcher.error
        if watcher.state is WatcherState.ENDED:
            raise WatchInterrupted("closed while it was being created", next_revision=0)
        raise self._core.unanswered_error(
            self._machine, WATCH_WATCH, self._options.timeout_seconds, watcher.attempts
        )

    @property
    def revision(self) -> int:
        """The last revision that was read completely; 0: none yet.

        A new watch with ``start_revision=watch.revision + 1`` continues without loss.
        """
        return self._reading.revision

    @property
    def established(self) -> bool:
        """Whether a member serves it at the moment, or it is paused because its buffer is full."""
        return self._watcher.state in (WatcherState.LIVE, WatcherState.PAUSED)

    async def close(self) -> None:
        """End the watch, on the server too; iterations over it end. May be called twice."""
        self._end()

    cancel = close

    def _end(self) -> None:
        """Do what ``close`` does, also from a callback."""
        if self._core.is_forked:
            return  # the thread that holds a lock may not exist in this process
        self._pump.update(lambda now: self._machine.remove(self._watcher, now))
        self._pump.unsubscribe(self._watcher)

    async def request_progress(self) -> None:
        """Ask the server how far this watch has got; the answer is a batch without events.

        The server answers only when every watch of its stream has caught up, so the question is
        repeated until then. The bundled server and recent etcd (PR 20229) also wait for each
        ``start_revision`` in the future. etcd before 3.4.25 and 3.5.8 answers at once, and the
        answer may overtake earlier events (etcd issue 15220).
        """
        self._pump.update(lambda now: self._machine.ask_progress(self._watcher, now))

    @undone_by(lambda watch, event: watch._take_back([event] if event else []))
    async def next_event(self, timeout: float | None = None) -> WatchEvent | None:
        """Wait for the next event; None: the watch was closed.

        Raises WaitTimedOut, a TimeoutError, when there is none within ``timeout`` seconds; the
        watch goes on. Also raises what ends an iteration.
        """
        deadline = _deadline(timeout)
        self._check_usable()
        with self._news:
            while (event := self._reading.next_event()) is None:
                taken = await self._take(deadline)
                if taken is None:
                    return None
                self._reading.begin(taken)
        return event

    @undone_by(lambda watch, batch: watch._take_back(reversed(batch.events) if batch else []))
    async def next_batch(self, timeout: float | None = None) -> WatchBatch | None:
        """Wait for the next whole revision, or progress; otherwise as :meth:`next_event`.

        After events were taken one by one, the rest of their revision comes first.
        """
        deadline = _deadline(timeout)
        self._check_usable()
        with self._news:
            if rest := self._reading.rest():
                return rest
            taken = await self._take(deadline)
            return None if taken is None else self._reading.batch(taken)

    def batches(self) -> AsyncIterator[WatchBatch]:
        """Iterate over whole revisions, and progress, which is a batch without events."""
        return AsyncBatches(self)

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> WatchEvent:
        event = await self.next_event()
        if event is None:
            raise StopAsyncIteration
        return event

    async def __aenter__(self) -> Self:
        return await self.open()

    async def __aexit__(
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
        self._core.check_process()  # before taking a lock: its holder may not exist here
        if self._watcher.state is WatcherState.NEW:
            raise InvalidArgument("open the watch first: with client.watch(...) as watch")

    def _notify(self) -> None:
        with self._news:
            self._news.notify_all()

    async def _take(self, deadline: float) -> RawBatch | None:
        """Wait for a revision, within ``self._news``; None: the watch was closed."""
        while True:
            taken = self._pump.ask(lambda now: self._machine.take(self._watcher, now))
            if taken is not None or self._is_over():
                return taken
            if not await self._wait(deadline):
                raise wait_error()

    def _is_over(self) -> bool:
        """Return whether its user closed it. Raises the error if it ended otherwise."""
        if self._watcher.state is not WatcherState.ENDED:
            return False
        if self._watcher.error is not None:
            raise self._watcher.error.with_traceback(None)
        return True

    async def _wait(self, deadline: float) -> bool:
        """Wait for news; return False when time is up."""
        left = deadline - monotonic()
        return left > 0 and (await self._news.wait(left) or True)

    def _take_back(self, events: Iterable[WatchEvent]) -> None:
        """Have events returned again that the caller has not received, given latest first."""
        with self._news:
            self._reading.take_back(events)


def _deadline(timeout: float | None) -> float:
    return monotonic() + patience("timeout", timeout)


class AsyncBatches:
    """Iterates over a watch's revisions."""

    def __init__(self, watch: AsyncWatch) -> None:
        self._watch = watch

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> WatchBatch:
        batch = await self._watch.next_batch()
        if batch is None:
            raise StopAsyncIteration
        return batch
