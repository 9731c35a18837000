"""Stopping a source while its request fails."""

import asyncio

from etcd_pinwheel.client.errors import EtcdError
from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.sources.source import Source


class FailsWhenCanceled(Source):
    async def follow(self):
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            raise EtcdError("the client is closed") from None


def test_an_error_does_not_hide_a_cancellation():
    async def scenario():
        source = FailsWhenCanceled(None, Notes())
        task = asyncio.create_task(source.run_forever())
        await asyncio.sleep(0)
        task.cancel()
        await asyncio.sleep(0)
        return task.cancelled()

    assert asyncio.run(scenario())
