"""The calls that require a leader, and the retry of a rejection."""

import pytest

from etcd_pinwheel import LearnerCannotServe, NoLeader
from etcd_pinwheel.client.runtime.flow import REQUIRE_LEADER
from etcd_pinwheel.protos import errors, rpcs
from tests.support.client.fake_members import rejection
from tests.support.client.harness import A, ClientHarness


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
    harness = ClientHarness(policy, A)
    harness.script(harness.call.invoke(rpc, rpc.request()), rpc.reply())
    assert harness.sent[0].metadata == expected


def test_the_backoff_stays_short_without_a_leader():
    harness = ClientHarness("health_aware", A)
    with pytest.raises(NoLeader):
        harness.script(harness.get(), rejection(errors.NO_LEADER))
    assert max(harness.pauses) == pytest.approx(0.2, rel=0.1)


@pytest.mark.parametrize(("policy", "seconds"), [("health_aware", 3), ("round_robin", 0)])
def test_a_lone_learner_is_retried_only_briefly(policy, seconds):
    harness = ClientHarness(policy, A)
    with pytest.raises(LearnerCannotServe) as caught:
        harness.script(harness.get(60), rejection(errors.NOT_SUPPORTED_FOR_LEARNER))
    assert caught.value.elapsed_seconds == pytest.approx(seconds, abs=0.3)
