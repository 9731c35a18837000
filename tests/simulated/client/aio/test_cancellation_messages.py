"""A cancellation keeps its message, by which anyio's scopes recognize their own."""

import asyncio

import pytest

from tests.support.faults.simulated import PROMPT, simulated, warm

pytestmark = simulated(size=1)

CALLS = {
    "get": lambda etcd: etcd.get("k"),
    "put": lambda etcd: etcd.put("k", "v"),
    "update": lambda etcd: etcd.update("k", lambda _: "v"),
    "watch": lambda etcd: etcd.watch("k").open(),
    "lease": lambda etcd: etcd.lease(5).open(),
    "lock": lambda etcd: etcd.lock("door").open(),
    "take": lambda etcd: etcd.queue("jobs").take(ttl=5).open(),
    "once": lambda etcd: etcd.once("job", print),
}


@pytest.mark.parametrize("seconds", [PROMPT / 100, 2], ids=["at_once", "overdue"])
@pytest.mark.parametrize("name", CALLS)
async def test_a_canceled_call_raises_the_message(etcd_cluster, etcd, name, seconds):
    async def call():
        with pytest.raises(asyncio.CancelledError, match="scope 7"):
            await CALLS[name](etcd)

    await warm(etcd)
    etcd_cluster[0].pause()
    task = asyncio.create_task(call())
    await asyncio.sleep(seconds)
    task.cancel("scope 7")
    await task
