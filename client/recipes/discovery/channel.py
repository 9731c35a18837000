"""gRPC targets for a service's instances, and the choice and lifetime of their channels.

grpcio cannot change a channel's addresses, and channels share connections only if their targets are
identical. So each address has a *direct* channel, which no change to another instance affects.

gRPC moves a call to another instance only within a channel. :class:`CallRoute` does that between
channels where it can, and uses a *combined* channel to all addresses while no instance is ready.

Other calls need a combined channel. On a direct one they would fail if its instance had just
stopped, and the blocking grpcio would run a thread for each channel that has such a call. After the
first of them, all calls use combined channels, so that no instance has two connections.
"""

import json
import random
import socket
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, Final, NamedTuple, TypeAlias
from urllib.parse import unquote
from weakref import WeakKeyDictionary

import grpc
import grpc.aio

from ....base import environment
from ...arguments import is_text
from ...errors import InvalidArgument, NoInstances
from .instance import Instance

Address: TypeAlias = tuple[str, int]
Resolve: TypeAlias = Callable[[str, int], list[Address]]
Parameter: TypeAlias = tuple[int, str]
"""The position and name of a parameter."""

REQUEST: Final = (0, "request")
TIMEOUT: Final = (1, "timeout")
METADATA: Final = (2, "metadata")
WAIT_FOR_READY: Final = (4, "wait_for_ready")
SERIALIZER: Final = (1, "request_serializer")

RESOLVE_SECONDS: Final = 30.0
"""Interval between DNS lookups, the same as gRPC's."""
MIN_POLL_SECONDS: Final = 0.001
MAX_POLL_SECONDS: Final = 0.02
SETTLE_SECONDS: Final = 0.05
"""The longest wait to learn whether a call was sent, if its connection closed as it started."""
UNSENT: Final = ("failed to connect to all addresses", "connections to all backends failing")
"""The start of gRPC's error for a call that found no connection. Its status code is ambiguous."""
ROUND_ROBIN: Final = ("grpc.lb_policy_name", "round_robin")
AUTHORITY: Final = "grpc.default_authority"
"""The channel option that sets the name to verify server certificates against."""
AUTHORITY_OPTIONS: Final = frozenset({AUTHORITY, "grpc.ssl_target_name_override"})

READY: Final = grpc.ChannelConnectivity.READY
IDLE: Final = grpc.ChannelConnectivity.IDLE
FAILED: Final = grpc.ChannelConnectivity.TRANSIENT_FAILURE
_BEST_FIRST: Final = (
    READY,
    grpc.ChannelConnectivity.CONNECTING,
    IDLE,
    FAILED,
    grpc.ChannelConnectivity.SHUTDOWN,
)


def resolve(host: str, port: int) -> list[Address]:
    """Return the IP addresses of a host, or an empty list if the lookup fails."""
    try:
        found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    except OSError, ValueError:  # ValueError: not a valid host name, such as a..b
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


def poll_delays() -> Iterator[float]:
    """Yield the delays between checks for a connection, in seconds."""
    delay = MIN_POLL_SECONDS
    while True:
        yield delay
        delay = min(delay * 1.25, MAX_POLL_SECONDS)


class ServiceConfig(NamedTuple):
    """The parts of a gRPC service config that affect the choice of a channel."""

    spans_instances: bool = False
    """Whether it needs all addresses in one channel, as retries and most balancing policies do."""
    has_timeout: bool = False
    waits_for_ready: bool = False

    @classmethod
    def of(cls, options: Sequence[tuple[str, Any]]) -> ServiceConfig:
        """Read the service config in channel options. gRPC uses the first one."""
        text = next((value for name, value in options if name == "grpc.service_config"), "{}")
        try:
            config = json.loads(text)
            policies = [name for each in config.get("loadBalancingConfig") or () for name in each]
            policy = policies[0] if policies else config.get("loadBalancingPolicy") or "round_robin"
            methods = config.get("methodConfig") or ()
            used = {name for method in methods for name, value in method.items() if value}
            has_retries = any("retryPolicy" in each or "hedgingPolicy" in each for each in methods)
            spans_instances = has_retries or policy.lower() != "round_robin"
        except ValueError, TypeError, AttributeError:  # gRPC reports what is wrong with it
            return cls(spans_instances=True)
        return cls(spans_instances, "timeout" in used, "waitForReady" in used)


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
        self.config = ServiceConfig.of(self._options)

    def of(self, instances: Iterable[Instance], resolve: Resolve) -> Routes:
        """Return the targets for the instances that have a weight and a resolved address."""
        by_authority: dict[str | None, list[Address]] = {}
        for host, port in {(each.host, each.port) for each in instances if each.weight}:
            own_name = f"[{host}]" if ":" in host else host
            authority = own_name if self._is_by_host else self._authority
            by_authority.setdefault(authority, []).extend(resolve(host, port))
        groups = [(sorted(set(found)), name) for name, found in by_authority.items() if found]
        combined = sorted(Target(target_of(found), name) for found, name in groups)
        if self.config.spans_instances:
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


