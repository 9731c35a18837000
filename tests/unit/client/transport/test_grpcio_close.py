"""Closing an async client does not depend on gRPC's notification that a channel has shut down."""

import asyncio

import pytest

from etcd_pinwheel import AsyncClient
from etcd_pinwheel.client.transport.grpcio import async_driver
from etcd_pinwheel.testing import LocalCluster
from tests.support.waiting import TIMEOUT_SECONDS, eventually_async


@pytest.mark.parametrize("closed_earlier", [False, True])
async def test_close_ends_a_watcher_that_is_never_notified(closed_earlier, monkeypatch):
    watch, watchers = async_driver._watch, {}

    async def watch_forever(subchannel, *arguments):
        watchers[subchannel] = asyncio.current_task()
        await watch(subchannel, *arguments)
        await asyncio.Event().wait()

    monkeypatch.setattr(async_driver, "_watch", watch_forever)
    with LocalCluster(size=1) as first, LocalCluster(size=1) as second:
        etcd = AsyncClient(first.endpoints, transport="grpcio", timeout=TIMEOUT_SECONDS)
        await etcd.get("key")
        if closed_earlier:
            etcd.set_endpoints(second.endpoints)
            await eventually_async(lambda: any(each.handle is None for each in watchers))
        await asyncio.wait_for(etcd.close(), TIMEOUT_SECONDS)
    assert {task.done() for task in watchers.values()} == {True}
