"""A three-process cluster, and faults to inject into a member during a client's calls."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from typing import Any, Final

from etcd_pinwheel import Client, EtcdError
from etcd_pinwheel.server_stub.local import AnyMember, FaultProxy, LocalCluster
from tests.support.real_etcds import ETCD
from tests.support.waiting import eventually

WAIT_SECONDS: Final = 25.0
"""Far longer than any expected event takes, even on a busy machine."""
POLICIES: Final = ("pinned_multi", "pinned_single", "round_robin", "health_aware")
PINNED: Final = POLICIES[:2]


def new_cluster(server_kind: str = "bundled", *, election_ms: int = 500) -> LocalCluster:
    """Return a cluster of three bundled or etcd members that supports partitions."""
    flags = ("--unsafe-no-fsync", f"--election-timeout={election_ms}")
    if server_kind == "etcd":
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
class LiveCluster:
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
                        client.maintenance.move_leader(target, timeout=WAIT_SECONDS)
                    except EtcdError:  # the member lagged, or the leader had just changed
                        return False
            return leader is member

        eventually(led, message=f"{member.name} leads")
        settle(self.cluster)


@contextmanager
def behind_proxies(cluster: LocalCluster) -> Iterator[LiveCluster]:
    """Put a proxy between the clients and each member."""
    with ExitStack() as stack:
        yield LiveCluster(
            cluster,
            {each.name: stack.enter_context(FaultProxy(each.endpoint)) for each in cluster},
        )


def serves_stream(client: Any, url: str) -> bool:
    """Return whether an endpoint serves a watch or keep-alive stream."""
    subchannel = getattr(client, "_inner", client)._caller.channel.pool.current[url]
    return any(each.can_move for each in tuple(subchannel.registrations))
