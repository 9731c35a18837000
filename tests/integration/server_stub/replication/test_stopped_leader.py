"""A leader whose process is paused for longer than an election takes, and then resumes.

It believes that no time has passed: that it leads, that its reads are up to date, and then, all at
once, that every lease has run out (etcd issues 12528, 15247, 20418, 21417).
"""

import threading
from collections.abc import Iterator

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.client.errors import EtcdError
from etcd_pinwheel.server_stub.local import LocalCluster

pytestmark = pytest.mark.process

TTL_SECONDS = 8


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    with LocalCluster("--heartbeat-interval=50", "--election-timeout=500", processes=True) as made:
        yield made


def others_of(cluster: LocalCluster, member: object) -> list[str]:
    return [each.endpoint for each in cluster if each is not member]


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("round_number", range(3))
def test_a_resumed_leader_serves_no_stale_reads(cluster: LocalCluster, round_number: int) -> None:
    """The read is waiting in its socket when it wakes up."""
    stopped = cluster.wait_for_leader()
    with (
        Client([stopped.endpoint], timeout=30) as there,
        Client(others_of(cluster, stopped), timeout=30) as elsewhere,
    ):
        elsewhere.put("k", "old", retry="exactly_once")
        assert there.get("k").value == b"old"
        stopped.pause()
        cluster.wait_for_leader(other_than=stopped)
        elsewhere.put("k", "new", retry="exactly_once")
        seen: list[bytes | None] = []

        def read() -> None:
            try:
                seen.append(there.get("k").value)
            except EtcdError:
                seen.append(None)

        readers = [threading.Thread(target=read) for _ in range(8)]
        for reader in readers:
            reader.start()
        stopped.resume()
        for reader in readers:
            reader.join(60)
        assert len(seen) == len(readers)
        assert set(seen) <= {b"new", None}
        assert there.get("k").value == b"new"


def test_a_resumed_leader_revokes_no_lease_that_its_successor_renews(cluster: LocalCluster) -> None:
    stopped = cluster.wait_for_leader()
    with (
        Client(others_of(cluster, stopped), timeout=30) as etcd,
        etcd.lease(ttl=TTL_SECONDS) as lease,
    ):
        etcd.put("k", "v", lease=lease, retry="exactly_once")
        stopped.pause()
        cluster.wait_for_leader(other_than=stopped)
        assert not lease.lost.wait(TTL_SECONDS + 1)  # expired by the old leader's clock
        stopped.resume()
        assert not lease.lost.wait(TTL_SECONDS / 2)  # longer than a renewal interval
        assert etcd.get("k").value == b"v"
        with Client([stopped.endpoint], timeout=30) as there:
            assert there.get("k").value == b"v"
