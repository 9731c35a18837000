"""A three-process cluster, and faults to inject into a member during a client's calls."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from typing import Any, Final

import pytest

from etcd_pinwheel import Client, EtcdError
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState, EndpointView
from etcd_pinwheel.client.error_handler.retry_modes import is_temporary
from etcd_pinwheel.server_stub.local import AnyMember, FaultProxy, LocalCluster
from tests.support.real_etcds import ETCD
from tests.support.waiting import eventually

SOON: Final = 25.0
"""Far longer than any expected event takes, even on a busy machine."""
POLICIES: Final = ("pinned_multi", "pinned_single", "round_robin", "health_aware")
PINNED: Final = POLICIES[:2]


def with_each_policy(faults: Iterable[Fault]) -> pytest.MarkDecorator:
    """Parametrize a test over every fault and policy, alternating between the client APIs.

    For each fault, the gate runs ``health_aware`` and one other policy.
    """
    cases = [
        pytest.param(
            fault,
            policy,
            face,
            id=f"{fault.name}-{policy}-{face}",
            marks=() if policy in (POLICIES[row % 3], "health_aware") else pytest.mark.slow,
        )
        for row, fault in enumerate(faults)
        for column, policy in enumerate(POLICIES)
        for face in [("sync", "async", "sync", "uvloop")[(row + column // 2) % 4]]
    ]
    return pytest.mark.parametrize(("fault", "policy", "face"), cases, indirect=["face"])


def new_cluster(make: str = "ours", *, election_ms: int = 500) -> LocalCluster:
    """Return a cluster of three bundled or etcd members that supports partitions."""
    flags = ("--unsafe-no-fsync", f"--election-timeout={election_ms}")
    if make == "etcd":
        # Pre-vote is off by default in 3.4, where a member that resumes then forces an election
        return LocalCluster(*flags, "--pre-vote=true", partitions=True, binary=ETCD)
    return LocalCluster(*flags, partitions=True, processes=True)


def restore_cluster(cluster: LocalCluster) -> None:
    """Undo all faults of a test."""
    cluster.heal()
    for member in cluster:
        member.resume()
    cluster.start()
    settle(cluster)


def settle(cluster: LocalCluster, without: AnyMember | None = None) -> int:
    """Wait until all members except `without` follow the same leader, and return the term.

    A majority can follow a new leader before the last member knows of it. That member would reject
    or lose writes.
    """
    asked = {each.name for each in cluster if each is not without}
    found: list[int] = []

    def all_follow() -> bool:
        statuses = [each for name, each in cluster.statuses().items() if name in asked]
        views = {(each.leader_id, each.term) for each in statuses}
        if len(statuses) != len(asked) or len(views) != 1:
            return False
        ((leader_id, term),) = views
        found[:] = [term]
        return leader_id in {each.member_id for each in statuses}

    eventually(all_follow, message=cluster.statuses)
    return found[0]


@dataclass
class Stage:
    """A cluster, and the endpoints for its clients."""

    cluster: LocalCluster
    proxies: dict[str, FaultProxy] = field(default_factory=dict)
    """The proxies by member name. Empty if clients connect directly."""

    @property
    def endpoints(self) -> list[str]:
        return [self.endpoint_of(member) for member in self.cluster]

    def endpoint_of(self, member: AnyMember) -> str:
        proxy = self.proxies.get(member.name)
        return proxy.endpoint if proxy else member.endpoint

    def url_of(self, member: AnyMember) -> str:
        return f"http://{self.endpoint_of(member)}"

    def member_at(self, url: str) -> AnyMember:
        (member,) = [each for each in self.cluster if self.url_of(each) == url]
        return member

    def others(self, member: AnyMember) -> list[AnyMember]:
        return [each for each in self.cluster if each is not member]

    def lead(self, member: AnyMember) -> None:
        """Make a member the leader."""
        target = self.cluster.statuses()[member.name].member_id

        def led() -> bool:
            leader = self.cluster.wait_for_leader()
            if leader is not member:
                with Client([leader.endpoint]) as client:
                    try:
                        client.maintenance.move_leader(target, timeout=SOON)
                    except EtcdError:  # the member lagged, or the leader had just changed
                        return False
            return leader is member

        eventually(led, message=f"{member.name} leads")
        settle(self.cluster)

    def writer(self, struck: AnyMember | None = None) -> Client:
        """Return a client that connects directly to all members except the faulted one."""
        return Client([each.endpoint for each in self.cluster if each is not struck], timeout=SOON)


@contextmanager
def behind_proxies(cluster: LocalCluster) -> Iterator[Stage]:
    """Put a proxy between the clients and each member."""
    with ExitStack() as stack:
        yield Stage(
            cluster,
            {each.name: stack.enter_context(FaultProxy(each.endpoint)) for each in cluster},
        )


@dataclass(frozen=True)
class Fault:
    """A fault of one member, and how to undo it."""

    name: str
    strike: Callable[[Stage, AnyMember], object]
    undo: Callable[[Stage, AnyMember], object]
    of_leader: bool = False
    proxied: bool = False
    drops: bool = False
    """Whether the fault closes the member's connections."""


