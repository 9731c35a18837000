"""``keep_alive()`` takes over a lease that was granted earlier."""

from etcd_pinwheel.client.streams import lease
from etcd_pinwheel.protos.etcdserverpb import LeaseTimeToLiveResponse
from tests.support.client.scene import A, Scene


def test_the_deadline_follows_the_remaining_ttl_and_renewal_is_due_at_once(monkeypatch):
    scene = Scene("round_robin", A)
    monkeypatch.setattr(lease, "clock_that_counts_sleep", lambda: scene.now)
    requested_at = scene.now
    response = LeaseTimeToLiveResponse(ID=7, TTL=2, grantedTTL=60)
    grant, renewal = scene.play(lease.keep_alive(scene.call, 7)(), lambda _: response)
    assert (grant.id, grant.ttl) == (7, 60)
    assert (renewal.deadline, renewal.next_send) == (requested_at + 2, requested_at)
