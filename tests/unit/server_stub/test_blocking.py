"""Cancellation of blocking work that runs in a thread."""

import asyncio
import threading

import pytest

from etcd_pinwheel.server_stub.blocking import in_thread


@pytest.mark.parametrize("cancellations", [1, 3])
async def test_cancellation_waits_for_the_thread(cancellations):
    release, cancelled = threading.Event(), threading.Event()
    task = asyncio.ensure_future(in_thread(release.wait, cancelled=cancelled))
    try:
        await asyncio.sleep(0)
        for _ in range(cancellations):
            task.cancel()
            for _ in range(5):
                await asyncio.sleep(0)
        assert cancelled.is_set()
        assert not task.done()
    finally:
        release.set()
    with pytest.raises(asyncio.CancelledError):
        await task
