"""A leader failure in a real ZooKeeper ensemble."""

import pytest

from benchmarks.operations.zookeeper import servers
from benchmarks.operations.zookeeper.systems import with_zookeeper


@pytest.mark.process
@pytest.mark.skipif(not servers.JAR.exists(), reason="needs Debian's package zookeeper")
def test_an_ensemble_of_zookeeper_loses_its_leader() -> None:
    with servers.zookeeper(3) as started, with_zookeeper(started.endpoints) as system:
        system.put("before")
        started.kill_leader()
        system.put_with_retries("after")
        assert b"after" in system.get_linearizable()  # type: ignore[operator]
        started.restore()
