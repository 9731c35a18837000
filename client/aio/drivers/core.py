"""The core of the asyncio client: it runs operations and background work in tasks."""

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import suppress
from functools import partial
from typing import Any, Concatenate, Self

from ....base.ordered_set import OrderedSet
from ....protos.rpc import Rpc
from ...config import Config
from ...core.assembly import assemble
from ...core.core import ClientCore
from ...errors import ClientClosed, raise_as_misuse
from ...interceptors.caller import Caller
from ...lease.release import Backlog
from ...process.clock import clock_that_counts_sleep
from ...runtime.async_background import Background, Work, stop_all
from ...runtime.flow import Flow, Metadata, Series
from ..release import drain
from .runtime import AsyncRuntime
lazy from ...core.claim_checks import ClaimChecks
lazy from ...streams.stream import StreamMachine
lazy from .pump import AsyncPump


class AsyncCore(ClientCore["AsyncPump[Any, Any]"]):
    """The core of an :class:`AsyncClient`."""

    def __init__(self, runtime: AsyncRuntime, caller: Caller) -> None:
        super().__init__(runtime, caller)
        self.run = runtime.run
        self.runtime = runtime
        self._running: OrderedSet[Background] = OrderedSet()
        begin = partial(self.in_background, self._drain_backlog)
        self.backlog: Backlog[Work] = Backlog(begin, caller.timeout_seconds)
        """Releases that timed out and are retried in the background."""
        begin = partial(self.in_background, self._drain_blocked)
        self._blocked: Backlog[Work] = Backlog(begin, caller.timeout_seconds)
        """Releases that wait for the end of an alarm."""
        self._timers: dict[Callable[[], None], asyncio.TimerHandle] = {}

    @classmethod
    def of(cls, config: Config) -> Self:
        """Create the core of a new client, without connecting."""
        runtime = AsyncRuntime(config)
        return cls(runtime, assemble(config, runtime))

    def execute[**P, T](
        self,
        operation: Callable[Concatenate[Caller, P], Flow[T]],
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> Coroutine[Any, Any, T]:
        """Start an operation, and return the coroutine that runs it."""
        try:
            flow = operation(self.caller, *args, **kwargs)
        except (TypeError, ValueError) as error:
            raise_as_misuse(error)
        return self.runtime.run(flow)

    def run_operation[**P, T](
        self,
        operation: Callable[Concatenate[Caller, P], Flow[T]],
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> Coroutine[Any, Any, T]:
        """Start one step of a recipe, whose arguments are valid, and return its coroutine."""
        return self.run(operation(self.caller, *args, **kwargs))

    async def iterate[**P, T](
        self, series: Callable[Concatenate[Caller, P], Series[T]], *args: P.args, **kwargs: P.kwargs
    ) -> AsyncIterator[T]:
        """Run the operations of a series in turn, and yield their results."""
        try:
            flows = series(self.caller, *args, **kwargs)
        except (TypeError, ValueError) as error:
            raise_as_misuse(error)
        try:
            while flows.has_next:
                yield await self.runtime.run(flows.next())
        finally:
            if flows.needs_closing:
                flows.close()

    async def wait_in_queue(self, work: Work, seconds: float, undo: Work) -> None:
        """Run work that waits for a lock. Only the blocking client needs the other arguments."""
        await work()

    def start(self, work: Work) -> Background:
        """Start background work that runs until it ends, is stopped, or the client closes."""
        self.begin()
        return Background(work, self._running)

    def in_background(self, work: Work) -> None:
        """Start background work that continues while the client closes.

        Raises ClientClosed, and RuntimeError if no loop is running.
        """
        self.begin()
        asyncio.get_running_loop()  # raises before a coroutine is created and never awaited
        self.runtime.in_background(work())

    async def stop_background(self, seconds: float) -> bool:
        """Stop the background work, waiting up to ``seconds``. Return whether there was any."""
        return not self.runtime.has_outlived_loop() and await stop_all(self._running, seconds)

    def stop_holders(self, error: ClientClosed) -> list[Any]:
        """Stop the holders; see :meth:`.ClientCore.stop_holders`. Raises WrongEventLoop."""
        return [] if self.runtime.has_outlived_loop() else super().stop_holders(error)

    def close(self, error: ClientClosed) -> tuple[list[Any], list[Any]]:
        """End all streams; see :meth:`.ClientCore.close`. Raises WrongEventLoop."""
        if self.runtime.has_outlived_loop():  # nothing is waiting for them anymore
            return [], []
        return super().close(error)

    async def _drain_backlog(self) -> None:
        await drain(self.backlog, lambda: self.closed, self._blocked)

    async def _drain_blocked(self) -> None:
        await drain(self._blocked, lambda: self.closed)

    async def share(self, work: Work, workers: int, seconds_left: Callable[[], float]) -> None:
        """Run the same work in several tasks. The work enforces its own deadline."""
        with suppress(ClientClosed):  # the running loop is not the client's
            await asyncio.gather(*(work() for _ in range(workers)))

    async def join(self) -> None:
        """Wait for the tasks of closed streams to end."""
        if self.runtime.has_outlived_loop():
            return
        for pump in self._pumps():
            await pump.join()

    def _new_claim_checks(self) -> ClaimChecks:
        return ClaimChecks(self._own_caller, self._set_timer, self.runtime.spawn)

    def _set_timer(self, wake: Callable[[], None], moment: float | None) -> None:
        if earlier := self._timers.pop(wake, None):
            earlier.cancel()
        if moment is not None:
            delay_seconds = max(0.0, moment - clock_that_counts_sleep())
            self._timers[wake] = asyncio.get_running_loop().call_later(delay_seconds, wake)

    def _pump(
        self,
        caller: Caller,
        rpc: Rpc[Any, Any],
        machine: StreamMachine[Any, Any],
        metadata: Metadata,
    ) -> AsyncPump[Any, Any]:
        return AsyncPump(self.runtime, caller, rpc, machine, metadata)
