"""Clusters with a small quota, for tests of the recovery from a NOSPACE alarm."""

import pytest

from etcd_pinwheel.client.errors import NoSpace
from tests.support.waiting import eventually

from .served_console import new_cluster

QUOTA_BYTES = 2 << 20


def small_cluster(server_kind, size, quota_bytes=QUOTA_BYTES):
    """Return a cluster with a small quota. Several members keep their leader through a stall."""
    steady = ("--heartbeat-interval=250", "--election-timeout=4000") if size > 1 else ()
    return new_cluster(server_kind, f"--quota-backend-bytes={quota_bytes}", *steady, size=size)


def fill(etcd):
    """Overwrite one key until its history fills the database and etcd raises NOSPACE."""

    def write():
        for _ in range(2000):
            etcd.put("ballast", "x" * 100_000, timeout=60)

    with pytest.raises(NoSpace):
        write()
    eventually(lambda: etcd.maintenance.alarms(), 60)
