"""The stream that a snapshot arrives on."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator

from ....protos.etcdserverpb import SnapshotRequest
from ....protos.rpcs import MAINTENANCE_SNAPSHOT
from ...operations.snapshot import SnapshotReceiver
from ...runtime.flow import CallFailed
from ...streams.snapshot_source import SnapshotAttempt, SnapshotSource
from .streams import AsyncCore


async def chunks(
    core: AsyncCore,
    receiver: SnapshotReceiver,
    endpoint: str | None,
    timeout: float | None,
) -> AsyncGenerator[bytes, None]:
    """Yield a snapshot's bytes, from the first endpoint that begins to send them."""
    core.begin()
    source = SnapshotSource(core.call, endpoint, timeout)
    while True:
        attempt = SnapshotAttempt(core.call)
        subchannel = await core.run(source.place(attempt))
        failed: CallFailed | None = None
        loop = asyncio.get_running_loop()
        patience = loop.call_later(source.begin_seconds, attempt.cancel_unless_begun)
        try:
            attempt.attach(subchannel, attempt.cancel_if_client_closed, picked=source.is_picked)
            attempt.stream = stream = subchannel.connection.stream(
                MAINTENANCE_SNAPSHOT,
                attempt.metadata(),
                source.left_seconds,
                only=SnapshotRequest(),
            )
            async for response in stream:
                patience.cancel()
                attempt.answered()
                yield receiver.receive(response)
        except CallFailed as error:
            failed = attempt.own_failure or error.with_traceback(None)
        finally:
            patience.cancel()
            attempt.cancel()
            attempt.stream = stream = None  # a call that is kept keeps its channel from ending
            ended = attempt.finish(failed)
        if ended is None:
            return
        await core.run(source.prepare_retry(ended, receiver.received_bytes))
