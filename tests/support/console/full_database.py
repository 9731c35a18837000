"""Clusters with a small quota, for tests of the recovery from a NOSPACE alarm."""

from __future__ import annotations

import pytest

from etcd_pinwheel.client.errors import NoSpace
from tests.support.waiting import wait_until

from .served_console import new_cluster

QUOTA_BYTES = 2 << 20


def small_cluster(make, size):
    """Return a cluster with a 2 MiB quota. Several members keep their leader through a stall."""
    steady = ("--heartbeat-interval=250", "--election-timeout=4000") if size > 1 else ()
    return new_cluster(make, f"--quota-backend-bytes={QUOTA_BYTES}", *steady, size=size)


def fill(etcd, *, keys=1):
    """Write to this many keys in turn until etcd raises the NOSPACE alarm.

    With one key, the database consists of history, which compaction can discard.
    """

    def write():
        for n in range(2000):
            etcd.put(f"ballast/{n % keys}", "x" * 100_000, timeout=60)

    with pytest.raises(NoSpace):
        write()
    assert wait_until(lambda: etcd.maintenance.alarms(), 60)
