"""A short run of the benchmark of idle clients."""

import pytest

from benchmarks.client.idle import measure_async, measure_blocking
from benchmarks.support.real_etcd import etcd_binary
from etcd_pinwheel.server_stub.local import LocalCluster


@pytest.mark.process
@pytest.mark.real_etcd
@pytest.mark.parametrize("measure", [measure_async, measure_blocking])
def test_both_sides_are_measured(measure):
    with LocalCluster(binary=etcd_binary()) as cluster:
        cost = measure(cluster.endpoints, "health_aware", clients=5, seconds=3)
    assert cost.etcd > 0
    assert cost.clients > 0
