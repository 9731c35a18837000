"""The runtime of the asyncio client, which executes the steps of flows on an event loop."""

import asyncio
import weakref
from collections.abc import Awaitable, Callable, Coroutine, Iterable
from contextlib import suppress
from functools import partial
from typing import Any

from ....base import environment
from ...channel.channel import Channel
from ...channel.endpoint_set import DecryptionNeeded
from ...channel.endpoint_view import ConnectivityState
from ...channel.failure_reason import cause
from ...channel.subchannel import State, Subchannel, SubchannelChanged
from ...config import Config
from ...endpoints import EndpointLike
from ...errors import WrongEventLoop
from ...interceptors.options import ENDLESS_SECONDS
from ...operations.endpoint_discovery import Discovery
from ...process.clock import monotonic
from ...process.shared_work import Latch
from ...runtime.async_loop import get_running_loop
from ...runtime.async_resolver import look_up, resolve
from ...runtime.flow import (
    AwaitChange,
    AwaitLatch,
    CallBlocking,
    Flow,
    LetOthersRun,
    LookUp,
    Receive,
    Resolve,
    Send,
    Sleep,
    Step,
    raise_from_first_step,
    reject_step,
)
from ...transport.selection import select_transport
from .transports import make_transport

ANOTHER_LOOP = "this AsyncClient was first used on another event loop; each loop needs its own"


