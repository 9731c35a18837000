"""The resources that remain after ``close()``."""

import asyncio

from tests.support.faults.simulated import followers, simulated, warm

pytestmark = simulated


async def test_closing_with_an_open_watch_and_a_dead_member_leaves_no_timer(cluster, etcd):
    before = cluster.app.resources()
    await warm(etcd)
    await etcd.watch("k").open()
    followers(cluster)[0].kill()
    await asyncio.sleep(0.5)
    await etcd.close()
    assert cluster.app.resources() == before
