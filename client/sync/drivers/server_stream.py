"""The driver of a stream with a single request, such as a snapshot."""

from collections.abc import Callable, Generator

from google.protobuf.message import Message

from ....protos.rpc import Rpc
from ...arguments import Duration
from ...process.daemon import Timer
from ...process.interrupts import ShieldedGenerator
from ...process.threads import wait_seconds
from ...runtime.flow import AttemptFailed
from ...streams.server_stream import Prepare, ServerStreamAttempt, ServerStreamSource
from .core import SyncCore


def responses[Request: Message, Reply: Message, T](
    core: SyncCore,
    rpc: Rpc[Request, Reply],
    request: Request,
    endpoint: str | None,
    timeout: Duration | None,
    convert: Callable[[Reply], T],
    prepare: Prepare | None = None,
) -> ShieldedGenerator[T]:
    """Yield the converted responses of the first endpoint that starts to send them."""
    steps = _responses(core, rpc, request, endpoint, timeout, convert, prepare)
    return ShieldedGenerator(steps, core.runtime.environment)


def _responses[Request: Message, Reply: Message, T](
    core: SyncCore,
    rpc: Rpc[Request, Reply],
    request: Request,
    endpoint: str | None,
    timeout: Duration | None,
    convert: Callable[[Reply], T],
    prepare: Prepare | None,
) -> Generator[T]:
    core.begin()
    source = ServerStreamSource(core.caller, rpc, endpoint, timeout)
    while True:
        attempt = ServerStreamAttempt(core.caller, rpc)
        subchannel = core.run(source.pick(attempt))
        failed: AttemptFailed | None = None
        timer: Timer | None = None
        try:
            attempt.attach(subchannel, attempt.cancel_if_client_closed, picked=source.is_picked)
            metadata = attempt.metadata()
            if prepare is not None:
                metadata = core.run(prepare(subchannel, metadata, source.prepare_seconds))
            timer = Timer(wait_seconds(source.begin_seconds), attempt.cancel_unless_begun)
            attempt.stream = stream = subchannel.connection.stream(
                rpc,
                metadata,
                source.left_seconds,
                only=request,
            )
            timer.start()
            for response in stream:
                _stop(timer)
                attempt.answered()
                yield convert(response)
        except AttemptFailed as error:
            failed = attempt.own_failure or error.with_traceback(None)
        finally:
            attempt.cancel()
            ended = attempt.finish(failed)
            if timer is not None:
                _stop(timer)
        if ended is None:
            return
        core.run(source.prepare_retry(ended, request, attempt.has_begun))


def _stop(timer: Timer) -> None:
    """Cancel a timer and wait for its thread, which could otherwise outlive the client."""
    timer.cancel()
    if timer.is_alive():
        timer.join()
