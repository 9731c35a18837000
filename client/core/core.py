"""The core of a client: what its namespaces, views and recipes use to reach etcd."""

from collections.abc import Iterator
from contextlib import contextmanager
from copy import copy
from functools import partial
from typing import Any, NoReturn, Self, TypeAlias, cast
from weakref import WeakSet, WeakValueDictionary

from ...base import environment
from ...protos.errors import Code
from ...protos.rpc import Rpc
from ...protos.rpcs import LEASE_LEASE_KEEP_ALIVE, WATCH_WATCH
from ..channel.history import Change, History
from ..channel.subchannel import Runtime
from ..config import Config
from ..errors import CallError, ClientClosed, LeaseNotFound, NotSent, TimedOut
from ..interceptors.caller import Caller
from ..interceptors.options import CallOptions
from ..metadata import override
from ..process.clock import monotonic
from ..runtime.flow import REQUIRE_LEADER, Metadata
from ..tokens import tokens_in
from .shared_state import SharedState
lazy from ..lease.keep_alive import KeepAliveMachine
lazy from ..streams.pump import Pump
lazy from ..streams.stream import SUSPECT_RESTORE, Phase, StreamMachine
lazy from ..watch.machine import WatchMachine
lazy from .claim_checks import ClaimChecks

_Pumps: TypeAlias = "WeakValueDictionary[Any, Any]"
_WatchKey: TypeAlias = tuple[bool, str, Metadata]


