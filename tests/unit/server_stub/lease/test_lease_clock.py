"""Leases do not expire while the server cannot answer."""

from etcd_pinwheel.server_stub.lease.clock import COUNTED_HEARTBEATS, LeaseClock
from etcd_pinwheel.server_stub.lease.lessor import Lessor
from tests.support.virtual_time import ManualClock

BEAT_SECONDS = 0.1


def test_time_counts_while_the_process_runs() -> None:
    time = ManualClock(100.0)
    clock = LeaseClock(time, BEAT_SECONDS)
    began = clock()
    for _ in range(50):
        time.now += BEAT_SECONDS
        clock.beat()
    time.now += BEAT_SECONDS / 2
    assert abs(clock() - began - 50.5 * BEAT_SECONDS) < 1e-9


def test_a_lease_survives_a_suspended_server() -> None:
    """The check for expired leases may run before the first beat and before client requests."""
    time = ManualClock(100.0)
    clock, lessor = LeaseClock(time, BEAT_SECONDS), Lessor(2)
    lessor.promote(clock(), 0.0)
    lessor.grant(1, 10, clock())
    time.now += 60.0
    assert lessor.expired(clock()) == []
    clock.beat()
    assert lessor.renew(1, clock()) == 10
    for _ in range(100 + COUNTED_HEARTBEATS):
        time.now += BEAT_SECONDS
        clock.beat()
    assert lessor.expired(clock()) == [1]
