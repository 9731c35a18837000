"""The monitor keeps its invariants, whatever the members and the application do.

``Monitored`` asserts two more at every step: a connection has at most one check, and the next poll
is in the future.
"""

from math import inf

from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule

from etcd_pinwheel.balancers import Failure
from etcd_pinwheel.client.liveness.limits import PROMPT_SECONDS
from tests.support.balancers.routing import LOCAL_READ, MEMBERS, RANGE, READ, WRITE
from tests.support.client.monitored import CORRUPT, HEALTHY, LEARNER, NO_LEADER, Monitored
from tests.support.effort import scaled

INDEXES = st.integers(0, len(MEMBERS) - 1)
BEHAVIORS = st.sampled_from(
    [
        *({"seconds": each} for each in (0.001, 0.1, 0.4, 3.0)),
        *({"health": each} for each in (HEALTHY, NO_LEADER, LEARNER, CORRUPT)),
        *({name: each} for name in ("is_hung", "has_quorum") for each in (True, False)),
        {"has_movable_streams": True},
    ]
)
CHECKS_PER_EVENT = 3


class Machine(RuleBasedStateMachine):
    @initialize(count=st.integers(1, len(MEMBERS)), is_busy=st.booleans())
    def begin(self, count, is_busy):
        self.client = Monitored(MEMBERS[:count])
        self.client.load(seconds=is_busy)
        self.began, self.events = self.client.now, 0

    def url(self, index):
        """Count an event, and return the connection that it concerns."""
        self.events += 1
        return list(self.client.members)[index % len(self.client.members)]

    @rule(index=INDEXES, behavior=BEHAVIORS)
    def a_member_changes(self, index, behavior):
        self.client.set(self.url(index), **behavior)

    @rule(behavior=BEHAVIORS)
    def all_members_change(self, behavior):
        self.client.set(**behavior)

    @rule(
        index=INDEXES,
        info=st.sampled_from([READ, WRITE, LOCAL_READ, RANGE]),
        failure=st.none() | st.sampled_from(Failure),
        timeout=st.sampled_from([0.01, 5.0]),
    )
    def a_request_is_sent(self, index, info, failure, timeout):
        self.client.send(self.url(index), info, failure=failure, timeout=timeout)

    @rule(index=INDEXES, seconds_left=st.sampled_from([inf, 3.0]))
    def a_stream_reports_silence(self, index, seconds_left):
        self.client.doubt(self.url(index), seconds_left)

    @precondition(lambda self: len(self.client.members) > 1)
    @rule(index=INDEXES)
    def a_connection_is_lost(self, index):
        self.client.disconnect(self.url(index))

    @rule(url=st.sampled_from(MEMBERS), is_learner=st.booleans())
    def a_connection_is_made(self, url, is_learner):
        self.events += 1
        self.client.connect(url, is_learner=is_learner)

    @rule(seconds=st.sampled_from([0.002, 0.05, 0.3, 2.0, 30.0]))
    def time_passes(self, seconds):
        self.client.run(seconds)

    @rule()
    def a_write_is_held_only_while_a_check_or_an_ejection_is_pending(self):
        self.events += 1
        if self.client.holds_write():
            assert any(
                each.checks_sent_at or self.client.now <= each.liveness.eject_at < inf
                for each in self.client.members.values()
            )

    @invariant()
    def request_counts_are_never_negative(self):
        assert all(each.liveness.requests >= 0 for each in self.client.members.values())

    @invariant()
    def checks_are_bounded_per_unit_of_time(self):
        periods = 1 + (self.client.now - self.began) / PROMPT_SECONDS
        assert len(self.client.checks) <= len(MEMBERS) * periods + CHECKS_PER_EVENT * self.events

    def teardown(self):
        """Once the members have recovered, all are trusted and only routine work remains."""
        if not (client := getattr(self, "client", None)):
            return
        client.set(seconds=0.001, health=HEALTHY, is_hung=False, has_quorum=True)
        client.run(6)
        for url in client.members:  # the application tries a suspect if it has no other
            if url not in client.avoided:
                client.send(url)
        client.run(120)
        assert (client.avoided, client.ejected, client.holds_write()) == ((), [], False)
        assert not any(each.liveness.requests for each in client.members.values())
        client.checks.clear()
        client.run(60)
        assert len(client.checks) <= 3 * len(client.members)


def test_the_monitor_keeps_its_invariants():
    case = Machine.TestCase
    case.settings = settings(max_examples=scaled(40, 1000), stateful_step_count=40)
    case().runTest()
