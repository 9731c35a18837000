"""Elections on a three-member cluster when a member is killed.

The killed member is the one that serves the client's streams.
"""

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from etcd_pinwheel.server_stub.local import AnyMember, LocalCluster
from tests.support.real_etcds import ETCD
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
WAIT_SECONDS = 40.0
TTL = 20


def real_etcds() -> LocalCluster:
    return LocalCluster("--unsafe-no-fsync", size=3, binary=ETCD)


def in_this_process() -> LocalCluster:
    return LocalCluster("--unsafe-no-fsync", size=3)


@pytest.fixture(scope="module", params=[real_etcds, in_this_process])
def clusters(request: pytest.FixtureRequest) -> Iterator[LocalCluster]:
    """The cluster of one kind of server, started once."""
    with request.param() as cluster:
        yield cluster


@pytest.fixture
def cluster(clusters: LocalCluster) -> LocalCluster:
    """The cluster, with all members running."""
    clusters.start()
    clusters.wait_for_leader()
    return clusters


def carrier(cluster: LocalCluster, client: Any) -> AnyMember:
    """Return a member that serves the client's streams.

    Just after a failover there may be none, until the client is connected to the next member.
    """
    found: list[AnyMember] = []

    def carried() -> bool:
        urls = [url for url, view in client.endpoints.items() if view.streams]
        found[:] = [each for each in cluster if f"http://{each.endpoint}" in urls]
        return bool(found)

    eventually(carried, message=lambda: client.endpoints)
    return found[0]


@pytest.mark.slow
def test_the_queue_stays_the_same_when_a_member_dies(
    cluster: LocalCluster, connect: Connect, election: str
) -> None:
    """The leader still leads, the next candidate still waits, the observer misses nothing."""
    settings = {"timeout": WAIT_SECONDS, "reconnect_backoff_max": 0.5}
    one, other, third = (connect(cluster.endpoints, **settings) for _ in range(3))
    with third.election(election).observe() as leaders, ThreadPoolExecutor(1) as pool:
        assert leaders.next_leader(WAIT_SECONDS) is None
        with one.election(election).campaign("first", ttl=TTL) as first:
            assert leaders.next_leader(WAIT_SECONDS).value == b"first"
            waiting = pool.submit(other.election(election).campaign("second", ttl=TTL).open)
            with third.watch(f"{election}/", prefix=True) as watch:
                while third.count(f"{election}/", prefix=True) != 2:
                    watch.next_event(WAIT_SECONDS)
            killed = carrier(cluster, third)
            killed.kill()
            cluster.wait_for_leader()
            first.proclaim("still the first")
            assert leaders.next_leader(WAIT_SECONDS).value == b"still the first"
            cluster.start()
            cluster.wait_for_leader()
            carrier(cluster, other).kill()
            cluster.wait_for_leader()
            assert not first.lost.is_set()
            assert not waiting.done()
            first.proclaim("the first to the end")
        second = waiting.result(WAIT_SECONDS)
        assert second.fence > first.fence
        seen = [leaders.next_leader(WAIT_SECONDS).value for _ in range(2)]
        assert seen == [b"the first to the end", b"second"]
        second.resign()
        assert leaders.next_leader(WAIT_SECONDS) is None
    assert one.count(f"{election}/", prefix=True) == 0


@pytest.fixture
def election(request: pytest.FixtureRequest) -> str:
    """The name of this test's own election."""
    return f"job {request.node.name}"