class ClientCore[AnyPump: "Pump[Any, Any]"]:
    """A client's caller, its shared streams, and the leases and locks that it holds.

    A user's leases share one pump. Watches share one stream for each combination of options that
    applies to a whole stream. A namespace or a view has a shallow copy with its own caller.
    """

    def __init__(self, runtime: Runtime, caller: Caller) -> None:
        self.caller = caller
        """Sends the calls of this client, namespace or view."""
        self._root_caller = caller
        self._own_caller = caller.internal()
        """Sends the calls of the shared streams, whose keys include any namespace prefix."""
        self._background = runtime
        self._lock = environment.new_lock()
        self._watches: WeakValueDictionary[_WatchKey, AnyPump] = WeakValueDictionary()
        self._keep_alives: WeakValueDictionary[Metadata, AnyPump] = WeakValueDictionary()
        """By the token in a view's metadata, which must renew the view's leases too."""
        self._default_pumps: list[AnyPump] = []
        """Keeps the client's own pumps. Any other lasts only while it is in use."""
        caller.channel.history.subscribe(
            partial(_on_history_change, caller.channel.history, self._watches, self._keep_alives)
        )
        self.shared = SharedState()
        self.parts: WeakSet[Any] = WeakSet()
        """The :class:`.ServiceBase` objects to rebind after a fork."""

    def __copy__(self) -> Self:
        core = object.__new__(type(self))
        vars(core).update(vars(self))
        return core

    def __reduce__(self) -> NoReturn:
        """Reject pickling and deep copies of every object that refers to the client."""
        raise TypeError(
            "cannot pickle or deep-copy an object that belongs to an etcd client, such as a lock,"
            " queue, lease, watch or namespace; pass its name instead, and create the object from"
            " a client in the receiving process"
        )

    def within(self, prefix: bytes) -> Self:
        """Return the core of a namespace."""
        return self._with_caller(self.caller.within(prefix))

    def with_options(self, options: CallOptions) -> Self:
        """Return the core of a view."""
        return self._with_caller(self.caller.with_options(options))

    def unscoped(self, metadata: Metadata | None = None) -> Self:
        """Return a core without a namespace or a view's options, optionally with other metadata."""
        root = self._with_caller(self._root_caller)
        if metadata is None:
            return root
        return root.with_options(root.caller.options._replace(metadata=metadata))

    def like(self, other: ClientCore[Any]) -> Self:
        """Return this root core with the namespace and the options of another."""
        core, options = self, other.caller.options
        for prefix in other.caller.namespaces:
            core = core.within(prefix.removeprefix(core.caller.full_key(b"")))
        return core if options == core.caller.options else core.with_options(options)

    def _with_caller(self, caller: Caller) -> Self:
        core = copy(self)
        core.caller = caller
        return core

    @classmethod
    def of(cls, config: Config) -> Self:
        """Create the core of a new client, without connecting."""
        raise NotImplementedError

    def begin(self) -> None:
        """Start connecting. Raises ClientClosed."""
        if closed := self.closed:
            raise closed
        self._background.begin()

    @property
    def closed(self) -> ClientClosed | None:
        """The error that calls raise once the connections are closed, or None until then."""
        return self.caller.channel.closed

    @property
    def is_forked(self) -> bool:
        """Whether this is a forked child, in which the core's background work does not run."""
        return self.caller.channel.is_forked

    def check_process(self) -> None:
        """Raise ClientForked in a forked child."""
        if self.caller.channel.is_forked:
            self.caller.channel.check_open()

    def for_watches(
        self, *, require_leader: bool, stream: str = ""
    ) -> tuple[WatchMachine, AnyPump]:
        """Return the state machine and the pump of the watches that share a stream."""
        metadata = self.caller.options.metadata
        key = (require_leader, stream, metadata)
        with self._lock:
            pump = self._watches.get(key)
            if pump is None:
                tokens = self.caller.credentials
                machine = WatchMachine(
                    environment.new_random(),
                    has_password=tokens is not None,
                    awaits_tokens=tokens is not None and tokens.is_external,
                )
                own = REQUIRE_LEADER if require_leader else ()
                pump = self._new_pump(WATCH_WATCH, machine, metadata, own, is_named=bool(stream))
                self._watches[key] = pump
            return cast("WatchMachine", pump.machine), pump

    def for_leases(self) -> tuple[KeepAliveMachine, AnyPump]:
        """Return the state machine and the pump of the keep-alive streams."""
        key = tokens_in(self.caller.options.metadata)
        with self._lock:
            pump = self._keep_alives.get(key)
            if pump is None:
                machine = KeepAliveMachine(environment.new_random())
                metadata = override(self._own_caller.options.metadata, key)
                pump = self._new_pump(LEASE_LEASE_KEEP_ALIVE, machine, metadata, REQUIRE_LEADER)
                self._keep_alives[key] = pump
            return cast("KeepAliveMachine", pump.machine), pump

    def _new_pump(
        self,
        rpc: Rpc[Any, Any],
        machine: StreamMachine[Any, Any],
        metadata: Metadata,
        own: Metadata,
        *,
        is_named: bool = False,
    ) -> AnyPump:
        """Create a pump whose requests carry ``metadata``. Its streams also carry ``own``."""
        options = self._own_caller.options
        caller = self._own_caller.with_options(options._replace(metadata=metadata))
        pump = self._pump(caller, rpc, machine, own)
        pump.subscribe(SUSPECT_RESTORE.subject, caller.channel.history.suspect)
        if self.shared.closing is not None:  # close() has already listed the pumps
            machine.close(self.shared.closing)
        if is_named or metadata != options.metadata:  # these may differ for every web request
            machine.linger_seconds = 0.0
        else:
            self._default_pumps.append(pump)
        environment.current().retain(pump)
        return pump

    def claim_checks(self) -> ClaimChecks:
        """Return the checks of the client's held claims."""
        with self._lock:
            if self.shared.claim_checks is None:
                self.shared.claim_checks = self._new_claim_checks()
            return self.shared.claim_checks

    @contextmanager
    def revoking(self, lease_id: int) -> Iterator[None]:
        """Surround a revocation, and report the lease as lost once etcd says that it is gone."""
        # Looked up first, because the ID may belong to a new lease when the response arrives
        renewed = [
            (pump, renewals)
            for pump in _alive(self._keep_alives)  # for_leases() would reject a finalizer's call
            if (renewals := pump.machine.renewals_of(lease_id))
        ]

        def report() -> None:
            for pump, renewals in renewed:
                pump.update(partial(pump.machine.revoked, renewals))

        def mark(*, is_revoked_here: bool) -> None:
            for _, renewals in renewed:
                for renewal in renewals:
                    renewal.is_revoked_here = is_revoked_here

        mark(is_revoked_here=True)  # a stream may report the loss before the response arrives
        try:
            yield
        except BaseException as error:
            mark(is_revoked_here=False)
            if isinstance(error, LeaseNotFound):
                report()
            raise
        report()

    def stop_holders(self, error: ClientClosed) -> list[Any]:
        """Tell the holders of claims to stop, and return the holds to wait for.

        Watches end too, because a holder may be blocked on one. Leases are still renewed.
        """
        self.shared.closing = error
        holds = [] if self.closed else [hold for hold in list(self.shared.holds) if hold.is_in_use]
        for hold in holds:
            hold.stop(error)
        for pump in _alive(self._watches) if holds else ():
            pump.close(error)
        return holds

    def close(self, error: ClientClosed) -> tuple[list[Any], list[Any]]:
        """End all streams with ``error``, and return the claims and the leases to release.

        Their users have been notified of the loss by then. A lease is left out if the holder of a
        claim on it is still at work.
        """
        self.shared.closing = error
        claims, leases = list(self.shared.claims.values()), list(self.shared.leases)
        if checks := self.shared.claim_checks:
            checks.close()
        for pump in self._pumps():
            pump.close(error)
        for hold in list(self.shared.holds):
            hold.keep()
        return claims, [lease for lease in leases if not lease.is_kept]

    def unanswered_error(
        self,
        machine: StreamMachine[Any, Any],
        rpc: Rpc[Any, Any],
        waited_seconds: float,
        attempts: int,
    ) -> CallError:
        """Return the error for a request on a stream that got no response in time.

        ``attempts`` is the number of times that the server may have received it.
        """
        kind: type[CallError]
        if attempts:
            kind, code = TimedOut, Code.DEADLINE_EXCEEDED
            text = f"no response within {waited_seconds} s"
        else:
            kind, code = NotSent, Code.UNAVAILABLE
            text = "nothing was sent: no endpoint served the stream"
        if isinstance(machine.last_error, CallError):  # e.g. that the only endpoint is a learner
            text = f"{text}; last error: {machine.last_error.text}"
        if attempts and (diagnosis := machine.diagnose()) not in text:
            text = f"{text}; {diagnosis}"
        error: CallError = kind(
            text,
            code=code,
            rpc=rpc.path,
            attempts=attempts,
            elapsed_seconds=waited_seconds,
            reasons={} if machine.phase is Phase.OPEN else self.caller.channel.reasons(),
        )
        error = self.caller.channel.guard.explain(error, monotonic())
        error.__cause__ = machine.last_error
        return error

    def _pump(
        self,
        caller: Caller,
        rpc: Rpc[Any, Any],
        machine: StreamMachine[Any, Any],
        metadata: Metadata,
    ) -> AnyPump:
        raise NotImplementedError

    def _new_claim_checks(self) -> ClaimChecks:
        raise NotImplementedError

    def _pumps(self) -> list[AnyPump]:
        with self._lock:
            return [*self._watches.values(), *self._keep_alives.values()]


def _alive(pumps: _Pumps) -> list[Any]:
    """Return the pumps, even while another thread adds one."""
    return [pump for reference in pumps.valuerefs() if (pump := reference()) is not None]


def _on_history_change(history: History, watches: _Pumps, leases: _Pumps, change: Change) -> None:
    for pump in _alive(watches) if change is Change.REWOUND else ():
        pump.update(partial(pump.machine.on_rewind, history.revision))
    for pump in _alive(leases) if change is Change.OVERTURNED else ():
        pump.update(pump.machine.lose_all)
