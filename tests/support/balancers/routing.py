"""A request-aware driver for ``health_aware``, with a simulated cluster and a virtual clock."""

from collections import Counter
from dataclasses import dataclass, field
from random import Random
from types import SimpleNamespace

from etcd_pinwheel.balancers import (
    CallWaiting,
    CheckQuorum,
    Connected,
    DoneInfo,
    Drain,
    EndpointsChanged,
    Failure,
    FindLeader,
    Health,
    HealthAware,
    HealthAwareOptions,
    Identity,
    LeaderFound,
    PickInfo,
    Probe,
    Probed,
    QuorumChecked,
    RequestKind,
    SetBalancerTimer,
    StreamsChanged,
    TimerFired,
    WakeCalls,
)
from etcd_pinwheel.server_stub.simulation.loop import VirtualLoop

A, B, C = MEMBERS = "a", "b", "c"
WRITE = PickInfo(RequestKind.WRITE, is_small=True)
READ = PickInfo(RequestKind.LINEARIZABLE_READ, is_small=True)
LOCAL_READ = PickInfo(RequestKind.SERIALIZABLE_READ, is_small=True)
STREAM = PickInfo(RequestKind.STREAM)
TIMEOUT = 5.0


@dataclass
class Request:
    info: PickInfo
    endpoint: str | None = None
    """Where it was sent, or None while it is held."""
    sent_at: float | None = None
    succeeded: bool = False


@dataclass
class Cluster:
    """Three members, led by A. While there is no leader, reads wait and writes are dropped."""

    leader: str | None = A
    id: int = 1
    term: int = 2
    round_trips: dict = field(default_factory=lambda: dict.fromkeys(MEMBERS, 0.001))
    extra: Counter = field(default_factory=Counter)
    """Additional seconds by member and request kind."""
    silent: set = field(default_factory=set)
    allows_status: bool = True


class Routing:
    """A client of a :class:`Cluster`. ``actions`` has the balancer's actions with their times."""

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
        self.run, self._after = self.loop.run_for, self.loop.call_later
        self.cluster = Cluster()
        self.cluster.round_trips.update(round_trips)
        self.balancer = make(Random(1), HealthAwareOptions(**options))
        self.actions = []
        self._timer = None
        self._held, self._blocked = [], []
        labels = {url: {"zone": name} for url, name in (zones or {}).items()}
        self.report(EndpointsChanged(tuple(endpoints), labels, zone))
        for url in endpoints:
            self.report(
                Connected(url, Identity(1, id_of(url), seconds=self.cluster.round_trips[url]))
            )

    @property
    def now(self):
        return self.loop.now

    def load(self, *kinds, seconds=1.0, every=0.04):
        """Start each kind of request at a fixed interval, and return the requests."""
        requests = []
        for _ in range(round(seconds / every)):
            for info in kinds:
                requests.append(self.start(info))
                self.run(every / len(kinds))
        return requests

    def start(self, info):
        request = Request(info)
        self._attempt(request)
        return request

    def elect(self, leader):
        self.cluster.leader = leader
        self.cluster.term += 1
        blocked, self._blocked = self._blocked, []
        for resume in blocked:
            resume()

    def times_of(self, kind):
        return [at for at, action in self.actions if isinstance(action, kind)]

    @property
    def drained(self):
        return [action.endpoint for _, action in self.actions if isinstance(action, Drain)]

    def report(self, event):
        self._execute(self.balancer.update_for(event, self.now))
        self._wake()

    def _wake(self):
        held, self._held = self._held, []
        for request in held:
            self._attempt(request)

    def give_up(self):
        """End the held requests, as their timeouts would."""
        self._held.clear()

    def _attempt(self, request):
        url = request.endpoint = self.balancer.pick_for(request.info, self.now)
        if url is None:
            self._held.append(request)
            self._execute(self.balancer.update_for(CallWaiting(request.info), self.now))
            return
        request.sent_at = self.now

        def ended(succeeded):
            request.succeeded = succeeded
            header = SimpleNamespace(
                cluster_id=self.cluster.id,
                member_id=id_of(url),
                revision=1,
                raft_term=self.cluster.term,
            )
            failure, header = (None, header) if succeeded else (Failure.TIMED_OUT, None)
            outcome = DoneInfo(request.info, failure, self.now - request.sent_at, header)
            self._execute(self.balancer.done_for(url, outcome, self.now))

        self._send(url, request.info.kind, TIMEOUT, ended)

    def _send(self, url, kind, timeout, then):
        cluster, pending = self.cluster, [then]

        def end(succeeded):
            if pending:
                pending.pop()(succeeded)

        def serve():
            self._after(cluster.round_trips[url] + cluster.extra[url, kind], lambda: end(True))

        self._after(timeout, lambda: end(False))
        if url in cluster.silent:
            return
        if cluster.leader is not None or kind is LOCAL_READ.kind:
            serve()
        elif kind is READ.kind:
            self._blocked.append(serve)

    def _check(self, url, deadline, then):
        """Keep a check waiting at a silent member, which serves it when it recovers."""
        if url in self.cluster.silent and self.now + 0.05 < deadline:
            self._after(0.05, self._check, url, deadline, then)
        else:
            self._send(url, READ.kind, deadline - self.now, then)

    def _execute(self, actions):
        for action in actions:
            self.actions.append((self.now, action))
            match action:
                case CheckQuorum(url, timeout):
                    self._check(url, self.now + timeout, self._reporter(QuorumChecked, url))
                case Probe(url, timeout):
                    self._send(url, READ.kind, timeout, self._reporter(Probed, url))
                case FindLeader():
                    self._after(0.001, self._name_leader)
                case Drain(url):
                    self._after(0.0, lambda at=url: self.report(StreamsChanged(at, 0)))
                case WakeCalls():
                    self._after(0.0, self._wake)
                case SetBalancerTimer(moment):
                    if self._timer:
                        self._timer.cancel()
                    self._timer = self.loop.call_at(moment, self.report, TimerFired())

    def _reporter(self, event, url):
        return lambda ok: self.report(event(url, Health(serving=ok, has_leader=ok, answered=ok)))

    def _name_leader(self):
        cluster = self.cluster
        found = LeaderFound(id_of(cluster.leader) if cluster.leader else 0, cluster.term)
        self.report(found if cluster.allows_status else LeaderFound(denied=True))


def id_of(url):
    return MEMBERS.index(url) + 1


def spread(requests, info=None):
    """Count the requests of a kind, or all of them, by endpoint."""
    return Counter(each.endpoint for each in requests if info in (None, each.info))
