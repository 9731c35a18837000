"""Hedged reads: what is hedged, when, and within which budget."""

from random import Random

import pytest

from etcd_pinwheel import Interceptor, NotSent, Txn
from etcd_pinwheel.client.operations import kv, lease, txn
from etcd_pinwheel.client.operations.txn import get as get_op
from etcd_pinwheel.client.operations.txn import put as put_op
from tests.support.client.fake_members import A, B, C, FakeMembersHarness, Member


def warm(**arguments):
    harness = FakeMembersHarness(**arguments)
    for _ in range(100):
        harness.run(kv.get, "k")
        harness.run(kv.get, "k", serializable=True)
    harness.background.clear()
    return harness


def slowest(harness, *operation, **arguments):
    """Return the longest duration of several calls, one of whose members stalls for 0.15 s."""
    harness.members[A].seconds = 0.15
    harness.served.clear()
    durations = []
    for _ in range(20):
        began = harness.now
        harness.run(*operation, **arguments)
        durations.append(harness.now - began)
    assert A in dict(harness.served)
    return max(durations)


@pytest.mark.parametrize(
    ("operation", "is_hedged"),
    [
        ((kv.get, "k"), True),
        ((kv.get, "k", 0, True), True),
        ((txn.commit, Txn().then(get_op("k"), get_op("l"))), True),
        ((kv.get_prefix, "k"), False),
        ((txn.commit, Txn().then(get_op("k", prefix=True))), False),
        ((txn.commit, Txn().then(get_op("k")).otherwise(put_op("k", "v"))), False),
        ((kv.put, "k", "v"), False),
        ((lease.grant, 60), False),
    ],
)
def test_only_small_reads_are_hedged(operation, is_hedged):
    assert (slowest(warm(), *operation) < 0.05) is is_hedged


class PerAttempt(Interceptor):
    per_attempt = True


@pytest.mark.parametrize("arguments", [{"hedge_ratio": 0}, {"policy": "round_robin"}])
def test_some_clients_never_hedge(arguments):
    assert slowest(warm(**arguments), kv.get, "k") == pytest.approx(0.15)


def test_a_hedge_that_wins_leaves_no_call_in_flight_and_counts_as_no_failure():
    harness = warm()
    slowest(harness, kv.get, "k")
    assert harness.channel.is_idle
    assert [view.failures for view in harness.channel.view().values()] == [0, 0, 0]


def test_a_failed_hedge_does_not_fail_the_call():
    harness = warm()
    harness.members[B].has_quorum = harness.members[C].has_quorum = False
    harness.members[A].seconds = 0.15
    assert [harness.run(kv.range_, "k").header.member_id for _ in range(10)] == [1] * 10


def test_a_client_with_a_per_attempt_interceptor_hedges():
    assert slowest(warm(interceptors=[PerAttempt()]), kv.get, "k") < 0.05


@pytest.mark.parametrize("seed", range(3))
def test_hedges_and_their_checks_add_at_most_five_percent(seed):
    harness, random = FakeMembersHarness(), Random(seed)
    harness.background.clear()
    for number in range(1, 1001):
        for member in harness.members.values():
            member.seconds = 0.02 if random.random() < 0.3 else 0.001
        harness.run(kv.get, "k")
        assert len(harness.background) + len(harness.served) - number <= 0.05 * number + 1
    assert len(harness.background) + len(harness.served) - 1000 > 25


@pytest.mark.parametrize("endpoint_timeout", [0.01, 60])
def test_a_held_write_waits_for_its_whole_timeout_and_is_not_sent(endpoint_timeout):
    harness = FakeMembersHarness()
    harness.is_electing = True
    for url in (A, C):
        harness.restart(url, Member(is_up=False))
    harness.call.options = harness.call.options._replace(endpoint_timeout=endpoint_timeout)
    with pytest.raises(NotSent, match="held because no member confirmed a leader") as caught:
        harness.run(kv.put, "k", "v")
    assert caught.value.is_held
    assert caught.value.elapsed_seconds == pytest.approx(5, abs=0.1)
    assert harness.served == []
