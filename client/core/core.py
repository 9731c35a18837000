"""A client's streams: one for all leases, and one each for watches with and without a leader."""

from __future__ import annotations

import threading
import warnings
from copy import copy
from random import Random
from typing import Any, Generic, Self, TypeVar
from weakref import WeakSet

from ...protos.errors import Code
from ...protos.rpc import Rpc
from ...protos.rpcs import LEASE_LEASE_KEEP_ALIVE, WATCH_WATCH
from ..channel.plain_password import InsecurePasswordWarning
from ..channel.runtime import Runtime
from ..config import Config
from ..errors import CallError, EtcdError, NotSent, TimedOut
from ..interceptors.caller import Caller
from ..runtime.flow import REQUIRE_LEADER, Metadata
from ..streams.keep_alive import KeepAliveMachine
from ..streams.pump import Pump
from ..streams.stream import Phase, StreamMachine
from ..streams.watch_machine import WatchMachine

AnyPump = TypeVar("AnyPump", bound=Pump[Any, Any])


class ClientCore(Generic[AnyPump]):
    """Machines and their pumps, made when they are first needed."""

    def __init__(self, runtime: Runtime, call: Caller) -> None:
        self.call = call
        """What sends the calls of the streams' users."""
        self._own_call = call
        """What the streams themselves use: it names whole keys, also for users in a namespace."""
        self._background = runtime
        self._lock = threading.Lock()
        self._watches: dict[tuple[bool, str], tuple[WatchMachine, AnyPump]] = {}
        self._keep_alive: tuple[KeepAliveMachine, AnyPump] | None = None
        self.claims: dict[bytes, Any] = {}
        """Locks and candidacies of this client that may have a key, by that whole key."""
        self.leases: set[Any] = set()
        """Leases that this client has granted and not revoked."""
        self.parts: WeakSet[Any] = WeakSet()
        """What calls etcd through these streams, or through those of a namespace."""

    def within(self, prefix: bytes) -> Self:
        """Return the same streams, for users whose keys lack a prefix."""
        self.for_leases()  # made now, because the copy would not know one that is made later
        inner = copy(self)
        inner.call = self.call.within(prefix)
        return inner

    @classmethod
    def of(cls, config: Config) -> Self:
        """Make the streams of a new client; nothing is connected yet."""
        raise NotImplementedError

    def anew(self, config: Config) -> Self:
        """Make the streams of the same client with connections of their own."""
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", InsecurePasswordWarning)  # the first ones have warned
            return self.of(config)

    def begin(self) -> None:
        """Start connecting. Raises ClientClosed."""
        if closed := self.call.channel.closed:
            raise closed
        self._background.begin()

    @property
    def is_forked(self) -> bool:
        """Whether this is a forked child, in which nothing goes on in the background."""
        return self.call.channel.is_forked

    def check_process(self) -> None:
        """Raise ClientForked in a forked child."""
        if self.call.channel.is_forked:
            self.call.channel.check_open()

    def for_watches(
        self, *, require_leader: bool, stream: str = ""
    ) -> tuple[WatchMachine, AnyPump]:
        """Return the machine of the watches that share a stream, and its pump."""
        name, metadata = (require_leader, stream), REQUIRE_LEADER if require_leader else ()
        with self._lock:
            if name not in self._watches:
                tokens = self.call.credentials
                machine = WatchMachine(
                    Random(),
                    has_password=tokens is not None,
                    awaits_tokens=tokens is not None and tokens.is_external,
                )
                self._watches[name] = machine, self._pump(WATCH_WATCH, machine, metadata)
            return self._watches[name]

    def for_leases(self) -> tuple[KeepAliveMachine, AnyPump]:
        """Return the machine of the leases that are kept alive, and its pump."""
        with self._lock:
            if self._keep_alive is None:
                machine = KeepAliveMachine(Random())
                pump = self._pump(LEASE_LEASE_KEEP_ALIVE, machine, REQUIRE_LEADER)
                self._keep_alive = machine, pump
            return self._keep_alive

    def close(self, error: EtcdError) -> list[Any]:
        """End all streams; watches and leases get ``error``.

        Returns what has to be released. Its users have been notified of the loss by then.
        """
        held = [*self.claims.values(), *self.leases]
        for pump in self._pumps():
            pump.close(error)
        return held

    def unanswered_error(
        self,
        machine: StreamMachine[Any, Any],
        rpc: Rpc[Any, Any],
        waited_seconds: float,
        attempts: int,
    ) -> CallError:
        """Return the error for a request on a stream that was not answered in time.

        ``attempts``: how many of its requests the server may have received. The machine's current
        phase does not show that.
        """
        kind: type[CallError]
        if attempts:
            kind, code = TimedOut, Code.DEADLINE_EXCEEDED
            text = f"not answered within {waited_seconds} s"
        else:
            kind, code = NotSent, Code.UNAVAILABLE
            text = "nothing was sent: no endpoint served the stream"
        if isinstance(machine.last_error, CallError):  # e.g. that the only endpoint is a learner
            text = f"{text}; it ended last with: {machine.last_error.text}"
        error = kind(
            text,
            code=code,
            rpc=rpc.path,
            attempts=attempts,
            elapsed_seconds=waited_seconds,
            reasons={} if machine.phase is Phase.OPEN else self.call.channel.reasons(),
        )
        error.__cause__ = machine.last_error
        return error

    def _pump(
        self, rpc: Rpc[Any, Any], machine: StreamMachine[Any, Any], metadata: Metadata
    ) -> AnyPump:
        raise NotImplementedError

    def _pumps(self) -> list[AnyPump]:
        with self._lock:
            leases = [self._keep_alive] if self._keep_alive else []
            return [pump for _, pump in [*self._watches.values(), *leases]]
