"""The service that each application could have had, judged from inside the members and links.

The oracle sends nothing and never asks a client, so a client bug cannot excuse itself.
"""

import asyncio
from bisect import bisect_left, bisect_right
from collections import deque
from math import inf
from typing import NamedTuple

SAMPLE_SECONDS = 0.1
MAX_WRITE_SECONDS = 0.5
"""The slowest write of a usable member. A call may need a connection, a login and a marker."""
MAX_LAG_SECONDS = 1.0
_SMALL_BYTES = 5000
"""An allowance for the small messages that are ahead of a request on a slow link."""

USABLE = "usable"
DOWN = "down"
LEARNER = "learner"
STRAY = "stray"
LEADERLESS = "leaderless"
"""The member responds, and knows that it has no leader."""
UNREACHABLE = "unreachable"
"""The member or the application is paused, or the link between them is cut or slow."""
STUCK = "stuck"
"""The member responds and has a leader, but cannot complete a write in time."""


class Situation(NamedTuple):
    """The leader's ID and term, and the state of each member for one application."""

    leader: tuple | None
    states: dict


class Period(NamedTuple):
    """A time without any change in an application's situation."""

    start: float
    end: float
    leader: tuple | None
    states: dict

    @property
    def is_served(self):
        return USABLE in self.states.values()

    @property
    def is_healthy(self):
        return set(self.states.values()) == {USABLE}

    @property
    def reaches_majority(self):
        """Whether most of the application's addresses can report the cluster's ID."""
        silent = sum(state in (DOWN, STRAY, UNREACHABLE) for state in self.states.values())
        return 2 * silent < len(self.states)

    def states_behind(self, endpoint):
        """Return the states of the members that an endpoint may lead to."""
        return {self.states[endpoint]} if endpoint in self.states else set(self.states.values())


class Oracle:
    """The situation of each application over time."""

    def __init__(self, plan):
        self._plan = plan
        self._periods = {app: [] for app in plan.apps}
        self._queued_bytes = _SMALL_BYTES + 2 * sum(app.large_bytes for app in plan.apps)
        self._revisions = deque([0], maxlen=round(MAX_LAG_SECONDS / SAMPLE_SECONDS))
        self._alarm_times = []
        self.stray_ids = set()
        self.compacted_revision = 0

    def periods(self, app, start=-inf, end=inf):
        """Return the periods that overlap an interval."""
        periods = self._periods[app]
        first = bisect_left(periods, start - SAMPLE_SECONDS, key=lambda each: each.end)
        return periods[first : bisect_right(periods, end + SAMPLE_SECONDS, key=lambda p: p.start)]

    def served_throughout(self, app, start, end):
        """Return the period that covers an interval and has a usable member, or None."""
        for period in self.periods(app, start, end):
            if period.is_served and period.start <= start and end <= period.end:
                return period
        return None

    def had_alarm(self, start, end):
        """Return whether any member had an alarm in an interval. A lagging one keeps it longer."""
        index = bisect_left(self._alarm_times, start - SAMPLE_SECONDS)
        return index < bisect_right(self._alarm_times, end + SAMPLE_SECONDS)

    async def observe(self, world):
        """Sample the situation until canceled."""
        while True:
            if any(map(has_alarm, world.cluster)):
                self._alarm_times.append(world.now)
            for app, situation in self._sample(world):
                periods, start = self._periods[app], world.now
                if periods and periods[-1][2:] == situation:
                    start = periods.pop().start
                periods.append(Period(start, world.now, *situation))
            await asyncio.sleep(SAMPLE_SECONDS)

    def interrupt(self, now):
        """End the current periods, for a disturbance that is too short for sampling."""
        for periods in self._periods.values():
            periods.append(Period(now, now, None, periods[-1].states))

    def _sample(self, world):
        cluster, leader = world.cluster, world.cluster.leader()
        term = leader and (leader.id, leader._serving.raft.term)
        self._revisions.append(leader._serving.store.revision if leader else 0)
        members = world.members if self._plan.lists_members else cluster.members
        commit_seconds = self._commit_seconds(cluster, leader) if leader else inf
        inside = {each: self._inspect(cluster, each, leader, commit_seconds) for each in members}
        for app in self._plan.apps:
            host, states = world.hosts[app.name], {}
            for member, (state, seconds) in inside.items():
                trip = self._round_trip(cluster, world.load_balancer or host, member)
                if host.is_paused or world.blocks_apps or seconds + trip > MAX_WRITE_SECONDS:
                    state = UNREACHABLE
                states[member.client_url] = state
            yield app, Situation(term, states)

    def _inspect(self, cluster, member, leader, commit_seconds):
        """Return a member's state, and the time that it needs to respond to a write."""
        server = member._serving
        if server is None or member._stopping.is_set():
            return DOWN, 0
        if member._is_standalone:
            self.stray_ids.add(server.cluster_id)
            return STRAY, 0
        self.compacted_revision = max(self.compacted_revision, server.store.compacted_revision)
        if not server.raft.leader:
            return LEADERLESS, 0
        if leader is None or server.raft.leader != leader.id:
            return STUCK, 0
        if member.id not in _voters(leader):
            return LEARNER, 0
        seconds = commit_seconds + self._replication_seconds(cluster, leader, member)
        return (USABLE, seconds) if seconds <= MAX_WRITE_SECONDS else (STUCK, 0)

    def _commit_seconds(self, cluster, leader):
        voters = _voters(leader)
        times = [self._replication_seconds(cluster, leader, m) for m in cluster if m.id in voters]
        quorum_seconds = sorted(times + [inf] * len(voters))[len(voters) // 2]
        return max(quorum_seconds, self._replication_seconds(cluster, leader, leader))

    def _replication_seconds(self, cluster, leader, member):
        server = member._serving
        if not server or server.raft.leader != leader.id:
            return inf
        if server.store.revision < self._revisions[0]:
            return inf
        # A write waits for the fsync in progress, and then for its own
        return self._round_trip(cluster, leader, member) + 2 * member._disk.delay_seconds

    def _round_trip(self, cluster, one, other):
        if one is other:
            return 0
        there, back = cluster._link(one, other), cluster._link(other, one)
        if there.cuts or back.cuts or other.is_paused:
            return inf
        return 2 * there.delay_seconds + self._queued_bytes / (there.bytes_per_second or inf)


def has_alarm(member):
    return bool(member._serving and member._serving.applier.alarms.active)


def _voters(leader):
    return [each.id for each in leader._serving.membership.cluster.members if not each.is_learner]
