"""The streams of the asyncio client: a task reads each open stream."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import suppress
from functools import partial
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

from ....protos.rpc import Rpc
from ...config import Config
from ...core.assembly import assemble
from ...core.core import ClientCore
from ...errors import ClientClosed, EtcdError, raise_as_misuse
from ...interceptors.caller import Caller
from ...runtime.async_background import Background, Work, stop_all
from ...runtime.async_waiting import Condition
from ...runtime.callbacks import call_back
from ...runtime.flow import CallFailed, Flow, Metadata, Series, first_flow, next_flow
from ...streams.attempt import StreamAttempt
from ...streams.pump import Pump
from ...streams.release import Backlog
from ...streams.stream import Actions, CancelStream, Notify, Q, R, StreamMachine
from .runtime import AsyncRuntime

P = ParamSpec("P")
T = TypeVar("T")


class AsyncPump(Pump[Q, R]):
    """Runs one stream machine with tasks of one event loop."""

    def __init__(
        self,
        runtime: AsyncRuntime,
        call: Caller,
        rpc: Rpc[Any, Any],
        machine: StreamMachine[Q, R],
        metadata: Metadata,
    ) -> None:
        super().__init__(runtime, call, rpc, machine, metadata)
        self._run = runtime.run
        self._has_outlived_loop = runtime.has_outlived_loop
        self._attempt: StreamAttempt | None = None
        self._tasks: set[asyncio.Task[None]] = set()
        self._alarm: asyncio.TimerHandle | None = None

    # For the users of the machine

    def update(self, event: Callable[[float], Actions[Q]]) -> None:
        for callback in self._perform(event(self._clock())):
            call_back(callback)

    def condition(self) -> Condition:
        """Make a condition for news of the machine."""
        return Condition()

    async def join(self) -> None:
        """Wait for the tasks of a closed pump to end."""
        while others := self._tasks - {asyncio.current_task()}:
            await asyncio.wait(others)

    # Actions of the machine

    def _perform(self, actions: Actions[Q]) -> list[Callable[[], None]]:
        if actions and self._has_outlived_loop():  # nothing can be sent, but a loss still be told
            actions = [each for each in actions if isinstance(each, Notify)]
        return super()._perform(actions)

    def _send(self, message: Q) -> None:
        if self._attempt is not None and self._attempt.stream is not None:
            self._attempt.stream.send(message)

    def _wake_at(self, moment: float | None) -> None:
        if self._alarm is not None:
            self._alarm.cancel()
            self._alarm = None
        if moment is not None:
            delay_seconds = max(0.0, moment - self._clock())
            loop = asyncio.get_running_loop()
            self._alarm = loop.call_later(delay_seconds, self._wake_machine)

    def _wake_machine(self) -> None:
        self._alarm = None
        self._woken()

    def _open(self) -> None:
        attempt = StreamAttempt(self.call, self._rpc)
        self._attempt = attempt
        task = asyncio.get_running_loop().create_task(self._serve(attempt), name=self._rpc.name)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def _cancel(self, how: CancelStream) -> None:
        attempt, self._attempt = self._attempt, None
        if attempt is not None:
            attempt.drop(how)

    # The task of a stream

    async def _serve(self, attempt: StreamAttempt) -> None:
        """Open a stream and read it until it ends, in a task of its own."""
        error: Exception | None
        try:
            error = await self._open_and_read(attempt)
        except ClientClosed as closed:
            self.close(closed)
            error = closed
        except EtcdError as unplaced:
            error = unplaced
        except Exception as mistake:  # a bug: report it to all users instead of hanging
            self.close(mistake)
            raise
        self._pass_on(attempt, lambda now: self.machine.broke(error, now))

    async def _open_and_read(self, attempt: StreamAttempt) -> EtcdError | None:
        """Open the stream and read it until it ends; return why it ended."""
        subchannel = await self._run(self._place(attempt))
        failed: CallFailed | None = None
        try:
            attempt.attach(subchannel, attempt.move)
            self._last_endpoint = attempt.endpoint
            attempt.stream = subchannel.connection.stream(self._rpc, self._metadata_for(attempt))
            await self._read(attempt)
        except CallFailed as error:
            failed = None if attempt.cancelled_here else error.with_traceback(None)
        finally:
            attempt.cancel()
            attempt.stream = None  # a call that stays referenced keeps its channel from ending
            ended = attempt.finish(failed)
        return ended

    async def _read(self, attempt: StreamAttempt) -> None:
        if attempt.cancelled_here:
            return
        self._pass_on(attempt, self.machine.opened)
        async for message in attempt.stream:
            attempt.answered()
            self._pass_on(attempt, partial(self.machine.received, message))

    def _pass_on(self, attempt: StreamAttempt, event: Callable[[float], Actions[Q]]) -> None:
        """Pass an event to the machine, unless it has dropped this attempt."""
        if attempt.dropped is None:
            self.update(event)


class AsyncCore(ClientCore[AsyncPump[Any, Any]]):
    """An AsyncClient's streams."""

    def __init__(self, runtime: AsyncRuntime, call: Caller) -> None:
        super().__init__(runtime, call)
        self.run = runtime.run
        self.runtime = runtime
        self._running: set[Background] = set()
        begin = partial(self.in_background, self._work_off)
        self.backlog: Backlog[Work] = Backlog(begin, call.timeout_seconds)
        """Releases that did not succeed in time."""

    @classmethod
    def of(cls, config: Config) -> Self:
        """Make the streams of a new client; nothing is connected yet."""
        runtime = AsyncRuntime(config)
        return cls(runtime, assemble(config, runtime))

    def execute(
        self,
        operation: Callable[Concatenate[Caller, P], Flow[T]],
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> Coroutine[Any, Any, T]:
        """Start an operation, and return the coroutine that runs it."""
        try:
            flow = operation(self.call, *args, **kwargs)
        except (TypeError, ValueError) as error:
            raise_as_misuse(error)
        return self.runtime.run(flow)

    async def iterate(
        self, series: Callable[Concatenate[Caller, P], Series[T]], *args: P.args, **kwargs: P.kwargs
    ) -> AsyncIterator[T]:
        """Run the operations of a series in turn, and yield their results."""
        flows = series(self.call, *args, **kwargs)
        flow = first_flow(flows)
        while flow is not None:
            result = await self.runtime.run(flow)
            yield result
            flow = next_flow(flows, result)

    def start(self, work: Work) -> Background:
        """Do work in the background until it ends, is stopped, or the client is closed."""
        self.begin()
        return Background(work, self._running)

    def in_background(self, work: Work) -> None:
        """Do work that goes on while the client is being closed.

        Raises ClientClosed, and RuntimeError if no loop is running.
        """
        self.begin()
        asyncio.get_running_loop()  # asked first, so that no coroutine is made in vain
        self.runtime.in_background(work())

    async def stop_background(self, seconds: float) -> bool:
        """Stop what the client does in the background; return whether there was anything.

        ``seconds``: how long to wait for it to end.
        """
        return not self.runtime.has_outlived_loop() and await stop_all(self._running, seconds)

    def close(self, error: EtcdError) -> list[Any]:
        """End all streams; see Streams.close. Raises WrongEventLoop."""
        if self.runtime.has_outlived_loop():  # then nothing waits for them any more
            return []
        return super().close(error)

    async def _work_off(self) -> None:
        for task in self.backlog.tasks():
            await task()

    async def share(self, work: Work, workers: int, seconds_left: Callable[[], float]) -> None:
        """Do the same work in several tasks, which knows when its time is up."""
        with suppress(ClientClosed):  # the running loop is not the client's
            await asyncio.gather(*(work() for _ in range(workers)))

    async def join(self) -> None:
        """Wait for the tasks of closed streams to end."""
        if self.runtime.has_outlived_loop():
            return
        for pump in self._pumps():
            await pump.join()

    def _pump(
        self, rpc: Rpc[Any, Any], machine: StreamMachine[Any, Any], metadata: Metadata
    ) -> AsyncPump[Any, Any]:
        return AsyncPump(self.runtime, self._own_call, rpc, machine, metadata)
