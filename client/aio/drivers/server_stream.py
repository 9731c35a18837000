"""The driver of a stream with a single request, such as a snapshot."""

import asyncio
from collections.abc import AsyncGenerator, Callable

from google.protobuf.message import Message

from ....protos.rpc import Rpc
from ...arguments import Duration
from ...runtime.flow import AttemptFailed
from ...streams.server_stream import Prepare, ServerStreamAttempt, ServerStreamSource
from .core import AsyncCore


async def responses[Request: Message, Reply: Message, T](
    core: AsyncCore,
    rpc: Rpc[Request, Reply],
    request: Request,
    endpoint: str | None,
    timeout: Duration | None,
    convert: Callable[[Reply], T],
    prepare: Prepare | None = None,
) -> AsyncGenerator[T]:
    """Yield the converted responses of the first endpoint that starts to send them."""
    core.begin()
    source = ServerStreamSource(core.caller, rpc, endpoint, timeout)
    while True:
        attempt = ServerStreamAttempt(core.caller, rpc)
        subchannel = await core.run(source.pick(attempt))
        failed: AttemptFailed | None = None
        timer: asyncio.TimerHandle | None = None
        try:
            attempt.attach(subchannel, attempt.cancel_if_client_closed, picked=source.is_picked)
            metadata = attempt.metadata()
            if prepare is not None:
                metadata = await core.run(prepare(subchannel, metadata, source.prepare_seconds))
            loop = asyncio.get_running_loop()
            timer = loop.call_later(source.begin_seconds, attempt.cancel_unless_begun)
            attempt.stream = stream = subchannel.connection.stream(
                rpc,
                metadata,
                source.left_seconds,
                only=request,
            )
            async for response in stream:
                timer.cancel()
                attempt.answered()
                yield convert(response)
        except AttemptFailed as error:
            failed = attempt.own_failure or error.with_traceback(None)
        finally:
            if timer is not None:
                timer.cancel()
            attempt.cancel()
            attempt.stream = stream = None  # a reference would keep the gRPC channel alive
            ended = attempt.finish(failed)
        if ended is None:
            return
        await core.run(source.prepare_retry(ended, request, attempt.has_begun))
