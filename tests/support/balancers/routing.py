"""A request-aware driver for ``health_aware``, with a simulated cluster and a virtual clock."""

from collections import Counter
from dataclasses import dataclass, field
from random import Random
from types import SimpleNamespace

from etcd_pinwheel.balancers import (
    Connected,
    DoneInfo,
    EndpointsChanged,
    FindLeader,
    HealthAware,
    HealthAwareOptions,
    Identity,
    LeaderFound,
    PickInfo,
    RequestKind,
)
from etcd_pinwheel.server_stub.simulation.loop import VirtualLoop

A, B, C = MEMBERS = "a", "b", "c"
WRITE = PickInfo(RequestKind.WRITE, is_small=True)
READ = PickInfo(RequestKind.LINEARIZABLE_READ, is_small=True)
LOCAL_READ = PickInfo(RequestKind.SERIALIZABLE_READ, is_small=True)
RANGE = PickInfo(RequestKind.LINEARIZABLE_READ)
STREAM = PickInfo(RequestKind.STREAM)


@dataclass
class Cluster:
    """Three members, led by A."""

    leader: str | None = A
    id: int = 1
    term: int = 2
    round_trips: dict = field(default_factory=lambda: dict.fromkeys(MEMBERS, 0.001))
    extra: Counter = field(default_factory=Counter)
    """Additional seconds by member and request kind."""
    allows_status: bool = True


class Routing:
    """A client of a :class:`Cluster`. ``lookups`` has the times of its requests for the leader."""

    def __init__(
        self,
        endpoints=MEMBERS,
        *,
        make=HealthAware,
        zones=None,
        zone=None,
        round_trips=(),
        **options,
    ):
        self.loop = VirtualLoop(start=100.0)
        self.run = self.loop.run_for
        self.cluster = Cluster()
        self.cluster.round_trips.update(round_trips)
        self.balancer = make(Random(1), HealthAwareOptions(**options))
        self.lookups = []
        labels = {url: {"zone": name} for url, name in (zones or {}).items()}
        self.report(EndpointsChanged(tuple(endpoints), labels, zone))
        for url in endpoints:
            self.connect(url)

    @property
    def now(self):
        return self.loop.now

    def report(self, event):
        return self.balancer.update_for(event, self.now)

    def connect(self, url):
        self.report(Connected(url, Identity(1, id_of(url), seconds=self.cluster.round_trips[url])))

    def pick(self, info, tried=()):
        """Pick for a request that never ends."""
        return self.balancer.pick_for(info, self.now, tried)

    def start(self, info, tried=()):
        """Start a request, and return its endpoint."""
        url = self.pick(info, tried)
        seconds = self.cluster.round_trips[url] + self.cluster.extra[url, info.kind]
        self.loop.call_later(seconds, self._respond, url, info, seconds)
        return url

    def load(self, info, seconds=1.0, *, every=0.04, tried=()):
        """Start requests at a fixed interval, and count them by endpoint."""
        counts = Counter()
        for _ in range(round(seconds / every)):
            counts[self.start(info, tried)] += 1
            self.run(every)
        return counts

    def _respond(self, url, info, seconds):
        cluster = self.cluster
        header = SimpleNamespace(
            cluster_id=cluster.id, member_id=id_of(url), revision=1, raft_term=cluster.term
        )
        for action in self.balancer.done_for(url, DoneInfo(info, None, seconds, header), self.now):
            assert isinstance(action, FindLeader)
            self.lookups.append(self.now)
            found = LeaderFound(id_of(cluster.leader) if cluster.leader else 0, cluster.term)
            event = found if cluster.allows_status else LeaderFound(denied=True)
            self.loop.call_later(0.001, self.report, event)


def id_of(url):
    return MEMBERS.index(url) + 1
