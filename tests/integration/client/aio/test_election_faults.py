"""Elections survive broken connections, compactions and restarts.

Tests that cite an issue check a problem that other clients had with elections: python-etcd3's,
unless another repository is named.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

import pytest

from etcd_pinwheel import CallError, Client, WaitTimedOut
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
SOON = 30.0
SHORT = 0.3
TTL = 60


@pytest.fixture
def in_thread() -> Iterator[Callable[[Callable[[], Any]], Future[Any]]]:
    """Run a function on another thread, in parallel to the test."""
    with ThreadPoolExecutor(4) as pool:
        yield pool.submit


def candidates(client: Any, count: int) -> None:
    """Wait until there are this many candidates."""
    with client.watch("job/", prefix=True) as watch:
        while client.count("job/", prefix=True) != count:
            watch.next_event(SOON)


@contextmanager
def reign(client: Any, value: str) -> Iterator[Any]:
    with client.election("job").campaign(value, ttl=TTL) as leadership:
        yield leadership


def test_an_observer_misses_no_leader_over_broken_connections(
    proxy: FaultProxy, connect: Connect, direct: Client
) -> None:
    expected: list[bytes | None] = [None]
    with connect([proxy.endpoint]).election("job").observe() as leaders:
        for number in range(6):
            with reign(direct, f"{number} a") as leadership:
                proxy.cut()
                leadership.proclaim(f"{number} b")
            expected += [f"{number} a".encode(), f"{number} b".encode(), None]
        seen = [leaders.next_leader(SOON) for _ in expected]
        assert [leader and leader.value for leader in seen] == expected
        with pytest.raises(WaitTimedOut):
            leaders.next_leader(SHORT)


def test_an_observer_continues_after_a_compaction(
    proxy: FaultProxy, connect: Connect, direct: Client
) -> None:
    """#134: an endless loop, or no more events."""
    client = connect([proxy.endpoint])
    with client.election("job").observe() as leaders:
        assert leaders.next_leader(SOON) is None
        proxy.refuse()
        with reign(direct, "unseen"):
            pass
        with reign(direct, "seen"):
            direct.compact(direct.put("k", "v").revision)
            proxy.heal()
            assert leaders.next_leader(SOON).value == b"seen"
        assert leaders.next_leader(SOON) is None


def test_a_leader_and_a_candidate_continue_after_a_compaction(
    proxy: FaultProxy, connect: Connect, direct: Client, in_thread: Any
) -> None:
    client = connect([proxy.endpoint], reconnect_backoff_max=0.2)
    with client.election("job").campaign("a", ttl=TTL) as leadership:
        waiting = in_thread(client.election("job").campaign("b", ttl=TTL).open)
        candidates(direct, 2)
        for _ in range(3):
            proxy.refuse()
            direct.compact(direct.put("k", "v").revision)
            proxy.heal()
            client.put("k", "w", timeout=SOON, retry="at_least_once")
        assert not leadership.lost.is_set()
        assert not waiting.done()
        leadership.resign()
        waiting.result(SOON).resign()


def test_a_resignation_that_fails_succeeds_after_the_outage(
    proxy: FaultProxy, connect: Connect, direct: Client
) -> None:
    client = connect([proxy.endpoint], reconnect_backoff_max=0.2)
    with client.lease(ttl=TTL) as lease:
        leadership = client.election("job").campaign("a", lease=getattr(lease, "_inner", lease))
        leadership.open()
        proxy.refuse()
        with pytest.raises(CallError):
            leadership.resign(timeout=SHORT)
        proxy.heal()
        candidates(direct, 0)
        assert not lease.lost.is_set()


def test_closing_the_client_ends_the_leaderships_background_work(
    proxy: FaultProxy, connect: Connect, direct: Client, set_timeout: Any
) -> None:
    client = connect([proxy.endpoint])
    lease = client.lease(ttl=TTL)
    lease.open()
    leadership = client.election("job").campaign("a", lease=getattr(lease, "_inner", lease))
    leadership.open()
    set_timeout(client, SHORT)
    proxy.refuse()
    with pytest.raises(CallError):
        leadership.__exit__(None, None, None)
    client.close()
    assert direct.count("job/", prefix=True) == 1, "because the lease lives on"


def test_the_queue_stays_the_same_when_the_server_restarts(
    own_server: LocalMember, connect: Connect, in_thread: Any
) -> None:
    """microsoft/etcd3#176: two leaders, or none, after a restart."""
    client = connect([own_server.endpoint], reconnect_backoff_max=0.2)
    with client.election("job").observe() as leaders:
        assert leaders.next_leader(SOON) is None
        with client.election("job").campaign("a", ttl=TTL) as leadership:
            assert leaders.next_leader(SOON).value == b"a"
            waiting = in_thread(client.election("job").campaign("b", ttl=TTL).open)
            candidates(client, 2)
            own_server.kill()
            own_server.restart()
            leadership.proclaim("still a", timeout=SOON)
            assert leaders.next_leader(SOON).value == b"still a"
            assert not leadership.lost.is_set()
            assert not waiting.done()
        successor = waiting.result(SOON)
        assert leaders.next_leader(SOON).value == b"b"
        successor.resign()
        assert leaders.next_leader(SOON) is None
