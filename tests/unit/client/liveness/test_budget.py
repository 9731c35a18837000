"""The budget for extra RPCs: savings and trials."""

from itertools import pairwise

import pytest

from etcd_pinwheel.client.liveness.budget import MAX_SAVED, Budget
from etcd_pinwheel.client.liveness.limits import TRIAL_SECONDS
from etcd_pinwheel.client.liveness.signal import Signal


class Client:
    def __init__(self):
        self.now = 100.0
        self.signal = Signal()
        self.budget = Budget(self.signal)

    def respond(self, count=1, *, latency=0.001, every=0.001):
        for _ in range(count):
            self.now += every
            self.signal.record(self.now - latency, self.now)
            self.budget.earn(self.now)

    def spend_all(self):
        return sum(self.budget.spend(1) for _ in range(100))

    def trial_intervals(self, seconds):
        """Ask for an RPC all the time, and return the intervals between those that are allowed."""
        allowed = []
        for _ in range(seconds * 4):
            self.now += 0.25
            if self.budget.allows(self.now):
                allowed.append(self.now)
        return [round(b - a) for a, b in pairwise(allowed)]


@pytest.fixture
def client():
    return Client()


# Rule 1: savings


@pytest.mark.parametrize(("responses", "rpcs"), [(0, 0), (9, 0), (55, 5), (5000, MAX_SAVED)])
def test_ten_responses_earn_one_rpc(client, responses, rpcs):
    client.respond(responses)
    assert client.spend_all() == rpcs


def test_slow_responses_earn_as_much(client):
    client.respond(55, latency=2)
    assert client.spend_all() == 5


def test_a_quiet_client_builds_up_no_reserve(client):
    client.respond(1000, every=2)
    assert client.spend_all() == 0


def test_the_savings_of_a_burst_fade(client):
    client.respond(5000)
    client.respond(20, every=2)
    assert client.spend_all() == 0


def test_a_purchase_that_is_too_expensive_costs_nothing(client):
    client.respond(15)
    assert not client.budget.spend(2)
    assert client.budget.has_saved(1)
    assert client.spend_all() == 1


# Rule 2: trials


def test_savings_are_spent_before_the_first_trial(client):
    client.respond(35)
    assert sum(client.budget.allows(client.now) for _ in range(10)) == 3 + 1


def test_trials_come_at_growing_intervals(client):
    intervals = client.trial_intervals(60)
    assert intervals == sorted(intervals)
    assert intervals[0] <= 1
    assert intervals[-2:] == [TRIAL_SECONDS] * 2


def test_a_slow_cluster_gets_only_rare_trials(client):
    client.respond(latency=1)
    assert set(client.trial_intervals(60)) == {TRIAL_SECONDS}


def test_one_stall_leaves_a_trial(client):
    client.respond(latency=2)
    assert client.budget.allows(client.now)


def test_a_slow_cluster_that_keeps_responding_gets_no_trial(client):
    client.respond(latency=1)
    for _ in range(30):
        client.respond(latency=1, every=2)
        assert not client.budget.allows(client.now)


@pytest.mark.parametrize(("latency", "starts_over"), [(0.001, True), (1, False)])
def test_trials_start_over_once_the_cluster_is_prompt(client, latency, starts_over):
    first = client.trial_intervals(30)
    client.respond(latency=latency)
    assert (client.trial_intervals(30) == first) is starts_over
