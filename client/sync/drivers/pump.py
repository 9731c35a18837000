"""The thread driver of a shared stream.

A thread reads each open stream, and one more serves the timers of all streams of a client. The
threads end when no watch or lease has used the stream for a while.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

from ....protos.errors import Code
from ....protos.rpc import Rpc
from ...errors import ClientClosed, EtcdError, NotSent
from ...interceptors.caller import Caller
from ...runtime import uwsgi
from ...runtime.callbacks import call_back
from ...runtime.flow import AttemptFailed, Metadata
from ...runtime.interrupts import postponable, wait
from ...runtime.threads import ClientThread
from ...runtime.timers import Timers
from ...runtime.waiting import Condition
from ...streams.attempt import StreamAttempt
from ...streams.pump import Pump
from ...streams.stream import Actions, CancelStream, Q, R, StreamMachine
from .runtime import SyncRuntime


class SyncPump(Pump[Q, R]):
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
        self.lock = threading.Lock()
        """Held while the machine is used, and never across a wait."""
        self._run = runtime.run
        self._timers = timers
        self._attempt: StreamAttempt | None = None
        self._threads: set[threading.Thread] = set()
        self._no_thread: NotSent | None = None
        """The error if no thread could be started for the stream, which is then reopened later."""

    # For the users of the machine

    @postponable
    def update(self, event: Callable[[float], Actions[Q]]) -> None:
        with self.lock:
            callbacks = self._perform(event(self._clock()))
        for callback in callbacks:
            call_back(callback)
        no_thread, self._no_thread = self._no_thread, None
        if no_thread is not None:
            self.update(lambda now: self.machine.broke(no_thread, now))

    def condition(self) -> Condition:
        """Return a condition for waiting on the machine's state, with the machine's lock."""
        return Condition(self.lock)

    def join(self) -> None:
        """Wait for the threads of a closed pump to end."""
        with self.lock:
            threads = list(self._threads)
        for thread in threads:
            if thread is not threading.current_thread():
                wait(None, thread.join)

    # Actions of the machine

    def _send(self, message: Q) -> None:
        if self._attempt is not None and self._attempt.stream is not None:
            self._attempt.stream.send(message)

    def _wake_at(self, moment: float | None) -> None:
        with suppress(RuntimeError, MemoryError):  # a stream's thread then serves the timers
            self._timers.set(self._woken, moment)

    def _open(self) -> None:
        uwsgi.check_threads()
        attempt = StreamAttempt(self.caller, self._rpc)
        self._attempt = attempt
        thread = ClientThread(lambda: self._serve(attempt), self._rpc.name)
        self._threads.add(thread)
        try:
            thread.start()
        except (RuntimeError, MemoryError) as error:
            self._threads.discard(thread)
            self._no_thread = NotSent(f"{error}", code=Code.UNAVAILABLE, rpc=self._rpc.path)

    def _cancel(self, how: CancelStream) -> None:
        attempt, self._attempt = self._attempt, None
        if attempt is not None:
            attempt.drop(how)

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
        finally:
            with self.lock:
                self._threads.discard(threading.current_thread())
        self._pass_on(attempt, lambda now: self.machine.broke(error, now))
        self._timers.stand_in()

    def _open_and_read(self, attempt: StreamAttempt) -> EtcdError | None:
        """Open the stream and read it until it ends; return why it ended."""
        subchannel = self._run(self._place(attempt))
        failed: AttemptFailed | None = None
        try:
            attempt.attach(subchannel, attempt.move)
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
        self._pass_on(attempt, self.machine.opened)
        for message in stream:
            attempt.answered(message)
            self._pass_on(attempt, partial(self.machine.received, message))

    def _pass_on(self, attempt: StreamAttempt, event: Callable[[float], Actions[Q]]) -> None:
        """Pass an event to the machine, unless it has dropped this attempt."""
        self.update(lambda now: event(now) if attempt.dropped is None else ())
