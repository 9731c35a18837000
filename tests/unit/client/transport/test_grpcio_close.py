"""Closing a grpcio client neither hangs nor fails."""

import asyncio
import subprocess
import sys

import grpc.aio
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

    references = []
    monkeypatch.setattr(async_driver, "_watch", watch_forever)
    monkeypatch.setattr(grpc.aio, "init_grpc_aio", lambda: references.append(True))
    with LocalCluster(size=1) as first, LocalCluster(size=1) as second:
        etcd = AsyncClient(first.endpoints, transport="grpcio", timeout=TIMEOUT_SECONDS)
        await etcd.get("key")
        if closed_earlier:
            etcd.set_endpoints(second.endpoints)
            await eventually_async(lambda: any(each.handle is None for each in watchers))
        await asyncio.wait_for(etcd.close(), TIMEOUT_SECONDS)
    assert {task.done() for task in watchers.values()} == {True}
    assert references, "or freeing the last channel would wait for the pending watch"


def test_threads_that_inherit_their_context():
    """Free-threaded builds enable this by default."""
    script = """if True:
        import contextvars, sys
        from etcd_pinwheel import Client
        from etcd_pinwheel.client.process.threads import ClientThread

        with Client(sys.argv[1], transport="grpcio", timeout=60) as etcd:
            etcd.put("key", "value")

        user = contextvars.ContextVar("user", default="nobody")
        user.set("ann")
        thread = ClientThread(lambda: print(user.get()))
        thread.start()
        thread.join()
    """
    with LocalCluster(size=1) as cluster:
        options = ["-X", "thread_inherit_context=1", "-c", script, *cluster.endpoints]
        ended = subprocess.run(
            [sys.executable, *options], capture_output=True, text=True, check=True
        )
    assert (ended.stdout, ended.stderr) == ("nobody\n", "")
