"""The console's read-only view of a client."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from etcd_pinwheel import AsyncClient, ClientClosed
from etcd_pinwheel.console import reader


@pytest.mark.parametrize("cancellations", [1, 2, 3])
async def test_a_canceled_examination_closes_its_client(
    console_cluster, monkeypatch, cancellations
):
    """The only thread is busy, so ``close`` is still queued when later cancellations arrive."""
    loop = asyncio.get_running_loop()
    loop.set_default_executor(ThreadPoolExecutor(max_workers=1))
    examined, finish = loop.create_future(), threading.Event()

    def slow_examination(etcd, **options):
        etcd.get("key")
        loop.call_soon_threadsafe(examined.set_result, etcd)
        finish.wait(60)

    monkeypatch.setattr(reader, "examine", slow_examination)
    async with AsyncClient(console_cluster.endpoints) as etcd:
        examining = asyncio.create_task(reader.Reader(etcd).examine())
        with await examined as doctors_client:
            for _ in range(cancellations):
                examining.cancel()
                for _ in range(5):  # lets the cancellation reach the executor's queue
                    await asyncio.sleep(0)
            finish.set()
            with pytest.raises(asyncio.CancelledError):
                await examining
            await asyncio.to_thread(lambda: None)  # runs after everything that was queued

            with pytest.raises(ClientClosed):
                doctors_client.get("key")
