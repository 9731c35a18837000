"""Which calls require a leader, and how a rejection is retried."""

import pytest

from etcd_pinwheel import LearnerCannotServe, NoLeader
from etcd_pinwheel.client.runtime.flow import REQUIRE_LEADER
from etcd_pinwheel.protos import errors, rpcs
from tests.support.client.scene import A, Scene
from tests.support.client.world import rejection


@pytest.mark.parametrize(
    ("policy", "rpc", "expected"),
    [
        ("health_aware", rpcs.KV_PUT, REQUIRE_LEADER),
        ("health_aware", rpcs.LEASE_LEASE_GRANT, REQUIRE_LEADER),
        ("health_aware", rpcs.AUTH_AUTHENTICATE, REQUIRE_LEADER),
        ("health_aware", rpcs.KV_RANGE, None),
        ("health_aware", rpcs.CLUSTER_MEMBER_PROMOTE, None),
        ("round_robin", rpcs.KV_PUT, None),
    ],
)
def test_proposals_of_health_aware_require_a_leader(policy, rpc, expected):
    scene = Scene(policy, A)
    scene.script(scene.call.invoke(rpc, rpc.request()), rpc.reply())
    assert scene.sent[0].metadata == expected


def test_a_read_requires_a_leader_after_a_slow_response():
    scene = Scene("health_aware", A)
    scene.attempt_seconds = 0.4
    for _ in range(2):
        scene.script(scene.get(), rpcs.KV_RANGE.reply())
    assert [each.metadata for each in scene.sent] == [None, REQUIRE_LEADER]


def test_the_backoff_stays_short_without_a_leader():
    scene = Scene("health_aware", A)
    with pytest.raises(NoLeader):
        scene.script(scene.get(), rejection(errors.NO_LEADER))
    assert max(scene.pauses) == pytest.approx(0.2, rel=0.1)


@pytest.mark.parametrize(("policy", "seconds"), [("health_aware", 3), ("round_robin", 0)])
def test_a_lone_learner_is_retried_only_briefly(policy, seconds):
    scene = Scene(policy, A)
    with pytest.raises(LearnerCannotServe) as caught:
        scene.script(scene.get(60), rejection(errors.NOT_SUPPORTED_FOR_LEARNER))
    assert caught.value.elapsed_seconds == pytest.approx(seconds, abs=0.3)
