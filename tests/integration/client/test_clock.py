"""Timeouts still expire when an application's test freezes the time."""

from typing import Any

import pytest
from freezegun import freeze_time

from etcd_pinwheel import WaitTimedOut

pytestmark = pytest.mark.release_independent


@pytest.mark.process
def test_timeouts_expire_while_a_test_has_frozen_the_clock(etcd: Any) -> None:
    with freeze_time("2030-01-01", real_asyncio=True):
        etcd.put("k", "v")
        with etcd.watch("k") as watch, etcd.lock("door", ttl=10) as lock:
            with pytest.raises(WaitTimedOut):
                watch.next_event(timeout=0.1)
            assert not lock.lost.wait(0.1)
