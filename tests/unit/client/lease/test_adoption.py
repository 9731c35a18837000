"""The first deadline of a lease that is granted, or taken over by ``keep_alive()``."""

import pytest

from etcd_pinwheel.client.lease import opening as lease
from etcd_pinwheel.client.runtime.flow import AttemptFailed
from etcd_pinwheel.protos.errors import NO_LEADER
from etcd_pinwheel.protos.etcdserverpb import LeaseGrantResponse, LeaseTimeToLiveResponse
from tests.support.client.harness import A, ClientHarness
from tests.support.virtual_time import time_from


@pytest.fixture
def harness():
    harness = ClientHarness("round_robin", A)
    with time_from(lambda: harness.now):
        yield harness


def test_the_deadline_follows_the_remaining_ttl_and_renewal_is_due_at_once(harness):
    requested_at = harness.now
    response = LeaseTimeToLiveResponse(ID=7, TTL=2, grantedTTL=60)
    grant, renewal = harness.run_flow(lease.keep_alive(harness.call, 7)(), lambda _: response)
    assert (grant.id, grant.ttl) == (7, 60)
    assert (renewal.deadline, renewal.next_send) == (requested_at + 2, requested_at)


@pytest.mark.parametrize(
    ("opening", "response"),
    [
        (lease.lease, LeaseGrantResponse(ID=7, TTL=7)),
        (lease.keep_alive, LeaseTimeToLiveResponse(ID=7, TTL=7, grantedTTL=60)),
    ],
)
def test_the_deadline_counts_from_the_attempt_that_succeeded(harness, opening, response):
    """A call that outlasts the TTL must not return a lease that already counts as lost."""
    harness.attempt_seconds = 3.0
    failure = AttemptFailed(NO_LEADER.code, NO_LEADER.text)
    flow = opening(harness.call, 7, timeout=60)()
    _, renewal = harness.script(flow, failure, failure, failure, response)
    assert renewal.deadline == pytest.approx(harness.now - 3.0 + 7)
