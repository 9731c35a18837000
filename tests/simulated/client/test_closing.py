"""The resources that remain after ``close()``."""

import asyncio

import pytest

from tests.support.faults.simulated import followers, simulated, warm

pytestmark = simulated


@pytest.mark.xfail(
    strict=True, raises=AssertionError, reason="a stream that ends restarts the balancer's timer"
)
async def test_closing_with_an_open_watch_and_a_dead_member_leaves_no_timer(cluster, etcd):
    before = cluster.app.resources()
    await warm(etcd)
    await etcd.watch("k").open()
    followers(cluster)[0].kill()
    await asyncio.sleep(0.5)
    await etcd.close()
    assert cluster.app.resources() == before
