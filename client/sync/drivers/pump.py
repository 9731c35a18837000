"""The thread driver of a shared stream.

A thread reads each open stream, and one more serves the timers of all streams of a client. The
threads end when no watch or lease has used the stream for a while.
"""

import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

from ....protos.errors import Code
from ....protos.rpc import Rpc
from ...errors import ClientClosed, EtcdError, NotSent
from ...interceptors.caller import Caller
from ...process.interrupts import join, postponable
from ...process.threads import ClientThread
from ...runtime.callbacks import call_back
from ...runtime.flow import AttemptFailed, Metadata
from ...runtime.timers import Timers
from ...runtime.waiting import Condition
from ...streams.attempt import StreamAttempt
from ...streams.pump import Pump
from ...streams.stream import Actions, StreamMachine
from .runtime import SyncRuntime


class SyncPump[Q, R](Pump[Q, R]):
    """Runs one stream machine with threads; any thread may call it."""

    def __init__(
        self,
        runtime: SyncRuntime,
        caller: Caller,
        rpc: Rpc[Any, Any],
        machine: StreamMachine[Q, R],
        timers: Timers,
        metadata: Metadata,
    ) -> None:
        super().__init__(runtime, caller, rpc, machine, metadata)
        self._environment = runtime.environment
        self.lock = self._environment.new_lock()
        """Held while the machine is used, and never across a wait."""
        self._run = runtime.run
        self._timers = timers
        self._threads: list[threading.Thread] = []
        self._unstarted: list[tuple[StreamAttempt, NotSent]] = []
        """The streams for which no thread could be started, with their errors."""

    # For the users of the machine

    @postponable
    def update(self, event: Callable[[float], Actions[Q]]) -> None:
        with self.lock:
            callbacks = self._perform(event(self._clock()))
            unstarted, self._unstarted = self._unstarted, []
        for callback in callbacks:
            call_back(callback)
        for attempt, error in unstarted:
            self._pass_on(attempt, partial(self._on_stream_end, attempt, error))

    def condition(self) -> Condition:
        """Return a condition for waiting on the machine's state, with the machine's lock."""
        return Condition(self.lock)

    def join(self) -> None:
        """Wait for the threads of a closed pump to end."""
        with self.lock:
            threads = list(self._threads)
        for thread in threads:
            if thread is not threading.current_thread():
                join(thread)

    # Actions of the machine

    def _wake_at(self, moment: float | None) -> None:
        with suppress(RuntimeError, MemoryError):  # a stream's thread then serves the timers
            self._timers.set(self._on_timer, moment)

    def _open(self, attempt: StreamAttempt) -> None:
        thread = ClientThread(lambda: self._serve(attempt), self._rpc.name, self._environment)
        # Pruned here, because a thread that removed itself could no longer be joined
        self._threads = [thread, *(each for each in self._threads if each.is_alive())]
        try:
            thread.start()
        except (RuntimeError, MemoryError) as error:
            self._threads.remove(thread)
            failure = NotSent(f"{error}", code=Code.UNAVAILABLE, rpc=self._rpc.path)
            self._unstarted.append((attempt, failure))

    # The thread of a stream

    def _serve(self, attempt: StreamAttempt) -> None:
        """Open a stream and read it to its end. Runs on a dedicated thread."""
        error: Exception | None
        try:
            error = self._open_and_read(attempt)
        except ClientClosed as closed:
            self.close(closed)
            error = closed
        except EtcdError as not_opened:
            error = not_opened
        except Exception as bug:  # a bug: report it to all users instead of hanging
            self.close(bug)
            raise
        self._pass_on(attempt, partial(self._on_stream_end, attempt, error))
        self._timers.stand_in()

    def _open_and_read(self, attempt: StreamAttempt) -> EtcdError | None:
        """Open the stream and read it until it ends; return why it ended."""
        subchannel = self._run(self._place(attempt))
        failed: AttemptFailed | None = None
        try:
            attempt.attach(subchannel, attempt.move)
            if not attempt.number:
                self._last_endpoint = attempt.endpoint
            stream = subchannel.connection.stream(self._rpc, self._metadata_for(attempt))
            self._read(attempt, stream)
        except AttemptFailed as error:
            failed = None if attempt.cancelled_here else error.with_traceback(None)
        finally:
            attempt.cancel()
            ended = attempt.finish(failed)
        return ended

    def _read(self, attempt: StreamAttempt, stream: Any) -> None:
        with self.lock:
            attempt.stream = stream
            if attempt.cancelled_here:
                stream.cancel()
                return
        self._pass_on(attempt, partial(self._opened, attempt))
        for message in stream:
            attempt.answered(message)
            self._pass_on(attempt, partial(self._received, attempt, message))

    def _pass_on(self, attempt: StreamAttempt, event: Callable[[float], Actions[Q]]) -> None:
        """Pass an event to the machine, unless it has dropped this attempt."""
        self.update(lambda now: event(now) if attempt.dropped is None else ())