def _start(_: Stage, member: AnyMember) -> None:
    member.start()


KILLED = Fault("killed", lambda _, member: member.kill(), _start, drops=True)
LEADER_KILLED = Fault(
    "leader killed", lambda _, member: member.kill(), _start, of_leader=True, drops=True
)
STOPPED = Fault("stopped", lambda _, member: member.stop(), _start, drops=True)
HUNG = Fault("hung", lambda _, member: member.pause(), lambda _, member: member.resume())
BLACK_HOLE = Fault(
    "black hole",
    lambda stage, member: stage.proxies[member.name].stall(),
    lambda stage, member: stage.proxies[member.name].heal(),
    proxied=True,
)
CUT_OFF = Fault(
    "cut off from its peers",
    lambda stage, member: stage.cluster.isolate(member),
    lambda stage, _: stage.cluster.heal(),
)


def settings_of(policy: str, **more: Any) -> dict[str, Any]:
    """Return a policy's settings, without pings, so that the policy itself must detect faults."""
    settings: dict[str, Any] = {
        "balancer": policy,
        "keepalive_time": None,
        "reconnect_backoff_max": 0.5,
    }
    if policy == "health_aware":
        settings["balancer_options"] = {"probe_interval": 1.0}
    return settings | more


def warm(client: Any, policy: str) -> None:
    """Use a client, and wait until it has all the connections of its policy."""

    def is_written() -> bool:
        try:
            client.put("warm", "", timeout=SOON)
        except EtcdError as error:
            if not is_temporary(error):
                raise
            return False  # an unplanned election fails the writes in flight
        return True

    eventually(is_written, message="the first write")
    count = 1 if policy == "pinned_single" else len(client.endpoints)

    def views() -> Collection[EndpointView]:
        """Return the current views, because ``endpoints`` returns a snapshot."""
        return client.endpoints.values()  # type: ignore[no-any-return]

    eventually(
        lambda: sum(view.state is ConnectivityState.READY for view in views()) == count,
        message=lambda: client.endpoints,
    )
    if policy == "health_aware":
        eventually(
            lambda: all(view.standing.eligible for view in views()),
            message=lambda: client.endpoints,
        )


def pin_of(client: Any) -> str:
    """Return the pinned endpoint."""
    (pin,) = [url for url, view in client.endpoints.items() if view.standing.pinned]
    return str(pin)


def stream_of(client: Any) -> str:
    """Return the endpoint that serves a stream, or an empty string."""
    urls = [str(url) for url, view in client.endpoints.items() if view.streams]
    return urls[0] if len(urls) == 1 else ""


def serves_stream(client: Any, url: str) -> bool:
    """Return whether an endpoint serves a watch or keep-alive stream.

    ``EndpointView.streams`` also counts the probes in flight.
    """
    subchannel = getattr(client, "_inner", client)._caller.channel.subchannel(url)
    return any(each.can_move for each in tuple(subchannel.registrations))
