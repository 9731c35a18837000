"""Adding a real etcd to a local cluster in which a member lags."""

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalCluster
from tests.support.real_etcds import ETCD

pytestmark = [pytest.mark.process, pytest.mark.real_etcd]


@pytest.mark.slow
def test_every_member_knows_a_new_etcd_before_it_starts():
    with LocalCluster(partitions=True) as cluster:
        leader = cluster.wait_for_leader()
        lagging = next(member for member in cluster if member is not leader)
        with Client([lagging.endpoint]) as etcd:
            assert len(etcd.members.list(serializable=True)) == 3
            cluster.delay(leader, lagging, 0.2)
            cluster.add_learner(binary=ETCD, start=False)
            assert len(etcd.members.list(serializable=True)) == 4
