"""gRPC targets for a service's instances, and the choice and lifetime of their channels.

grpcio cannot change a channel's addresses, and channels share connections only if their targets are
identical. So each address has a *direct* channel, which no change to another instance affects.

A call cannot move to another channel. While no direct channel is ready, calls therefore use a
*combined* channel to all addresses, where gRPC waits for whichever instance connects first.
"""

from __future__ import annotations

import json
import random
import socket
import threading
from collections.abc import Callable, Iterable, Sequence
from typing import Any, Final, Generic, NamedTuple, TypeAlias, TypeVar
from weakref import WeakKeyDictionary

import grpc

from ...arguments import is_text
from ...errors import InvalidArgument, NoInstances
from .instance import Instance

C = TypeVar("C")

Address: TypeAlias = tuple[str, int]
Resolve: TypeAlias = Callable[[str, int], list[Address]]

RESOLVE_SECONDS: Final = 30.0
"""Interval between DNS lookups, the same as gRPC's."""
CONNECT_SECONDS: Final = 0.5
"""The longest wait for a direct channel to connect, before calls use a combined channel."""
CONNECT_POLL_SECONDS: Final = 0.005
ROUND_ROBIN: Final = ("grpc.lb_policy_name", "round_robin")
AUTHORITY: Final = "grpc.default_authority"
"""The channel option that sets the name to verify server certificates against."""
AUTHORITY_OPTIONS: Final = frozenset({AUTHORITY, "grpc.ssl_target_name_override"})

READY: Final = grpc.ChannelConnectivity.READY
FAILED: Final = grpc.ChannelConnectivity.TRANSIENT_FAILURE
_BEST_FIRST: Final = (
    READY,
    grpc.ChannelConnectivity.CONNECTING,
    grpc.ChannelConnectivity.IDLE,
    FAILED,
    grpc.ChannelConnectivity.SHUTDOWN,
)


def resolve(host: str, port: int) -> list[Address]:
    """Return the IP addresses of a host, or an empty list if the lookup fails."""
    try:
        found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    except (OSError, ValueError):  # ValueError: not a valid host name, such as a..b
        return []
    return [(str(address[0]), int(address[1])) for *_, address in found]


def target_of(addresses: Sequence[Address]) -> str:
    """Return a gRPC target that lists these IP addresses.

    A target can list only one address family, so a mixed list uses IPv4-mapped IPv6 addresses.
    """
    if not any(":" in host for host, _ in addresses):
        return "ipv4:" + ",".join(f"{host}:{port}" for host, port in addresses)
    mapped = ((host if ":" in host else f"::ffff:{host}", port) for host, port in addresses)
    return "ipv6:" + ",".join(f"[{host}]:{port}" for host, port in mapped)


def spans_instances(service_config: str | bytes) -> bool:
    """Return whether a gRPC service config works only on a channel that has all addresses.

    That is true of balancing policies other than round robin, and of retries, which gRPC sends to
    the next instance.
    """
    try:
        config = json.loads(service_config)
        policies = [name for each in config.get("loadBalancingConfig") or () for name in each]
        policy = policies[0] if policies else config.get("loadBalancingPolicy") or "round_robin"
        return policy.lower() != "round_robin" or any(
            "retryPolicy" in method or "hedgingPolicy" in method
            for method in config.get("methodConfig") or ()
        )
    except (ValueError, TypeError, AttributeError):  # gRPC reports what is wrong with it
        return True


class Target(NamedTuple):
    """The addresses and authority of one gRPC channel."""

    addresses: str
    authority: str | None
    """The name to verify certificates against, or None to leave it to the channel options."""


class Routes(NamedTuple):
    """The targets of a service's channels. A target that is in both lists has a single channel."""

    direct: Sequence[Target] = ()
    combined: Sequence[Target] = ()


