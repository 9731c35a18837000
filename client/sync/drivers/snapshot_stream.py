"""The stream that a snapshot arrives on."""

from __future__ import annotations

import threading
from collections.abc import Generator

from ....protos.etcdserverpb import SnapshotRequest
from ....protos.rpcs import MAINTENANCE_SNAPSHOT
from ...operations.snapshot import SnapshotReceiver
from ...runtime.flow import CallFailed
from ...runtime.interrupts import ShieldedGenerator
from ...runtime.threads import wait_seconds
from ...streams.snapshot_source import SnapshotAttempt, SnapshotSource
from .streams import SyncCore


def chunks(
    core: SyncCore,
    receiver: SnapshotReceiver,
    endpoint: str | None,
    timeout: float | None,
) -> ShieldedGenerator[bytes]:
    """Yield a snapshot's bytes, from the first endpoint that begins to send them."""
    return ShieldedGenerator(_chunks(core, receiver, endpoint, timeout))


def _chunks(
    core: SyncCore,
    receiver: SnapshotReceiver,
    endpoint: str | None,
    timeout: float | None,
) -> Generator[bytes, None, None]:
    core.begin()
    source = SnapshotSource(core.call, endpoint, timeout)
    while True:
        attempt = SnapshotAttempt(core.call)
        subchannel = core.run(source.place(attempt))
        failed: CallFailed | None = None
        patience = threading.Timer(wait_seconds(source.begin_seconds), attempt.cancel_unless_begun)
        patience.daemon = True
        try:
            attempt.attach(subchannel, attempt.cancel_if_client_closed, picked=source.is_picked)
            attempt.stream = stream = subchannel.connection.stream(
                MAINTENANCE_SNAPSHOT,
                attempt.metadata(),
                source.left_seconds,
                only=SnapshotRequest(),
            )
            patience.start()
            for response in stream:
                _stop(patience)
                attempt.answered()
                yield receiver.receive(response)
        except CallFailed as error:
            failed = attempt.own_failure or error.with_traceback(None)
        finally:
            patience.cancel()
            attempt.cancel()
            ended = attempt.finish(failed)
            _stop(patience)
        if ended is None:
            return
        core.run(source.prepare_retry(ended, receiver.received_bytes))


def _stop(timer: threading.Timer) -> None:
    """Cancel a timer and wait for its thread, which could otherwise outlive the client."""
    timer.cancel()
    if timer.is_alive():
        timer.join()
