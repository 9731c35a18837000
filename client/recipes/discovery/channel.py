"""gRPC targets for a service's instances, and reference counting of their channels."""

from __future__ import annotations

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

Resolve: TypeAlias = Callable[[str, int], list[tuple[str, int]]]

RESOLVE_SECONDS: Final = 30.0
"""Interval between DNS lookups, the same as gRPC's."""
ROUND_ROBIN: Final = ("grpc.lb_policy_name", "round_robin")
AUTHORITY: Final = "grpc.default_authority"
"""The channel option that sets the name to verify server certificates against."""
AUTHORITY_OPTIONS: Final = frozenset({AUTHORITY, "grpc.ssl_target_name_override"})


def resolve(host: str, port: int) -> list[tuple[str, int]]:
    """Return the IP addresses of a host, or an empty list if the lookup fails."""
    try:
        found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    except (OSError, ValueError):  # ValueError: not a valid host name, such as a..b
        return []
    return [(str(address[0]), int(address[1])) for *_, address in found]


def target_of(instances: Iterable[Instance], resolve: Resolve) -> str:
    """Return a gRPC target listing all instances, or an empty string if there are none.

    A target can list only one address family, so a mixed list uses IPv4-mapped IPv6 addresses.
    """
    hosts = sorted({(each.host, each.port) for each in instances if each.weight})
    found = sorted({address for host, port in hosts for address in resolve(host, port)})
    if not any(":" in host for host, _ in found):
        return "ipv4:" + ",".join(f"{host}:{port}" for host, port in found) if found else ""
    mapped = ((host if ":" in host else f"::ffff:{host}", port) for host, port in found)
    return "ipv6:" + ",".join(f"[{host}]:{port}" for host, port in mapped)


class Target(NamedTuple):
    """The addresses and authority of one gRPC channel."""

    addresses: str
    authority: str | None
    """The name to verify certificates against, or None to leave it to the channel options."""


class Targets:
    """Grouping of a service's instances into gRPC targets.

    A gRPC channel verifies all certificates against one name. With TLS, each host therefore gets a
    separate channel, unless ``authority`` or a channel option gives a name common to all hosts.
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

    def of(self, instances: Iterable[Instance], resolve: Resolve) -> list[Target]:
        """Return the targets for these instances, omitting those with no resolved address."""
        by_authority: dict[str | None, list[Instance]] = {}
        for each in instances:
            host = f"[{each.host}]" if ":" in each.host else each.host
            authority = host if self._is_by_host else self._authority
            by_authority.setdefault(authority, []).append(each)
        found = (Target(target_of(each, resolve), name) for name, each in by_authority.items())
        return sorted(target for target in found if target.addresses)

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


class PresentChannels(Generic[C]):
    """The channels that take new calls. A retired channel is closed when its last call ends.

    ``state`` must return a channel's connectivity, and start connecting if the channel is idle.
    """

    def __init__(
        self,
        service: str,
        connect: Callable[[Target], C],
        close: Callable[[C], None],
        state: Callable[[C], grpc.ChannelConnectivity],
    ) -> None:
        self._service = service
        self._connect = connect
        self._close = close
        self._state = state
        self._present: dict[Target, ChannelUse[C]] = {}
        self._next_index = 0
        self._lock = threading.Lock()
        self._is_closed = False

    def close(self) -> None:
        """Reject new calls, and close each channel once it is idle."""
        self._is_closed = True
        self.lead_to(())

    def lead_to(self, targets: Iterable[Target]) -> None:
        """Route new calls to these targets. With no targets, calls raise NoInstancesToCall."""
        with self._lock:
            earlier = self._present
            self._present = {
                target: earlier.get(target) or ChannelUse(self._connect(target))
                for target in targets
            }
            gone = [use for target, use in earlier.items() if target not in self._present]
            unused = [use for use in gone if not use.calls]
        for use in unused:
            self._close(use.channel)

    def begin(self) -> ChannelUse[C]:
        """Pick a channel for a call, and count the call as in flight. Raises NoInstancesToCall."""
        with self._lock:
            if self._is_closed:
                raise InvalidArgument(f"the channel to {self._service!r} is closed")
            if not self._present:
                raise NoInstancesToCall(f"no instance of {self._service!r} is registered")
            use = self._next()
            use.calls += 1
            return use

    def _next(self) -> ChannelUse[C]:
        """Pick a ready channel by round robin, falling back to one that has not failed."""
        uses = list(self._present.values())
        if len(uses) == 1:
            return uses[0]
        self._next_index = (self._next_index + 1) % len(uses)
        candidates = uses[self._next_index :] + uses[: self._next_index]
        others: list[ChannelUse[C]] = []
        for use in candidates:
            state = self._state(use.channel)
            if state is grpc.ChannelConnectivity.READY:
                return use
            if state is not grpc.ChannelConnectivity.TRANSIENT_FAILURE:
                others.append(use)
        return (others or candidates)[0]

    def end(self, use: ChannelUse[C]) -> None:
        """Record that a call has ended."""
        with self._lock:
            use.calls -= 1
            is_unused = not use.calls and use not in self._present.values()
        if is_unused:
            self._close(use.channel)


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
