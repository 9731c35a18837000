"""The asyncio driver of a shared stream. A task reads each open stream."""

import asyncio
from collections.abc import Callable
from contextvars import Context
from functools import partial
from typing import Any

from ....protos.rpc import Rpc
from ...errors import ClientClosed, EtcdError
from ...interceptors.caller import Caller
from ...runtime.async_waiting import Condition
from ...runtime.callbacks import call_back
from ...runtime.flow import AttemptFailed, Metadata
from ...streams.attempt import StreamAttempt
from ...streams.pump import Pump
from ...streams.stream import Actions, Notify, StreamMachine
from .runtime import AsyncRuntime


class AsyncPump[Q, R](Pump[Q, R]):
    """Runs one stream machine with tasks of one event loop."""

    def __init__(
        self,
        runtime: AsyncRuntime,
        caller: Caller,
        rpc: Rpc[Any, Any],
        machine: StreamMachine[Q, R],
        metadata: Metadata,
    ) -> None:
        super().__init__(runtime, caller, rpc, machine, metadata)
        self._run = runtime.run
        self._has_outlived_loop = runtime.has_outlived_loop
        self._tasks: set[asyncio.Task[None]] = set()
        self._timer: asyncio.TimerHandle | None = None

    # For the users of the machine

    def update(self, event: Callable[[float], Actions[Q]]) -> None:
        for callback in self._perform(event(self._clock())):
            call_back(callback)

    def condition(self) -> Condition:
        """Return a condition for waiting on the machine's state."""
        return Condition()

    async def join(self) -> None:
        """Wait for the tasks of a closed pump to end."""
        while others := self._tasks - {asyncio.current_task()}:
            await asyncio.wait(others)

    # Actions of the machine

    def _perform(self, actions: Actions[Q]) -> list[Callable[[], None]]:
        if actions and self._has_outlived_loop():  # nothing can be sent, but losses are reported
            actions = [each for each in actions if isinstance(each, Notify)]
        return super()._perform(actions)

    def _wake_at(self, moment: float | None) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if moment is not None:
            delay_seconds = max(0.0, moment - self._clock())
            loop = asyncio.get_running_loop()
            self._timer = loop.call_later(delay_seconds, self._wake_machine)

    def _wake_machine(self) -> None:
        self._timer = None
        self._on_timer()

    def _open(self, attempt: StreamAttempt) -> None:
        # The stream is shared, so it must not inherit the context of the request that opens it
        task = asyncio.get_running_loop().create_task(
            self._serve(attempt), name=self._rpc.name, context=Context()
        )
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    # The task of a stream

    async def _serve(self, attempt: StreamAttempt) -> None:
        """Open a stream and read it until it ends. Runs in a dedicated task."""
        error: Exception | None
        try:
            error = await self._open_and_read(attempt)
        except ClientClosed as closed:
            self.close(closed)
            error = closed
        except EtcdError as not_opened:
            error = not_opened
        except Exception as bug:  # a bug: report it to all users instead of hanging
            self.close(bug)
            raise
        self._pass_on(attempt, partial(self._on_stream_end, attempt, error))

    async def _open_and_read(self, attempt: StreamAttempt) -> EtcdError | None:
        """Open the stream and read it until it ends; return why it ended."""
        subchannel = await self._run(self._place(attempt))
        failed: AttemptFailed | None = None
        try:
            attempt.attach(subchannel, attempt.move)
            if not attempt.number:
                self._last_endpoint = attempt.endpoint
            attempt.stream = subchannel.connection.stream(self._rpc, self._metadata_for(attempt))
            await self._read(attempt)
        except AttemptFailed as error:
            failed = None if attempt.cancelled_here else error.with_traceback(None)
        finally:
            attempt.cancel()
            attempt.stream = None  # a reference would keep the gRPC channel alive
            ended = attempt.finish(failed)
        return ended

    async def _read(self, attempt: StreamAttempt) -> None:
        if attempt.cancelled_here:
            return
        self._pass_on(attempt, partial(self._opened, attempt))
        async for message in attempt.stream:
            attempt.answered(message)
            self._pass_on(attempt, partial(self._received, attempt, message))

    def _pass_on(self, attempt: StreamAttempt, event: Callable[[float], Actions[Q]]) -> None:
        """Pass an event to the machine, unless it has dropped this attempt."""
        if attempt.dropped is None:
            self.update(event)