class AsyncRuntime:
    """Runs the flows of one client, on the event loop that the client was first used on."""

    def __init__(self, config: Config) -> None:
        self.transport_name = select_transport(config)
        self._transport, self.endpoint_set = make_transport(
            self.transport_name, config, self.in_background, lambda: _running_loop() is None
        )
        self.channel: Channel
        """Set during assembly, because the channel and the runtime need each other."""
        self.discovery: Discovery
        self._environment = environment.current()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._tasks: set[asyncio.Task[None]] = set()
        self._discovering: asyncio.Task[None] | None = None
        self._asking: set[asyncio.Task[Any] | None] = set()
        """Tasks that wait for a resolver or an application's function, which may take any time."""

    def begin(self) -> None:
        """Bind to the running loop and start connecting, unless that is already done.

        Raises WrongEventLoop if the client is bound to another loop.
        """
        self.channel.check_open()
        loop = get_running_loop()
        if self._loop is None:
            if self._environment is environment.REAL:  # its clock and random numbers are real
                environment.reject_in_simulation(
                    "an AsyncClient that was created outside the simulation",
                    "create it in the scenario, or in a fixture that uses etcd_cluster",
                )
            self.endpoint_set.begin(self.channel)
            self._loop = loop  # last, so that the next call tries again if that raises
            if self.discovery.runs_in_background:
                self._discovering = self.in_background(self.run(self.discovery.in_background()))
        elif self._loop is not loop:
            raise WrongEventLoop(ANOTHER_LOOP)

    async def enter(self) -> None:
        """Decrypt the keys that the constructor has left, and begin. Raises ConfigError."""
        for endpoint, setup in self.endpoint_set.last_setups.items():
            if setup is None:
                await asyncio.to_thread(self.endpoint_set.setup, endpoint)
        self.begin()

    def has_outlived_loop(self) -> bool:
        """Return whether the client's event loop is closed, along with everything that ran on it.

        Raises WrongEventLoop if that loop is open and is not the running one.
        """
        if self._loop is None or self._loop is _running_loop():
            return False
        if not self._loop.is_closed():
            raise WrongEventLoop(ANOTHER_LOOP)
        return True

    def set_endpoints(self, given: EndpointLike | Iterable[EndpointLike]) -> None:
        """Replace the endpoints. Raises ConfigError, ClientClosed, WrongEventLoop."""
        self.channel.check_open()
        if self._loop is not None and self._loop is not _running_loop():
            raise WrongEventLoop(ANOTHER_LOOP)
        self.endpoint_set.change(given, "set")

    # Flows

    async def run[T](self, flow: Flow[T]) -> T:
        """Run a flow, and return its result."""
        try:
            if self._loop is None or self._loop is not asyncio._get_running_loop():
                self.begin()
            try:
                step = next(flow)
            except (TypeError, ValueError) as error:
                raise_from_first_step(error)
            while True:
                try:
                    if type(step) is Send:
                        subchannel, rpc, request, timeout, metadata, overdue_after = step
                        outcome = await subchannel.callables[rpc](
                            request, timeout, metadata, overdue_after
                        )
                    elif type(step) is AwaitLatch:
                        outcome = await self._latch_future(step.latch, step.seconds)
                    else:
                        outcome = await self._wait(step)
                except BaseException as error:
                    error.__traceback__ = None  # it would keep the connection alive
                    step = flow.throw(error)
                else:
                    step = flow.send(outcome)
        except StopIteration as stop:
            result: T = stop.value
            return result

    def _latch_future(self, latch: Latch, seconds: float) -> asyncio.Future[Any]:
        assert self._loop is not None
        ended: asyncio.Future[None] = asyncio.Future(loop=self._loop)
        latch.when_set(partial(_wake, ended))
        if seconds < ENDLESS_SECONDS:
            latch.when_set(self._loop.call_later(seconds, _wake, ended).cancel)
        return ended

    async def _wait(self, step: Step) -> Any:
        match step:
            case LetOthersRun():
                await asyncio.sleep(0)
            case Receive(stream, seconds, cancel):
                timer = get_running_loop().call_later(min(seconds, ENDLESS_SECONDS), cancel)
                try:
                    return await anext(stream, None)
                finally:
                    timer.cancel()
            case LookUp(resolver, name):
                return await self._ask(look_up(resolver, name))
            case Resolve(host, port):
                return await self._ask(resolve(host, port))
            case CallBlocking(function):
                return await self._ask(asyncio.to_thread(function))
            case Sleep(seconds):
                for wait in self.channel.dispatcher.sleep(seconds):
                    await self._wait(wait)
            case AwaitChange(seen_version, seconds, requests):
                changed = get_running_loop().create_future()
                wake = partial(_wake, changed)
                for request in requests:
                    request.when_ended(wake)
                self.channel.dispatcher.when_changed(seen_version, wake)
                try:
                    await asyncio.wait((changed,), timeout=seconds)
                finally:
                    self.channel.dispatcher.forget(wake)
            case _:
                reject_step(step)
        return None

    async def _ask[T](self, blocking: Awaitable[T]) -> T:
        """Await a blocking function. It cannot be interrupted, so closing does not wait for it."""
        task = asyncio.current_task()
        self._asking.add(task)
        try:
            return await blocking
        finally:
            self._asking.discard(task)

    # Background work

    def spawn[T](self, flow: Flow[T], then: Callable[[T], None]) -> None:
        """Run a flow in a separate task, and call ``then`` with its result."""

        async def run() -> None:
            then(await self.run(flow))

        self.in_background(run())

    def in_background(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Start a task with an empty context, like a thread's, since it belongs to no request."""
        task = get_running_loop().create_task(work, context=self._environment.new_context())
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def wake_at(self, moment: float, wake: Callable[[], None]) -> None:
        """Call ``wake`` at that moment, and cancel the earlier timer."""
        self._cancel_timer()
        delay = max(0.0, moment - monotonic())
        self._timer = get_running_loop().call_later(delay, wake)

    def _cancel_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    def stop(self) -> None:
        """Cancel the timer, endpoint discovery, and the waits for the application's functions."""
        if self.has_outlived_loop():
            return
        self._cancel_timer()
        for task in self._tasks & self._asking:
            task.cancel()
        if self._discovering is not None:
            self._discovering.cancel()

    async def end(self) -> None:
        """Close all connections, and wait until all background work has ended."""
        subchannels = self.channel.close()
        self.stop()
        await self.close_all(subchannels)

    def abandon(self) -> None:
        """Clean up after a client that was dropped without being closed. Any thread may call it.

        Connections stay open if there is a stream, which may still be in use.
        """
        if self._loop is not None:
            with suppress(RuntimeError):  # the loop is closed
                self._loop.call_soon_threadsafe(self._let_go)

    def _let_go(self) -> None:
        self.stop()
        for subchannel in self.channel.close() if self.channel.is_idle else ():
            self.close(subchannel)

    # Connections

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[SubchannelChanged]) -> None:
        """Connect a subchannel; see :meth:`.Runtime.open`."""
        try:
            self._transport.open(subchannel, changed)
        except DecryptionNeeded as needed:
            if subchannel.state is State.DRAINING:  # opened for one request, which follows at once
                needed.decrypt()
                self._transport.open(subchannel, changed)
            else:
                self.in_background(self._open_after(needed.decrypt, subchannel, changed))

    async def _open_after(
        self,
        decrypt: Callable[[], object],
        subchannel: Subchannel,
        changed: weakref.WeakMethod[SubchannelChanged],
    ) -> None:
        """Decrypt a key on another thread, and then connect unless the channel has moved on."""
        try:
            await self._ask(asyncio.to_thread(decrypt))
            if subchannel.state is State.DIALING and subchannel.handle is None:
                self.channel.check_open()
                self._transport.open(subchannel, changed)
        except Exception as error:
            if (report := changed()) is not None:
                report(subchannel, ConnectivityState.FAILING, cause(error))

    def discard_connections(self) -> None:
        """Close a forked child's copies of the parent's sockets."""
        self._transport.discard_all()

    def close(self, subchannel: Subchannel) -> None:
        """Close a subchannel in the background."""
        self._transport.close(subchannel)

    async def close_all(self, subchannels: list[Subchannel]) -> None:
        """Close the subchannels, and wait until all background work has ended.

        After a cancellation, closing continues in the background, and another call waits for it.
        """
        if self.has_outlived_loop():
            await self._transport.close_orphans(subchannels)
            return
        await self._transport.close_all(subchannels)
        while others := self._tasks - {asyncio.current_task()}:
            ended, _ = await asyncio.wait(others)
            for task in ended:
                if not task.cancelled():
                    task.exception()  # marks it as retrieved


def _wake(future: asyncio.Future[None]) -> None:
    if not future.done():
        future.set_result(None)


def _running_loop() -> asyncio.AbstractEventLoop | None:
    """Return the event loop of this thread, if one is running."""
    try:
        return get_running_loop()
    except RuntimeError:
        return None