class ChannelUse[C]:
    """A channel and its number of in-flight calls."""

    def __init__(self, channel: C, target: Target) -> None:
        self.channel = channel
        self.target = target
        self.calls = 0
        self.is_retired = False


class Arguments(NamedTuple):
    """The arguments of a gRPC function, which takes each by position or by name."""

    args: tuple[Any, ...]
    kwargs: dict[str, Any]

    def get(self, parameter: Parameter) -> Any:
        position, name = parameter
        return self.args[position] if position < len(self.args) else self.kwargs.get(name)

    def replace(self, parameter: Parameter, value: object) -> Arguments:
        (position, name), (args, kwargs) = parameter, self
        if position < len(args):
            return Arguments((*args[:position], value, *args[position + 1 :]), kwargs)
        return Arguments(args, {**kwargs, name: value})


class PresentChannels[C]:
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
        config: ServiceConfig,
    ) -> None:
        self.config = config
        self._service = service
        self._connect = connect
        self._close = close
        self._state = state
        self._present: dict[Target, ChannelUse[C]] = {}
        self._rotation: list[ChannelUse[C]] = []
        self._combined_targets: Sequence[Target] = ()
        self._combined: dict[Target, ChannelUse[C]] = {}
        # Start anywhere, as gRPC does, so that short-lived clients do not all call one instance.
        self._next_index = self._next_combined = random.SystemRandom().getrandbits(30)
        self._unused: list[C] = []
        # Reentrant, because the finalizer of a dropped call ends it wherever the collector runs.
        self._lock = threading.RLock()
        self.is_split = False
        """Whether the direct channels differ from the combined ones."""
        self._is_direct_in_use = False
        self._is_combined_only = False
        self._is_closed = False

    def close(self) -> None:
        """Reject new calls, and close each channel once it is idle."""
        self._is_closed = True
        self.lead_to(Routes())

    def lead_to(self, routes: Routes) -> None:
        """Route new calls to these targets. With no targets, calls raise NoInstancesToCall."""
        with self._lock:
            self._apply(Routes() if self._is_closed else routes)
        self._close_unused()

    def _apply(self, routes: Routes) -> None:
        combined = routes.combined
        direct = combined if self._is_combined_only else routes.direct
        has_changed = combined != self._combined_targets
        self._combined_targets, self.is_split = combined, direct != combined
        earlier = self._present
        self._present = {
            each: earlier.get(each) or self._combined.pop(each, None) or self._open(each)
            for each in direct
        }
        self._rotation = list(self._present.values())
        for target in earlier.keys() - self._present.keys():
            self._retire(earlier[target])
        # Until a direct channel is in use, connecting would leave sockets to share with a fork.
        if self._is_direct_in_use and self.is_split:
            for target in self._present.keys() - earlier.keys():
                self._state(self._present[target].channel, True)
        if self._combined:
            self._retire_combined(keep=combined if has_changed or self._ready() is None else ())

    def begin(self, *, is_movable: bool = True) -> tuple[ChannelUse[C], bool]:
        """Pick a channel for a call, and count the call as in flight. Raises NoInstancesToCall.

        Returns the channel, and whether it leaves out instances that a combined channel has.
        """
        with self._lock:
            self._require_instances()
            if not (is_movable or self._is_combined_only):
                self._is_combined_only = True
                self._apply(Routes(combined=self._combined_targets))
            index = self._ready()
            if index is None:
                use = self._pick_combined()
            else:
                use, self._next_index = self._rotation[index], index + 1
                if self._combined:
                    self._retire_combined(keep=())
            use.calls += 1
            is_direct = index is not None and self.is_split
        self._close_unused()
        return use, is_direct

    def is_connecting(self) -> bool:
        """Return whether to wait for a direct channel, rather than connect a combined one too."""
        with self._lock:
            # A timeout in the service config starts only when gRPC has the call.
            if not self.is_split or self.config.has_timeout:
                return False
            if any(self._state(use.channel, False) is not IDLE for use in self._combined.values()):
                return False
            states = {self._state(use.channel, True) for use in self._rotation}
        return READY not in states and states != {FAILED}

    def channels(self) -> list[C]:
        """Return the channels that determine :meth:`state`."""
        with self._lock:
            return [use.channel for use in (*self._rotation, *self._combined.values())]

    def is_ready(self, use: ChannelUse[C]) -> bool:
        return self._state(use.channel, False) is READY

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
            self._is_direct_in_use |= try_to_connect
            states = {self._state(use.channel, try_to_connect) for use in self._rotation}
            states |= {self._state(use.channel, False) for use in self._combined.values()}
        return min(states, key=_BEST_FIRST.index)

    def _require_instances(self) -> None:
        if self._is_closed:
            raise InvalidArgument(f"the channel to {self._service!r} is closed")
        if not self._present:
            raise NoInstancesToCall(f"no instance of {self._service!r} is registered")

    def _open(self, target: Target) -> ChannelUse[C]:
        return ChannelUse(self._connect(target), target)

    def _ready(self) -> int | None:
        """Return the index of the next ready direct channel, connecting idle ones on the way."""
        self._is_direct_in_use = True
        for step in range(count := len(self._rotation)):
            index = (self._next_index + step) % count
            if self._state(self._rotation[index].channel, True) is READY:
                return index
        return None

    def _pick_combined(self) -> ChannelUse[C]:
        """Pick the combined channel in the best state, by round robin among equals."""
        for target in self._combined_targets:
            if target not in self._present and target not in self._combined:
                self._combined[target] = self._open(target)
        uses = [self._present.get(each) or self._combined[each] for each in self._combined_targets]
        first = self._next_combined % len(uses)
        self._next_combined += 1
        return min(
            uses[first:] + uses[:first],
            key=lambda use: _BEST_FIRST.index(self._state(use.channel, False)),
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


class CallRoute[C]:
    """The channel of one call, from the start of the call until :meth:`end`.

    A call is *movable* if the driver can start it again on another channel at any time.
    """

    def __init__(self, present: PresentChannels[C], arguments: Arguments, is_movable: bool) -> None:
        self._present = present
        # A later attempt needs the same metadata, which may be an iterator or change meanwhile.
        if isinstance(metadata := arguments.get(METADATA), grpc.aio.Metadata):
            arguments = arguments.replace(METADATA, grpc.aio.Metadata(*metadata))
        elif metadata is not None:
            arguments = arguments.replace(METADATA, tuple(metadata))
        self._arguments = arguments
        timeout, waits = arguments.get(TIMEOUT), arguments.get(WAIT_FOR_READY)
        self._deadline = None if timeout is None else environment.monotonic() + timeout
        self._waits = present.config.waits_for_ready if waits is None else bool(waits)
        self.use, self.is_direct = present.begin(is_movable=is_movable)

    def arguments(self) -> Arguments:
        """Return the arguments for an attempt on the current channel."""
        if self.is_direct and self._waits:  # it must wait for any instance, not for this one
            return self._arguments.replace(WAIT_FOR_READY, False)
        return self._arguments

    def time_remaining(self) -> float | None:
        return None if self._deadline is None else max(0, self._deadline - environment.monotonic())

    def is_fallback(self) -> bool:
        """Return whether a movable call has a combined channel, for lack of a ready direct one."""
        return not self.is_direct and self._present.is_split

    def should_wait(self) -> bool:
        """Return whether the call should wait for a direct channel before :meth:`move`."""
        return self.time_remaining() != 0 and self._present.is_connecting()

    def has_lost_connection(self) -> bool:
        return self.is_direct and not self._present.is_ready(self.use)

    def was_not_sent(self, code: grpc.StatusCode, details: str | None) -> bool:
        """Return whether a failed attempt certainly did not reach its instance.

        A server can relay the same error from its own backend, but not with its own address.
        """
        if code is not grpc.StatusCode.UNAVAILABLE or not self.has_lost_connection():
            return False
        details = unquote(details or "")
        return details.startswith(UNSENT) and f" {self.use.target.addresses}: " in details

    def move(self) -> bool:
        """Pick a channel again. If none is left, keep the current one and return False."""
        if self._deadline is not None:
            self._arguments = self._arguments.replace(TIMEOUT, self.time_remaining())
        earlier = self.use
        try:
            self.use, self.is_direct = self._present.begin()
        except NoInstances, InvalidArgument:
            return False
        self._present.end(earlier)
        return True

    def end(self) -> None:
        self._present.end(self.use)


class ServiceMethod[C]:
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
