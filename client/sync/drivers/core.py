"""The core of the blocking client: it runs operations and background work on threads."""

import queue
from _thread import get_ident
from collections.abc import Callable, Iterator
from contextlib import suppress
from contextvars import copy_context
from dataclasses import replace
from functools import partial
from math import inf
from sys import is_finalizing
from typing import Any, Concatenate, Final, Self

from ....base.ordered_set import OrderedSet
from ....protos.rpc import Rpc
from ...config import Config
from ...core.assembly import assemble
from ...core.core import ClientCore
from ...errors import EtcdError, InvalidArgument, raise_as_misuse
from ...interceptors.caller import Caller
from ...lease.release import RELEASE_SECONDS, Backlog
from ...operations.lease import revoke
from ...process import forks, reentrancy, shutdown
from ...process.interrupts import current_shield, finalize, shielded, wait
from ...runtime.background import Background, Work, stop_all
from ...runtime.flow import Flow, Metadata, Series
from ...runtime.timers import Timers
from ..release import drain
from .runtime import SyncRuntime
from .transports import reusing_setups
lazy from ... import stored_json
lazy from ...core.claim_checks import ClaimChecks
lazy from ...interceptors import exactly_once
lazy from ...streams.stream import StreamMachine
lazy from .pump import SyncPump


