"""The gRPC targets of a service's instances, and the channels that calls still need."""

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
"""How often the names of hosts are resolved again; gRPC does it as often."""
ROUND_ROBIN: Final = ("grpc.lb_policy_name", "round_robin")
AUTHORITY: Final = "grpc.default_authority"
"""The option with the name that a server's certificate has to be for."""
CERTIFIED: Final = frozenset({AUTHORITY, "grpc.ssl_target_name_override"})


def resolve(host: str, port: int) -> list[tuple[str, int]]:
    """Return the IP addresses of a host; none if it is not known."""
    try:
        found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    except OSError:
        return []
    return [(str(address[0]), int(address[1])) for *_, address in found]


def target_of(instances: Iterable[Instance], resolve: Resolve) -> str:
    """Return a gRPC target with the addresses of all instances; empty if there are none.

    gRPC takes a list of IP addresses of one family, so IPv4 addresses are written as IPv6 ones if
    both are there.
    """
    hosts = sorted({(each.host, each.port) for each in instances if each.weight})
    found = sorted({address for host, port in hosts for address in resolve(host, port)})
    if not any(":" in host for host, _ in found):
        return "ipv4:" + ",".join(f"{host}:{port}" for host, port in found) if found else ""
    mapped = ((host if ":" in host else f"::ffff:{host}", port) for host, port in found)
    return "ipv6:" + ",".join(f"[{host}]:{port}" for host, port in mapped)


class Target(NamedTuple):
    """Where a gRPC channel leads."""

    addresses: str
    authority: str | None
    """What the servers' certificates are for; None: gRPC's options say it, if there are any."""


class Targets:
    """The targets of a service's instances.

    A gRPC channel checks all certificates for one name. So with TLS each host has a channel of its
    own, unless their certificates have a name in common.
    """

    def __init__(
        self,
        credentials: grpc.ChannelCredentials | None,
        options: Sequence[tuple[str, Any]],
        authority: str | None,
    ) -> None:
        """``authority``: the common name; None: it may be in the options."""
        if authority is not None and (not is_text(authority) or not authority):
            raise InvalidArgument(f"authority: a host's name is needed, not {authority!r}")
        self._options = (ROUND_ROBIN, *options)
        self._authority = authority
        has_common_name = authority or any(name in CERTIFIED for name, _ in options)
        self._is_by_host = credentials is not None and not has_common_name

    def of(self, instances: Iterable[Instance], resolve: Resolve) -> list[Target]:
        """Return the targets of these instances; none if no address is known."""
        by_authority: dict[str | None, list[Instance]] = {}
        for each in instances:
            host = f"[{each.host}]" if ":" in each.host else each.host
            authority = host if self._is_by_host else self._authority
            by_authority.setdefault(authority, []).append(each)
        found = (Target(target_of(each, resolve), name) for name, each in by_authority.items())
        return sorted(target for target in found if target.addresses)

    def options(self, target: Target) -> tuple[tuple[str, Any], ...]:
        """Return gRPC's options for a channel there."""
        own = () if target.authority is None else ((AUTHORITY, target.authority),)
        return (*self._options, *own)


class NoInstancesToCall(NoInstances, grpc.RpcError):
    """NoInstances as callers of a stub expect it: with gRPC's code."""

    def code(self) -> grpc.StatusCode:
        return grpc.StatusCode.UNAVAILABLE

    def details(self) -> str:
        return str(self)


class ChannelUse(Generic[C]):
    """A channel, and how many calls are in progress on it."""

    def __init__(self, channel: C) -> None:
        self.channel = channel
        self.calls = 0


class PresentChannels(Generic[C]):
    """The channels for new calls; earlier ones are closed when their last call has ended."""

    def __init__(
        self,
        service: str,
        connect: Callable[[Target], C],
        close: Callable[[C], None],
        state: Callable[[C], grpc.ChannelConnectivity],
    ) -> None:
        """``state`` returns that of a channel, and has it connect if it is idle."""
        self._service = service
        self._connect = connect
        self._close = close
        self._state = state
        self._present: dict[Target, ChannelUse[C]] = {}
        self._turn = 0
        self._lock = threading.Lock()
        self._is_closed = False

    def close(self) -> None:
        """Take no more calls."""
        self._is_closed = True
        self.lead_to(())

    def lead_to(self, targets: Iterable[Target]) -> None:
        """Send new calls there; without any target, there is no instance."""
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
        """Return the channel for a call. Raises NoInstancesToCall."""
        with self._lock:
            if self._is_closed:
                raise InvalidArgument(f"the channel to {self._service!r} is closed")
            if not self._present:
                raise NoInstancesToCall(f"no instance of {self._service!r} is registered")
            use = self._next()
            use.calls += 1
            return use

    def _next(self) -> ChannelUse[C]:
        """Return the next channel that is connected, or else one that may soon be."""
        uses = list(self._present.values())
        if len(uses) == 1:
            return uses[0]
        self._turn = (self._turn + 1) % len(uses)
        candidates = uses[self._turn :] + uses[: self._turn]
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
    """A method of the service, which each channel makes anew."""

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
        self._made: WeakKeyDictionary[ChannelUse[C], Any] = WeakKeyDictionary()

    def _method(self, use: ChannelUse[C]) -> Any:
        """Return the channel's own method, which is kept as long as the channel is used."""
        if (method := self._made.get(use)) is None:
            method = getattr(use.channel, self._arity)(*self._args, **self._kwargs)
            self._made[use] = method
        return method
