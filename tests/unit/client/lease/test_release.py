"""A client releases its resources when a block exits and when the client is closed."""

import pytest

from etcd_pinwheel import (
    Client,
    NotSent,
)
from etcd_pinwheel.client.lease.release import RELEASE_SECONDS, RETRY_SECONDS, Backlog
from etcd_pinwheel.client.sync.release import ReleaseAll
from etcd_pinwheel.protos.errors import Code


class Thing:
    """A resource whose release is slow or fails."""

    def __init__(self, clock: list[float], seconds: float = 0.0, *, fails: bool = False) -> None:
        self._clock, self._seconds, self._fails = clock, seconds, fails
        self.allowed: float | None = None
        self.released = False

    def end_on_close(self, seconds: float) -> None:
        self.allowed = seconds
        self._clock[0] += min(self._seconds, seconds)
        if self._fails or self._seconds > seconds:
            raise NotSent("...", code=Code.UNAVAILABLE)
        self.released = True


def test_a_failed_release_does_not_stop_the_others() -> None:
    clock = [0.0]
    things = [Thing(clock, 0.1), Thing(clock, 0.1, fails=True), Thing(clock, 0.1)]
    ReleaseAll([thing.end_on_close for thing in things], 2.0, lambda: clock[0]).work()
    assert [thing.released for thing in things] == [True, False, True]


def test_all_releases_share_one_timeout() -> None:
    clock = [0.0]
    things = [Thing(clock, 1.5), Thing(clock, 1.5), Thing(clock, 1.5)]
    ReleaseAll([thing.end_on_close for thing in things], 2.0, lambda: clock[0]).work()
    assert [thing.allowed for thing in things] == [2.0, 0.5, None]
    assert clock == [2.0]


def test_the_backlog_runs_one_release_at_a_time() -> None:
    workers: list[int] = []
    backlog: Backlog[int] = Backlog(lambda: workers.append(1), max_seconds=5.0)
    assert backlog.timeout_seconds == RELEASE_SECONDS
    for number in range(3):
        backlog.add(number)
    assert workers == [1]
    assert backlog.timeout_seconds == RETRY_SECONDS, "the next release does not wait as long"
    assert list(backlog.tasks()) == [0, 1, 2]
    assert backlog.timeout_seconds == RELEASE_SECONDS
    backlog.add(3)
    assert workers == [1, 1]
    assert list(backlog.tasks()) == [3]
    assert Backlog(print, max_seconds=0.1).timeout_seconds == 0.1


def test_the_backlog_drops_impossible_releases() -> None:
    def begin() -> None:
        if not has_threads:
            raise RuntimeError("can't start new thread")

    has_threads = False
    backlog: Backlog[int] = Backlog(begin, max_seconds=5.0)
    with pytest.raises(RuntimeError):
        backlog.add(1)
    has_threads = True
    backlog.add(2)
    assert list(backlog.tasks()) == [2]


def test_slow_claims_leave_half_of_the_time_for_the_leases(monkeypatch):
    clock = [0.0]
    claim, lease = Thing(clock, 100.0), Thing(clock, 1.0)
    lease.is_kept = False
    client = Client("127.0.0.1:1")
    monkeypatch.setattr(client._caller, "now", lambda: clock[0])
    client._core.shared.claims[b"claim"] = claim
    client._core.shared.leases.add(lease)
    client.close(timeout=4)
    assert (claim.allowed, lease.allowed, lease.released) == (2.0, 2.0, True)
