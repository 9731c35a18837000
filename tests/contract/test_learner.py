"""Learner promotion on a three-process cluster."""

from contextlib import contextmanager, suppress

import pytest

from etcd_pinwheel import LearnerCannotServe, Refused
from tests.support.contract import TRANSIENT, one_api
from tests.support.waiting import eventually


@pytest.fixture
def learner(cluster):
    member = cluster.add_learner()
    yield member
    member.kill()  # Otherwise remove() waits several seconds for it to exit.
    cluster.remove(member)


@contextmanager
def paused(*members):
    for member in members:
        member.pause()
    try:
        yield
    finally:
        for member in members:
            member.resume()


@one_api
def test_learner_promotion(connect, cluster, learner):
    voters = [member for member in cluster if member is not learner]
    etcd, at_learner = connect([each.endpoint for each in voters]), connect([learner.endpoint])
    status = at_learner.maintenance.status()
    learner_id = status.header.member_id

    def write(client, value):
        return client.put("k", value, timeout=1)

    def learners():
        return [member.id for member in etcd.members.list() if member.learner]

    def promote():
        # Refused until the learner has caught up, and again if a lost attempt has promoted it.
        with suppress(Refused, *TRANSIENT):
            etcd.members.promote(learner_id)
        return not learners()

    assert status.learner
    assert learners() == [learner_id]

    # A learner replicates the log, but serves only serializable reads.
    revision = eventually(lambda: write(etcd, "replicated"), ignoring=TRANSIENT).revision
    eventually(lambda: at_learner.maintenance.status().header.revision >= revision)
    assert at_learner.get("k", serializable=True).value == b"replicated"
    for request in (
        lambda: at_learner.get("k", timeout=0.2),
        lambda: at_learner.put("k", timeout=0.2),
    ):
        with pytest.raises((LearnerCannotServe, *TRANSIENT)):
            request()

    # A learner does not count toward the quorum: two of the four members can commit.
    leader = cluster.wait_for_leader()
    follower = next(member for member in voters if member is not leader)
    at_leader = connect([leader.endpoint])
    with paused(learner, follower):
        eventually(lambda: write(at_leader, "two of three voters"), ignoring=TRANSIENT)

    eventually(promote)
    eventually(lambda: not at_learner.maintenance.status().learner)
    result = eventually(lambda: write(at_learner, "promoted"), ignoring=(*TRANSIENT, Refused))
    assert result.header.member_id == learner_id
    assert at_learner.get("k").value == b"promoted"

    # With four voters, the same two members cannot commit until the new voter joins them.
    with paused(follower):
        with paused(learner), pytest.raises(TRANSIENT):
            at_leader.put("other", "two of four voters", timeout=0.3)
        eventually(lambda: write(at_leader, "three of four voters"), ignoring=TRANSIENT)
