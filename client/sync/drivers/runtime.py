"""The runtime of the blocking client, which executes the steps of flows on the calling thread."""

import math
import sys
import threading
import weakref
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

from ....base import environment
from ....base.ordered_set import OrderedSet
from ...channel.channel import Channel
from ...channel.subchannel import Subchannel, SubchannelChanged
from ...config import Config
from ...endpoints import EndpointLike
from ...operations.endpoint_discovery import Discovery
from ...process import forks, reentrancy
from ...process.clock import monotonic
from ...process.interrupts import (
    Handover,
    call_blocking,
    current_shield,
    finalize,
    join,
    run_shielded,
    shielded,
)
from ...process.threads import ClientThread
from ...runtime.addresses import resolve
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
from ...runtime.handover import Execute, Resume, run_on_worker, run_with_handover
from ...runtime.timers import Timers
from ...runtime.waiting import Event, await_latch
from ...runtime.workers import Workers
from ...transport.selection import select_transport
from .transports import make_transport

EXIT_SECONDS = 1.0
"""The time that the interpreter waits for an exiting thread."""

RESOLVER_SECONDS = 0.05
"""The interval at which ``close`` checks whether a thread is blocked in a resolver."""


class SyncRuntime:
    """Runs the flows of one client; any number of threads may use it at once."""

    def __init__(self, config: Config) -> None:
        self.environment = environment.current()
        """The machine that has the client's threads and connections. It may be a simulated one."""
        self.environment.check_can_block()
        self._pools: list[Workers] = []
        self._workers = self.new_workers()
        """The threads that wait on behalf of callers."""
        self.transport_name = select_transport(config)
        self._transport, self.endpoint_set = make_transport(
            self.transport_name, config, self.in_background, self._look_up, self._workers
        )
        self.channel: Channel
        """Set during assembly, because the channel and the runtime need each other."""
        self.discovery: Discovery
        self._begun = False
        self._timers = Timers(monotonic)
        self._wake: Callable[[], None] | None = None
        """The callback of the pending timer."""
        self._threads: OrderedSet[ClientThread] = OrderedSet()
        self._looking_up: set[threading.Thread] = set()
        """Threads that wait for a resolver, which may take any time."""
        self._standing_in: set[threading.Thread] = set()
        """Workers that run the main thread's call. Closing does not wait for callers."""
        if not self.environment.is_simulated:
            _runtimes.add(self)

    @shielded
    def begin(self) -> None:
        """Start connecting, unless that is already done. Raises ClientClosed, InvalidArgument."""
        self.environment.check_can_block()
        self.channel.check_open()
        if not self._begun:
            self._transport.begin()
        first = self.endpoint_set.begin(self.channel)
        self._begun = True
        if first and self.discovery.runs_in_background:
            self.spawn(self.discovery.in_background(), lambda _: None)

    def enter(self) -> None:
        """Begin at the start of a ``with`` block. The constructor has decrypted the keys."""
        self.begin()

    def set_endpoints(self, given: EndpointLike | Iterable[EndpointLike]) -> None:
        """Replace the endpoints. Raises ConfigError, ClientClosed."""
        self.channel.check_open()
        endpoints = self.endpoint_set.read(given)  # on this thread, so warnings name the caller
        self._replace_endpoints(endpoints)

    @shielded
    def _replace_endpoints(self, endpoints: Iterable[EndpointLike]) -> None:
        self.endpoint_set.change(endpoints, "set")

    # Flows

    def run[T](self, flow: Flow[T]) -> T:
        """Run a flow, and return its result."""
        return run_shielded(lambda: self._run(flow), None)  # cheaper than the decorator

    def _run[T](self, flow: Flow[T]) -> T:
        if not self._begun:
            self.begin()
        elif environment.simulations or self.environment.is_simulated:
            self.environment.check_can_block()
        shield = current_shield()
        if shield is None or not shield.has_application_handlers:
            return self._drive(flow, self._execute)
        return run_with_handover(
            partial(self._drive, flow), self._execute, shield, self.run_on_worker
        )

    def run_on_worker[T](
        self, work: Callable[[], T], undo: Callable[[], object] | None = None
    ) -> T:
        """Run the main thread's work on a worker; see :func:`.handover.run_on_worker`."""

        def stand_in() -> T:
            self._standing_in.add(thread := threading.current_thread())
            try:
                return work()
            finally:
                self._standing_in.discard(thread)

        return run_on_worker(self._workers, stand_in, undo)

    def _drive[T](self, flow: Flow[T], execute: Execute, resumed: Resume | None = None) -> T:
        try:
            try:
                step = resumed or next(flow)
            except (TypeError, ValueError) as error:
                raise_from_first_step(error)
            while True:
                try:
                    outcome = execute(step)
                except Handover:
                    raise
                except BaseException as error:
                    error.__traceback__ = None  # it would keep the connection alive
                    step = flow.throw(error)
                else:
                    step = flow.send(outcome)
                if reentrancy.postponed:
                    reentrancy.flush_deferred_logs()
        except StopIteration as stop:
            result: T = stop.value
            return result

    def _execute(self, step: Step | Resume) -> Any:
        if type(step) is Send:
            subchannel, rpc, request, timeout, metadata, overdue_after = step
            return subchannel.callables[rpc](request, timeout, metadata, overdue_after)
        match step:
            case AwaitLatch():
                return await_latch(step.latch, step.seconds)
            case Resume(function):
                return function()
            case LetOthersRun():
                self.environment.sleep(0)
            case Receive(stream, seconds, cancel):
                return self._receive(stream, seconds, cancel)
            case LookUp(resolver, name):
                return self._look_up(resolver, name)
            case Resolve(host, port):
                return self._look_up(resolve, host, port)
            case CallBlocking(function):
                return self._look_up(function)
            case Sleep(seconds):
                for wait in self.channel.dispatcher.sleep(seconds):
                    self._execute(wait)
            case AwaitChange(seen_version, seconds, requests):
                changed = Event()
                for each in requests:
                    each.when_ended(changed.set)
                self.channel.dispatcher.when_changed(seen_version, changed.set)
                try:
                    changed.wait(math.inf if seconds is None else seconds)
                finally:
                    self.channel.dispatcher.forget(changed.set)
            case _:
                reject_step(step)
        return None

    def _receive(self, stream: Any, seconds: float, cancel: Callable[[], None]) -> Any:
        try:
            try:
                self._timers.set(cancel, monotonic() + seconds)
            except RuntimeError:  # without a thread for the timer, the wait could be endless
                cancel()
            return next(stream, None)
        finally:
            self._timers.set(cancel, None)

    @reentrancy.reentrancy_safe
    def _look_up(self, resolver: Callable[..., Any], *name: Any) -> Any:
        """Call a blocking function. It cannot be interrupted, so closing does not wait for it."""
        thread = threading.current_thread()
        self._looking_up.add(thread)
        try:
            return call_blocking(resolver, *name)
        finally:
            self._looking_up.discard(thread)

    # Background work

    def spawn[T](self, flow: Flow[T], then: Callable[[T], None]) -> None:
        """Run a flow on a separate thread, and call ``then`` with its result.

        The thread skips :meth:`begin`, which may still be running and raises if the client has
        been closed. The flow handles a closed client itself.
        """
        self.in_background(lambda: then(self._drive(flow, self._execute)))

    def spawn_on[T](self, workers: Workers, flow: Flow[T], then: Callable[[T], None]) -> None:
        """Run a flow like :meth:`spawn`, on a pool."""
        workers.enqueue(lambda: then(self._drive(flow, self._execute)))

    def new_workers(self, is_reserved: Callable[[], bool] = bool) -> Workers:
        """Create a thread pool that closes with the client."""
        workers = Workers(self.in_background, is_reserved)
        self._pools.append(workers)
        return workers

    def _close_pools(self) -> None:
        for workers in self._pools:
            workers.close()

    def in_background(self, work: Callable[[], None]) -> None:
        if sys.is_finalizing():  # no thread can be started anymore
            work()
            return
        for earlier in list(self._threads):  # one that removed itself could no longer be joined
            if not (earlier.is_starting or earlier.is_alive()):
                self._threads.discard(earlier)
        thread = ClientThread(work, owner=self.environment)
        self._threads.add(thread)
        try:
            thread.start()
        except BaseException:
            if thread.ident is None:  # it was not started, so it cannot be joined
                self._threads.discard(thread)
            raise

    def wake_at(self, moment: float, wake: Callable[[], None]) -> None:
        """Call ``wake`` at that moment, and cancel the earlier timer."""
        earlier, self._wake = self._wake, wake
        self._timers.set(wake, moment)
        if earlier is not None:
            self._timers.set(earlier, None)

    def stop(self) -> None:
        """Cancel the timers."""
        self._timers.clear()

    # Connections

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[SubchannelChanged]) -> None:
        """Connect a subchannel; see :meth:`.Runtime.open`."""
        self._transport.open(subchannel, changed)

    def discard_connections(self) -> None:
        """Close a forked child's copies of the parent's sockets."""
        _runtimes.discard(self)  # locks that a thread of the parent held are never released here
        self._transport.discard_all()

    def close(self, subchannel: Subchannel) -> None:
        """Close a subchannel in the background."""
        self._transport.close(subchannel)

    def close_all(self, subchannels: list[Subchannel]) -> None:
        """Close the subchannels, and wait until all background work has ended.

        After an interruption by a signal handler, closing continues in the background, and another
        call waits for it.
        """
        self._transport.close_all(subchannels)
        self._close_pools()
        self._timers.end()
        for thread in list(self._threads):
            if thread is threading.current_thread():
                continue
            thread.await_start()
            while thread.is_alive() and thread not in self._looking_up | self._standing_in:
                join(thread, RESOLVER_SECONDS)

    def abandon(self, close: Callable[[], None]) -> None:
        """Close a client that was dropped. Any thread may call it, so ``close`` must be quick."""
        finalize(close, self.environment)

    def end(self) -> None:
        """Close all connections, and wait until all background work has ended."""
        subchannels = self.channel.close()
        self.stop()
        self.close_all(subchannels)

    def at_exit(self) -> None:
        """Stop the timers and the connection threads before the interpreter exits."""
        self._timers.join()
        self._transport.at_exit()
        self._close_pools()
        for thread in set(self._threads) - self._looking_up:
            thread.join(EXIT_SECONDS)


_runtimes = forks.finish_at_exit(SyncRuntime.at_exit)
