"""Failover behind one TCP load balancer. tests/simulated covers the timing."""

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalCluster
from tests.support.client.forwarder import Forwarder
from tests.support.plugins.servers import BINARIES

pytestmark = pytest.mark.process

WAIT_SECONDS = 30


def test_a_watch_and_requests_leave_a_hung_member(connect):
    with LocalCluster(binary=BINARIES["etcd"]) as cluster:
        leader = cluster.wait_for_leader()
        hung = next(each for each in cluster if each is not leader)
        with Forwarder(hung.endpoint) as balancer, Client(leader.endpoint) as writer:
            # Without keepalive pings, only the policy can detect the hung member
            etcd = connect(balancer.endpoint, keepalive_time=None, timeout=WAIT_SECONDS)
            with etcd.watch("k") as watch:
                hung.pause()
                balancer.target = leader.endpoint
                writer.put("k", "v", retry="at_least_once", timeout=WAIT_SECONDS)
                assert watch.next_event(WAIT_SECONDS).text == "v"
                assert etcd.get("k").text == "v"
            assert list(etcd.endpoints) == [f"http://{balancer.endpoint}"]
