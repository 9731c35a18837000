"""A liveness monitor with the channel's part played by the test, in virtual time."""

from dataclasses import dataclass, field
from math import inf
from random import Random

from etcd_pinwheel.balancers import (
    Consistency,
    DoneInfo,
    EndpointsChanged,
    Failure,
    Health,
    HealthAware,
    HealthAwareOptions,
)
from etcd_pinwheel.client.liveness.budget import Budget
from etcd_pinwheel.client.liveness.connection import Liveness
from etcd_pinwheel.client.liveness.limits import CHECK_SECONDS
from etcd_pinwheel.client.liveness.monitor import Monitor
from etcd_pinwheel.client.liveness.signal import Signal
from etcd_pinwheel.server_stub.simulation.loop import VirtualLoop
from tests.support.balancers.routing import MEMBERS, READ

HEALTHY = Health(serving=True)
NO_RESPONSE = Health(serving=False, reason="Deadline Exceeded", answered=False)
NO_LEADER = Health(serving=True, has_leader=False)
LEARNER = Health(serving=True, learner=True)
CORRUPT = Health(serving=True, corrupt=True)


@dataclass(eq=False)
class Member:
    """A connection, and the behavior of its member."""

    url: str
    liveness: Liveness = field(default_factory=Liveness)
    has_movable_streams: bool = False
    seconds: float = 0.001
    health: Health = HEALTHY
    """The result of its checks."""
    is_hung: bool = False
    has_quorum: bool = True
    """If false, the requests that need a quorum wait."""
    checks_sent_at: list = field(default_factory=list)
    """When the checks in flight were sent."""
    passed_at: float = -inf
    """When the latest call was sent that reached a quorum."""


class Monitored:
    """Members and their monitor. ``checks``, ``probes`` and ``ejections`` list (time, URL)."""

    def __init__(self, urls=MEMBERS, *, seed=0, **options):
        self.loop = VirtualLoop(start=100.0)
        self.run = self.loop.run_for
        self.members = {url: Member(url) for url in urls}
        self.checks, self.probes, self.ejections = [], [], []
        self.signal = Signal()
        self.budget = Budget(self.signal)
        settings = HealthAware(Random(seed), HealthAwareOptions(**options)).update(
            EndpointsChanged(tuple(urls)), 0
        )[0]
        self.monitor = Monitor(self, settings, self.signal, self.budget, Random(seed))
        self._timer, self._blocked = None, []
        for url in urls:
            self.connect(url)

    @property
    def now(self):
        return self.loop.now

    # Members

    def set(self, *urls, **behavior):
        """Change some members, or all of them. They then serve the requests that waited."""
        for url in urls or self.members:
            vars(self.members[url]).update(behavior)
        blocked, self._blocked = self._blocked, []
        for serve in blocked:
            serve()

    def connect(self, url, *, is_learner=False):
        member = self.members[url] = Member(url, health=LEARNER if is_learner else HEALTHY)
        self.monitor.connected(member, member.seconds, self.now, is_learner=is_learner)
        self.poll()

    def disconnect(self, url):
        del self.members[url]
        self.monitor.lost(self.now)
        self.poll()

    # Calls

    def send(self, url, info=READ, *, failure=None, timeout=5.0):
        """Start a request, which ends with ``failure`` when the member responds."""
        member, sent_at = self.members[url], self.now
        self._review()
        if info.is_small:
            self.monitor.sent(member.liveness, info, sent_at)

        def end(has_response):
            result = failure if has_response else Failure.TIMED_OUT
            if result is None:
                if info.consistency is Consistency.QUORUM:
                    member.passed_at = max(member.passed_at, sent_at)
                self.budget.earn(self.now)
                if info.is_small and not member.liveness.is_ejected:
                    self.signal.record(sent_at, self.now)
            outcome = DoneInfo(info, result, self.now - sent_at)
            if self.monitor.ended(member.liveness, outcome, self.now):
                self.poll()

        self._exchange(member, info.consistency is Consistency.QUORUM, timeout, end)

    def load(self, *urls, info=READ, seconds=1.0, every=0.05):
        """Send requests to some members, or to all, at a fixed interval."""
        for _ in range(round(seconds / every)):
            for url in urls or self.members:
                self.send(url, info)
            self.run(every)

    def doubt(self, url, seconds_left=inf):
        """Report that a stream or a call has waited too long."""
        self.monitor.suspect(self.members[url].liveness, self.now, self.now)
        self.monitor.search(self.now, self.now + seconds_left)
        self.poll()

    def pause(self, seconds):
        """Let the monitor's timer fire this late, as in a process that was not running."""
        self._timer.cancel()
        self.run(seconds)
        self.poll()

    # Decisions

    @property
    def avoided(self):
        self._review()
        return self.monitor.avoided

    @property
    def avoided_locally(self):
        self._review()
        return self.monitor.avoided_locally

    @property
    def ejected(self):
        return [url for url, each in self.members.items() if each.liveness.is_ejected]

    def holds_write(self):
        self._review()
        is_held = self.monitor.is_in_doubt and self.monitor.holds_writes(self.now)
        if is_held:
            self.poll()
        return is_held

    def poll(self):
        due_at = self.monitor.poll(self.now)
        assert due_at > self.now, "the timer would fire in an endless loop"
        if self._timer:
            self._timer.cancel()
        self._timer = self.loop.call_at(due_at, self.poll) if due_at < inf else None

    def _review(self):
        if self.now >= self.monitor.review_at:
            self.monitor.review(self.now)

    # The monitor's driver

    def usable(self):
        return list(self.members.values())

    watched = usable

    def check(self, member, *, is_probe):
        # A check that a later call has overtaken is void
        assert all(at < member.passed_at for at in member.checks_sent_at), "a second check"
        member.checks_sent_at.append(sent_at := self.now)
        (self.probes if is_probe else self.checks).append((sent_at, member.url))

        def end(has_response):
            member.checks_sent_at.remove(sent_at)
            health = member.health if has_response else NO_RESPONSE
            self.monitor.checked(member.liveness, health, sent_at, self.now)
            self.poll()

        self._exchange(member, True, CHECK_SECONDS, end)

    def eject(self, member):
        self.ejections.append((self.now, member.url))

    def _exchange(self, member, needs_quorum, timeout, then):
        pending = [then]

        def end(has_response):
            if pending:
                pending.pop()(has_response)

        def serve():
            if member.is_hung or (needs_quorum and not member.has_quorum):
                self._blocked.append(serve)
            else:
                self.loop.call_later(member.seconds, end, True)

        self.loop.call_later(timeout, end, False)
        serve()


def times(records, *urls):
    """Return the times of the checks, probes or ejections of some members, or of all."""
    return [at for at, url in records if url in urls or not urls]