class Targets:
    """Grouping of a service's instances into gRPC targets.

    A gRPC channel verifies all certificates against one name. With TLS, a target therefore combines
    the addresses of only one host, unless ``authority`` or a channel option gives a common name.
    """

    def __init__(
        self,
        credentials: grpc.ChannelCredentials | None,
        options: Sequence[tuple[str, Any]],
        authority: str | None,
    ) -> None:
        if authority is not None and (not is_text(authority) or not authority):
            raise InvalidArgument(f"authority must be a host name; got {authority!r}")
        self._options = (ROUND_ROBIN, *options)
        self._authority = authority
        has_common_name = authority or any(name in AUTHORITY_OPTIONS for name, _ in options)
        self._is_by_host = credentials is not None and not has_common_name
        self._is_by_address = not any(
            spans_instances(value) for name, value in self._options if name == "grpc.service_config"
        )

    def of(self, instances: Iterable[Instance], resolve: Resolve) -> Routes:
        """Return the targets for the instances that have a weight and a resolved address."""
        by_authority: dict[str | None, list[Address]] = {}
        for host, port in {(each.host, each.port) for each in instances if each.weight}:
            own_name = f"[{host}]" if ":" in host else host
            authority = own_name if self._is_by_host else self._authority
            by_authority.setdefault(authority, []).extend(resolve(host, port))
        groups = [(sorted(set(found)), name) for name, found in by_authority.items() if found]
        combined = sorted(Target(target_of(found), name) for found, name in groups)
        if not self._is_by_address:
            return Routes(combined, combined)
        direct = sorted(Target(target_of([each]), name) for found, name in groups for each in found)
        return Routes(direct, combined)

    def options(self, target: Target) -> tuple[tuple[str, Any], ...]:
        """Return the gRPC channel options for a target."""
        own = () if target.authority is None else ((AUTHORITY, target.authority),)
        return (*self._options, *own)


class NoInstancesToCall(NoInstances, grpc.RpcError):
    """NoInstances as a ``grpc.RpcError`` with a status code, which stub callers expect."""

    def code(self) -> grpc.StatusCode:
        return grpc.StatusCode.UNAVAILABLE

    def details(self) -> str:
        return str(self)


class ChannelUse(Generic[C]):
    """A channel and its number of in-flight calls."""

    def __init__(self, channel: C) -> None:
        self.channel = channel
        self.calls = 0
        self.is_retired = False


class Arguments(NamedTuple):
    """The arguments of a call to a gRPC method, which takes each by position or by name."""

    args: tuple[Any, ...]
    kwargs: dict[str, Any]

    @property
    def timeout(self) -> float | None:
        seconds: float | None = self.args[1] if len(self.args) > 1 else self.kwargs.get("timeout")
        return seconds

    def with_timeout(self, seconds: float) -> Arguments:
        return self._with(1, "timeout", seconds)

    def failing_fast(self) -> Arguments:
        return self._with(4, "wait_for_ready", False)

    def _with(self, position: int, name: str, value: object) -> Arguments:
        args, kwargs = self
        if position < len(args):
            return Arguments((*args[:position], value, *args[position + 1 :]), kwargs)
        return Arguments(args, {**kwargs, name: value})


