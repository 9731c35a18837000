"""Local clusters in a thread that runs an event loop, as notebooks and Playwright have it."""

import threading

from etcd_pinwheel.server_stub.local import LocalCluster


async def test_a_cluster_closes_and_leaves_no_thread():
    before = set(threading.enumerate())
    with LocalCluster(size=1):
        new = set(threading.enumerate()) - before
        (own,) = (each for each in new if each.name == "local-cluster")
    assert not own.is_alive()
