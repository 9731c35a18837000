"""More leases than one keep-alive stream can renew through a distant follower."""

from collections.abc import Callable
from typing import Any

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.client.process.clock import clock_that_counts_sleep
from etcd_pinwheel.server_stub.local import FaultProxy, LocalCluster
from tests.support.plugins.servers import BINARIES, QUICK
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

STABLE_LEADER = "--election-timeout=4000"
LEASES, TTL = 100, 24
ROUND_TRIP_SECONDS = 0.3
"""One stream would take longer than the TTL to renew every lease."""


@pytest.mark.slow
def test_leases_behind_a_distant_follower_survive_a_broken_connection(
    server_kind: str, connect: Callable[..., Any]
) -> None:
    with LocalCluster(
        QUICK, STABLE_LEADER, size=2, partitions=True, binary=BINARIES[server_kind]
    ) as cluster:
        leader = cluster.wait_for_leader()
        follower = next(member for member in cluster if member is not leader)
        with FaultProxy(follower.endpoint) as proxy, Client(leader.endpoint) as direct:
            client = connect([proxy.endpoint], timeout=TTL)
            leases = [client.lease(TTL).open() for _ in range(LEASES)]
            cluster.delay(leader, follower, ROUND_TRIP_SECONDS / 2)
            proxy.cut()
            cut_at = clock_that_counts_sleep()
            renewals = [each._keeper.renewal for each in leases]
            eventually(lambda: all(each.renewed_at > cut_at for each in renewals), TTL)
            assert sum(view.streams for view in client.endpoints.values()) > 1
            assert not any(lease.lost.is_set() for lease in leases)
            assert len(direct.leases.list()) == LEASES
            cluster.delay(leader, follower, 0)
            client.close()
            eventually(lambda: not client._core.for_leases()[1]._attempts, TTL)
