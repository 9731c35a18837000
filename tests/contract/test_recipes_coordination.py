"""Barriers, parties and run-once tasks."""

import pytest

from etcd_pinwheel import WaitTimedOut
from tests.support.contract import BRIEF, DEADLINE, TTL, granted_ttls
from tests.support.waiting import eventually


def test_barrier(etcd, background):
    barrier = etcd.barrier("b")
    assert barrier.hold()
    assert not barrier.hold()
    waiter = background(barrier.wait)
    with pytest.raises(WaitTimedOut):
        barrier.wait(timeout=BRIEF)
    assert not waiter.done()
    barrier.release()
    waiter.result(DEADLINE)


def test_barrier_opens_when_its_lease_ends(etcd):
    with etcd.lease(TTL) as lease:
        etcd.barrier("b").hold(lease=lease)
    etcd.barrier("b").wait(timeout=DEADLINE)


def test_double_barrier(etcd, background):
    first, second = (etcd.double_barrier("b", 2, ttl=TTL) for _ in range(2))
    entering = background(first.enter)
    assert eventually(lambda: granted_ttls(etcd, "b.barrier/")) == {TTL}
    assert not entering.done()
    second.enter()
    entering.result(DEADLINE)

    keys_inside = etcd.count("b.barrier/", prefix=True)
    leaving = background(first.leave)
    eventually(lambda: etcd.count("b.barrier/", prefix=True) < keys_inside)
    assert not leaving.done()
    second.leave()
    leaving.result(DEADLINE)


def test_double_barrier_timeout(etcd):
    with pytest.raises(WaitTimedOut):
        etcd.double_barrier("b", 2, ttl=TTL, timeout=BRIEF).enter()


def test_party(etcd):
    with etcd.party("p", "ann", ttl=TTL) as ann:
        bob = etcd.party("p", "bob", ttl=TTL).open()
        ann.sync()
        assert dict(ann.items()) == {ann.key: "ann", bob.key: "bob"}
        assert granted_ttls(etcd, "p.party/") == {TTL}
        bob.close()
        ann.wait_for(lambda members: list(members.values()) == ["ann"], timeout=DEADLINE)


def test_once_per_period(etcd, direct, work):
    ttls = []
    task = work(lambda leadership: ttls.append(granted_ttls(direct, leadership.key)))
    assert etcd.once("report", task, period="2026-01-01", ttl=TTL)
    assert not etcd.once("report", task, period="2026-01-01", ttl=TTL)
    assert etcd.once("report", task, period="2026-01-02", ttl=TTL)
    assert etcd.once("backup", task, period="2026-01-02", ttl=TTL)
    assert ttls == [{TTL}] * 3


def test_once_remembers_longer_periods_for_longer(etcd, work):
    etcd.once("hourly", work(lambda _: None), every="hour")
    etcd.once("monthly", work(lambda _: None), every="month")
    assert max(granted_ttls(etcd, "hourly")) < max(granted_ttls(etcd, "monthly"))


def test_once_runs_again_after_an_error(etcd, work):
    with pytest.raises(ZeroDivisionError):
        etcd.once("report", work(lambda _: 1 / 0), period="2026-01-01")
    assert etcd.once("report", work(lambda _: None), period="2026-01-01")
