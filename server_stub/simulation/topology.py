"""The hosts of a simulation, and the faults of the network between them."""

import math
from collections.abc import Callable, Collection, Iterable, Sequence
from itertools import permutations
from typing import TypeAlias

from .grpc_balancer import SimulatedGrpcBalancer
from .host import SimulatedHost, check_seconds
from .load_balancer import SimulatedLoadBalancer
from .member import CLIENT_PORT, SimulatedMember
from .network import Link
from .network_loop import NetworkLoop

Heal: TypeAlias = Callable[[], None]


class Topology:
    """The part of :class:`.SimulatedCluster` that concerns hosts and links."""

    members: list[SimulatedMember]
    """The current members, in the order in which they were added."""

    def __init__(self, loop: NetworkLoop, members: list[SimulatedMember]) -> None:
        self._loop = loop
        self.members = members
        self.hosts: list[SimulatedHost] = []
        """The hosts that are not members, starting with ``app``."""
        self.app = self.add_host("app")
        """The host on which the scenario runs."""
        loop.tcp.forwarded_ports[CLIENT_PORT] = lambda: self.members[0].address

    @property
    def endpoints(self) -> list[str]:
        """The members' client addresses, as ``host:port``."""
        return [member.endpoint for member in self.members]

    def add_host(self, name: str) -> SimulatedHost:
        """Add a machine for an instance of the application.

        Args:
            name: The host name.

        Returns:
            The host.

        Raises:
            ValueError: The name is already in use.
        """
        self.hosts.append(SimulatedHost(self._loop, name))
        return self.hosts[-1]

    def dns_name(
        self,
        name: str = "etcd.test",
        hosts: Sequence[SimulatedHost] | None = None,
        *,
        shuffle: bool = True,
    ) -> str:
        """Create or change a DNS name.

        Args:
            name: The name, such as the one in the application's configuration.
            hosts: The hosts that it resolves to. None stands for the members at each lookup.
            shuffle: Whether each lookup returns the addresses in random order.

        Returns:
            The endpoint, as ``name:2379``.

        Raises:
            ValueError: The name is empty, or includes a scheme or a port.
        """
        if not name or ":" in name:
            raise ValueError(f"name must be a host name without a scheme or port; got {name!r}")
        targets = self.members if hosts is None else hosts
        record = name.lower().removesuffix(".")
        self._loop.network.records[record] = lambda: [host.address for host in targets]
        self._loop.network.is_shuffled[record] = shuffle
        return f"{name}:{CLIENT_PORT}"

    def load_balancer(
        self, name: str = "lb", *, health_check_seconds: float | None = None
    ) -> SimulatedLoadBalancer:
        """Add a TCP load balancer in front of the current and future members.

        Args:
            name: The host name.
            health_check_seconds: The interval at which it requests ``/readyz``. A member that
                failed its last check gets no new connections. None disables the checks.

        Returns:
            The load balancer. Clients connect to its ``endpoint``.

        Raises:
            ValueError: The name is already in use, or the interval is not positive.
        """
        return self._add_balancer(SimulatedLoadBalancer, name, health_check_seconds)

    def grpc_balancer(
        self, name: str = "ingress", *, health_check_seconds: float | None = None
    ) -> SimulatedGrpcBalancer:
        """Add a proxy that balances each request, like nginx, Traefik or a service mesh.

        Args:
            name: The host name.
            health_check_seconds: The interval at which it requests ``/readyz``. A member that
                failed its last check gets no new requests. None disables the checks.

        Returns:
            The proxy. Clients connect to its ``endpoint``, and its attributes set its limits.

        Raises:
            ValueError: The name is already in use, or the interval is not positive.
        """
        return self._add_balancer(SimulatedGrpcBalancer, name, health_check_seconds)

    def _add_balancer[Balancer: SimulatedLoadBalancer](
        self, kind: type[Balancer], name: str, health_check_seconds: float | None
    ) -> Balancer:
        if health_check_seconds is not None:
            check_positive("health_check_seconds", health_check_seconds)
        balancer = kind(self._loop, name, self.members, health_check_seconds)
        self.hosts.append(balancer)
        return balancer

    # Partitions

    def partition(self, *groups: Collection[SimulatedHost], resets: bool = False) -> Heal:
        """Block all traffic between groups of hosts. Earlier faults stay in effect.

        By default, the traffic is held back until ``heal``, as TCP does during packet loss.

        Args:
            *groups: The groups to separate. Unlisted members form one more group. Other unlisted
                hosts, such as ``app``, still reach every group.
            resets: Reset open and new connections instead of holding back their traffic.

        Returns:
            A function that ends only this fault.
        """
        for group in groups:
            if not isinstance(group, Iterable):
                raise TypeError(f"each group must be a list of hosts; got {group!r}")
            _check_hosts(*group)
        rest = [each for each in self.members if not any(each in group for group in groups)]
        sides = [side for side in (*groups, rest) if side]
        pairs = [(a, b) for one, other in permutations(sides, 2) for a in one for b in other]
        text = " | ".join(",".join(sorted(host.name for host in side)) for side in sides)
        return self._cut(f"partition {text}", pairs, resets)

    def isolate(self, member: SimulatedHost, *, resets: bool = False) -> Heal:
        """Partition a member from the other members, or any other host from all hosts.

        Args:
            member: The member or host to isolate. Clients still reach an isolated member.
            resets: Reset open and new connections instead of holding back their traffic.

        Returns:
            A function that ends only this fault.
        """
        others = self.members if member in self.members else [*self.members, *self.hosts]
        rest = [each for each in others if each is not member]
        return self.partition([member], rest, resets=resets)

    def cut(self, sender: SimulatedHost, receiver: SimulatedHost, *, two_way: bool = False) -> Heal:
        """Block the traffic between two hosts, by default in one direction only.

        Args:
            sender: The host whose traffic is held back.
            receiver: The host that stops receiving it.
            two_way: Block the opposite direction too.

        Returns:
            A function that ends only this fault.
        """
        _check_hosts(sender, receiver)
        pairs = [(sender, receiver), (receiver, sender)] if two_way else [(sender, receiver)]
        return self._cut(f"cut {sender.name} {'<->' if two_way else '->'} {receiver.name}", pairs)

    def heal(self) -> None:
        """End all partitions and cuts, and deliver the traffic that was held back."""
        self._record("heal")
        for link in self._loop.network.links.values():
            link.heal(*link.cuts)

    def _cut(
        self, text: str, pairs: Iterable[tuple[SimulatedHost, SimulatedHost]], resets: bool = False
    ) -> Heal:
        ends = sorted((a.address, b.address) for a, b in pairs)  # a group may be a set
        links = [self._loop.network.link(*each) for each in ends]

        def heal() -> None:
            self._record(f"heal {text}")
            for link in links:
                link.heal(heal)

        self._record(text)
        for link in links:
            link.cuts[heal] = resets
        if resets:
            self._loop.tcp.reset(lambda *pair: pair in ends)
        return heal

    # Degraded links

    def delay(self, one: SimulatedHost, other: SimulatedHost, seconds: float) -> None:
        """Add latency between two hosts in both directions. ``heal`` does not remove it.

        Args:
            one: One end of the link.
            other: The other end.
            seconds: The one-way delay, which is half of the added round-trip time. 0 removes it.

        Raises:
            ValueError: ``seconds`` is negative or not finite.
        """
        check_seconds(seconds)
        _check_hosts(one, other)
        self._record(f"delay {one.name} <-> {other.name}", seconds=seconds)
        self._link(one, other).delay_seconds = self._link(other, one).delay_seconds = seconds

    def limit_bandwidth(
        self, one: SimulatedHost, other: SimulatedHost, bytes_per_second: float | None
    ) -> None:
        """Limit the traffic between two hosts in each direction. ``heal`` does not remove it.

        Args:
            one: One end of the link.
            other: The other end.
            bytes_per_second: The rate that all their connections share. None removes the limit.

        Raises:
            ValueError: The rate is not positive.
        """
        if bytes_per_second is not None:
            check_positive("bytes_per_second", bytes_per_second)
        _check_hosts(one, other)
        self._record(f"limit {one.name} <-> {other.name}", bytes_per_second=bytes_per_second)
        for link in (self._link(one, other), self._link(other, one)):
            link.bytes_per_second = bytes_per_second

    def reset_connections(self, one: SimulatedHost, other: SimulatedHost | None = None) -> None:
        """Reset open connections once, losing the data in flight. New connections work.

        Args:
            one: The host whose connections are reset.
            other: Reset only the connections with this host.
        """
        _check_hosts(one, other or one)
        self._record(f"reset {one.name} <-> {other.name if other else 'all'}")
        self._loop.tcp.reset(lambda a, b: a == one.address and (not other or b == other.address))

    def drop_connections(self, host: SimulatedHost) -> None:
        """Silently drop a host's open connections, as a NAT gateway may. New connections work.

        Neither end is told, and no data passes again. ``heal`` does not restore them.

        Args:
            host: The host whose connections are dropped.
        """
        _check_hosts(host)
        self._record(f"drop {host.name} <-> all")
        self._loop.tcp.drop(host.address)

    def bytes_sent(self, sender: SimulatedHost, receiver: SimulatedHost) -> int:
        """Count the traffic from one host to another.

        Args:
            sender: The sending host.
            receiver: The receiving host.

        Returns:
            The total number of bytes, without TCP headers.
        """
        return self._link(sender, receiver).sent_bytes

    def _link(self, sender: SimulatedHost, receiver: SimulatedHost) -> Link:
        return self._loop.network.link(sender.address, receiver.address)

    def _record(self, name: str, /, **fields: object) -> None:
        self._loop.timeline._add("fault", "cluster", name, **fields)


def _check_hosts(*hosts: object) -> None:
    for host in hosts:
        if not isinstance(host, SimulatedHost):
            raise TypeError(f"expected a simulated member or host; got {host!r}")


def check_positive(name: str, value: float) -> None:
    """Raise ``ValueError`` unless an argument is positive and finite."""
    if not (isinstance(value, int | float) and 0 < value < math.inf):
        raise ValueError(f"{name} must be a positive, finite number; got {value!r}")