class SyncCore(ClientCore["SyncPump[Any, Any]"]):
    """The core of a :class:`Client`."""

    def __init__(self, runtime: SyncRuntime, caller: Caller) -> None:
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
        self._timers = Timers()
        self._reentrant_cores: dict[int, SyncCore] = {}
        if not runtime.environment.is_simulated:
            _cores.add(self)

    for_watches = shielded(ClientCore["SyncPump[Any, Any]"].for_watches)
    for_leases = shielded(ClientCore["SyncPump[Any, Any]"].for_leases)

    @classmethod
    def of(cls, config: Config) -> Self:
        """Create the core of a new client, without connecting."""
        runtime = SyncRuntime(config)
        return cls(runtime, assemble(config, runtime))

    def execute[**P, T](
        self,
        operation: Callable[Concatenate[Caller, P], Flow[T]],
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> T:
        """Run an operation, and return its result."""
        if reentrancy.is_reentrant(get_ident(), 1):
            return reentrancy.call_reentrantly(
                lambda depth: self.reentrant_core(depth).execute(operation, *args, **kwargs)
            )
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
    ) -> T:
        """Run one step of a recipe, whose arguments are valid.

        The recipe's state may be half updated, so this rejects a re-entrant call.
        """
        return self.run(operation(self.caller, *args, **kwargs))

    def iterate[**P, T](
        self, series: Callable[Concatenate[Caller, P], Series[T]], *args: P.args, **kwargs: P.kwargs
    ) -> Iterator[T]:
        """Run the operations of a series in turn, and yield their results."""
        try:
            flows = series(self.caller, *args, **kwargs)
        except (TypeError, ValueError) as error:
            raise_as_misuse(error)
        try:
            while flows.has_next:
                yield self.runtime.run(flows.next())
        finally:
            if flows.needs_closing:
                finalize(flows.close, self.runtime.environment)

    def wait_in_queue(self, work: Work, seconds: float, undo: Work) -> None:
        """Run work that leaves a lock's queue after ``seconds``, even during a signal handler.

        The handler may be waiting behind it. ``undo`` releases what a caller does not get.
        """
        shield = current_shield()
        if shield is not None and shield.has_application_handlers and seconds < inf:
            self.runtime.run_on_worker(work, undo)
        else:
            work()

    def reentrant_core(self, depth: int) -> SyncCore:
        """Return the core that a re-entrant call uses, with separate connections.

        ``depth`` selects the connection set; see :func:`.reentrancy.call_reentrantly`.
        """
        self.caller.channel.check_open()
        others = self._reentrant_cores.get(depth)
        if is_finalizing():  # validating a configuration may import modules
            if others is None:
                raise InvalidArgument(reentrancy.SHUTTING_DOWN)
            shutdown.restore_modules()
            return others.like(self)
        config = self.runtime.endpoint_set.current_config()
        if others is None:
            others = self._reentrant_cores.setdefault(depth, self.of(config))
        elif not config.discovery_srv and others.runtime.endpoint_set.endpoints != config.endpoints:
            others.runtime.set_endpoints(config.endpoints)
        return others.like(self)

    def prepare_for_shutdown(self) -> None:
        """Create and import what calls need during interpreter shutdown, when it is too late."""
        endpoint_set = self.runtime.endpoint_set
        if self.closed or not endpoint_set.endpoints:
            return
        # Few applications make such calls, so a failure, as after a chroot, is not reported
        with suppress(EtcdError, ImportError, OSError):
            config = replace(  # discovery needs a dedicated thread
                endpoint_set.current_config(),
                endpoints=endpoint_set.endpoints,
                discovery_srv=None,
                discovery_srv_name=None,
                sync_interval=None,
            )
            with reusing_setups(endpoint_set):
                self._reentrant_cores[reentrancy.SHUTDOWN_DEPTH + 1] = self.of(config)
            shutdown.save_modules(stored_json, exactly_once)
            self.shared.load_unary()

    def revoke_held(self) -> None:
        """Revoke the client's leases during interpreter shutdown, when no other thread runs."""

        def revoke_all(depth: int) -> None:
            others = self.reentrant_core(depth)
            lease: Any
            for lease in list(self.shared.leases):
                with suppress(EtcdError):
                    others.run(revoke(others.caller, lease.id, timeout=RELEASE_SECONDS))

        reentrancy.call_reentrantly(revoke_all)

    def start(self, work: Work) -> Background:
        """Start background work that runs until it ends, is stopped, or the client closes."""
        self.begin()
        background = Background(work, self._running)
        if self.closed:  # another thread's close() may have missed it
            background.interrupt()
        return background

    def in_background(self, work: Work) -> None:
        """Start background work that continues while the client closes.

        Raises ClientClosed, and RuntimeError if no thread can be started.
        """
        self.begin()
        self.runtime.in_background(work)

    def stop_background(self, seconds: float) -> bool:
        """Stop the background work, waiting up to ``seconds``. Return whether there was any."""
        return stop_all(self._running, seconds)

    def _drain_backlog(self) -> None:
        drain(self.backlog, lambda: self.closed, self._blocked)

    def _drain_blocked(self) -> None:
        drain(self._blocked, lambda: self.closed)

    def share(self, work: Work, workers: int, seconds_left: Callable[[], float]) -> None:
        """Run the same work on several threads, and wait for them until the deadline.

        During interpreter shutdown, no thread can be started, so this one does all the work.
        """
        ended: queue.SimpleQueue[None] = self.runtime.environment.new_queue()

        def help_out() -> None:
            try:
                work()
            finally:
                ended.put(None)

        helpers = 0
        with suppress(RuntimeError):
            for _ in range(workers - 1):
                self.runtime.in_background(partial(copy_context().run, help_out))
                helpers += 1
        work()
        with suppress(queue.Empty):
            for _ in range(helpers):
                wait(None, ended.get, timeout=seconds_left())

    def join(self) -> None:
        """Wait for the threads of closed streams to end."""
        self._timers.end()  # first, because a stream's thread may be serving the timers
        for pump in self._pumps():
            pump.join()
        for core in list(self._reentrant_cores.values()):
            core.runtime.end()

    def _new_claim_checks(self) -> ClaimChecks:
        """Create checks that keep a thread, so that claims survive the process's thread limit."""
        workers = self.runtime.new_workers(lambda: checks.has_claims)
        spawn = partial(self.runtime.spawn_on, workers)
        checks: ClaimChecks = ClaimChecks(self._own_caller, self._set_timer, spawn, workers.reserve)
        return checks

    def _set_timer(self, wake: Callable[[], None], moment: float | None) -> None:
        with suppress(RuntimeError, MemoryError):  # a stream's thread then serves the timers
            self._timers.set(wake, moment)

    def _pump(
        self,
        caller: Caller,
        rpc: Rpc[Any, Any],
        machine: StreamMachine[Any, Any],
        metadata: Metadata,
    ) -> SyncPump[Any, Any]:
        return SyncPump(self.runtime, caller, rpc, machine, self._timers, metadata)


_cores: Final = forks.finish_at_exit(SyncCore.prepare_for_shutdown)
