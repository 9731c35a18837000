"""The counts of writes that the channel holds while the leader is in doubt."""

import pytest

from etcd_pinwheel import HeldWrites, NoLeader, NotSent
from etcd_pinwheel.client.operations import kv
from tests.support.client.fake_members import URLS, A, FakeMembersHarness, Member


@pytest.fixture
def leaderless():
    """Return a client that has lost a connection, in a cluster that cannot confirm its leader."""
    harness = FakeMembersHarness()
    harness.is_electing = True
    harness.restart(A, Member(is_up=False))
    return harness


def test_a_write_counts_once_however_long_it_is_held(leaderless):
    with pytest.raises(NotSent, match="the write was held"):
        leaderless.run(kv.put, "k", "v")
    assert leaderless.channel.held_writes() == HeldWrites(current=0, total=1)


def test_a_write_is_current_until_it_is_canceled(leaderless):
    write = kv.put(leaderless.call, "k", "v")
    next(write)
    assert leaderless.channel.held_writes() == HeldWrites(current=1, total=1)
    write.close()
    assert leaderless.channel.held_writes() == HeldWrites(current=0, total=1)


def test_a_healthy_cluster_holds_no_writes():
    harness = FakeMembersHarness()
    harness.run(kv.put, "k", "v")
    assert harness.channel.held_writes() == HeldWrites()


@pytest.mark.parametrize("policy", ["health_aware", "round_robin"])
def test_waiting_for_a_connection_is_not_a_hold(policy):
    harness = FakeMembersHarness({url: Member(is_up=False) for url in URLS}, policy=policy)
    with pytest.raises(NotSent):
        harness.run(kv.put, "k", "v")
    assert harness.channel.held_writes() == HeldWrites()


def test_a_write_is_not_held_without_a_check_that_could_release_it():
    harness = FakeMembersHarness({url: Member(has_quorum=False) for url in URLS})
    harness.restart(A, Member(is_up=False))
    with pytest.raises(NoLeader):
        harness.run(kv.put, "k", "v")
    assert harness.channel.held_writes() == HeldWrites()