class PresentChannels(Generic[C]):
    """The channels that take new calls. A retired channel is closed when its last call ends.

    ``state`` must return a channel's connectivity. If its second argument is true, it must also
    start connecting an idle channel.
    """

    def __init__(
        self,
        service: str,
        connect: Callable[[Target], C],
        close: Callable[[C], None],
        state: Callable[[C, bool], grpc.ChannelConnectivity],
    ) -> None:
        self._service = service
        self._connect = connect
        self._close = close
        self._state = state
        self._present: dict[Target, ChannelUse[C]] = {}
        self._rotation: list[ChannelUse[C]] = []
        self._combined_targets: Sequence[Target] = ()
        self._combined: dict[Target, ChannelUse[C]] = {}
        # Start anywhere, as gRPC does, so that short-lived clients do not all call one instance.
        self._next_index = random.SystemRandom().getrandbits(30)
        self._unused: list[C] = []
        self._lock = threading.Lock()
        self._is_in_use = False
        self._is_falling_back = False
        self._is_closed = False

    def close(self) -> None:
        """Reject new calls, and close each channel once it is idle."""
        self._is_closed = True
        self.lead_to(Routes())

    def lead_to(self, routes: Routes) -> None:
        """Route new calls to these targets. With no targets, calls raise NoInstancesToCall."""
        with self._lock:
            direct, self._combined_targets = Routes() if self._is_closed else routes
            earlier = self._present
            self._present = {each: earlier.get(each) or self._open(each) for each in direct}
            self._rotation = list(self._present.values())
            for target in earlier.keys() - self._present.keys():
                self._retire(earlier[target])
            if self._combined:
                self._retire_combined(keep=self._combined_targets if self._ready() is None else ())
        self._close_unused()

    def begin(self, arguments: Arguments) -> tuple[ChannelUse[C], Arguments]:
        """Pick a channel for a call, and count the call as in flight. Raises NoInstancesToCall.

        Returns the channel and the arguments to call it with.
        """
        with self._lock:
            self._require_instances()
            self._is_in_use = True
            use = self._pick()
            use.calls += 1
            is_one_of_many = len(self._rotation) > 1 and not self._is_falling_back
        self._close_unused()
        # If this instance dies before the call is sent, wait_for_ready could wait for it forever.
        return use, arguments.failing_fast() if is_one_of_many else arguments

    def begin_connecting(self) -> ChannelUse[C] | None:
        """Start connecting, and return a channel to wait for. Pass the channel to :meth:`end`.

        Returns None if a call should start now: a channel is ready, all have failed, there is no
        choice to make, or an earlier call has already stopped waiting.
        """
        with self._lock:
            self._is_in_use = True
            if len(self._rotation) < 2 or self._is_falling_back or self._ready() is not None:
                return None
            for use in self._rotation:
                if self._state(use.channel, True) is not FAILED:
                    use.calls += 1
                    return use
            return None

    def end(self, use: ChannelUse[C]) -> None:
        """Record that a call has ended."""
        with self._lock:
            use.calls -= 1
            is_unused = use.is_retired and not use.calls
        if is_unused:
            self._close(use.channel)

    def state(self, try_to_connect: bool) -> grpc.ChannelConnectivity:
        """Return the best state of any channel. Raises NoInstancesToCall."""
        with self._lock:
            self._require_instances()
            uses = (*self._rotation, *self._combined.values())
            states = {self._state(use.channel, try_to_connect) for use in uses}
        return min(states, key=_BEST_FIRST.index)

    def _require_instances(self) -> None:
        if self._is_closed:
            raise InvalidArgument(f"the channel to {self._service!r} is closed")
        if not self._present:
            raise NoInstancesToCall(f"no instance of {self._service!r} is registered")

    def _open(self, target: Target) -> ChannelUse[C]:
        use = ChannelUse(self._connect(target))
        if self._is_in_use:  # a channel that was never used has no sockets to share with a fork
            self._state(use.channel, True)
        return use

    def _ready(self) -> int | None:
        """Return the index of the next ready direct channel, connecting idle ones on the way."""
        for step in range(count := len(self._rotation)):
            index = (self._next_index + step) % count
            if self._state(self._rotation[index].channel, True) is READY:
                return index
        return None

    def _pick(self) -> ChannelUse[C]:
        """Pick a ready direct channel by round robin, or else the best combined channel."""
        index = self._ready()
        self._is_falling_back = index is None
        if index is not None:
            self._next_index = index + 1
            if self._combined:
                self._retire_combined(keep=())
            return self._rotation[index]
        for target in self._combined_targets:
            if target not in self._present and target not in self._combined:
                self._combined[target] = self._open(target)
        uses = [self._present.get(each) or self._combined[each] for each in self._combined_targets]
        first = self._next_index % len(uses)
        self._next_index += 1
        return min(
            uses[first:] + uses[:first],
            key=lambda use: _BEST_FIRST.index(self._state(use.channel, True)),
        )

    def _retire_combined(self, keep: Sequence[Target]) -> None:
        for target in self._combined.keys() - keep:
            self._retire(self._combined.pop(target))

    def _retire(self, use: ChannelUse[C]) -> None:
        use.is_retired = True
        if not use.calls:
            self._unused.append(use.channel)

    def _close_unused(self) -> None:
        """Close retired channels. Closing can block, so the caller must not hold the lock."""
        if self._unused:
            with self._lock:
                unused, self._unused = self._unused, []
            for channel in unused:
                self._close(channel)


class ServiceMethod(Generic[C]):
    """An RPC method that is created lazily on each underlying channel."""

    def __init__(
        self,
        present: PresentChannels[C],
        arity: str,
        args: tuple[Any, ...],
        kwargs: dict[str, Any],
    ) -> None:
        self._present = present
        self._arity = arity
        self._args = args
        self._kwargs = kwargs
        self._methods: WeakKeyDictionary[ChannelUse[C], Any] = WeakKeyDictionary()

    def _method(self, use: ChannelUse[C]) -> Any:
        """Return the channel's multicallable, which is cached while the channel is in use."""
        if (method := self._methods.get(use)) is None:
            method = getattr(use.channel, self._arity)(*self._args, **self._kwargs)
            self._methods[use] = method
        return method
