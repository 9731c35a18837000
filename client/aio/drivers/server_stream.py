"""The driver of a stream with a single request, such as a snapshot."""

from collections.abc import AsyncGenerator, Callable

from google.protobuf.message import Message

from ....protos.rpc import Rpc
from ...arguments import Duration
from ...runtime.flow import AttemptFailed
from ...streams.server_stream import Prepare, ServerStream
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
    stream = ServerStream(core.caller, rpc, request, endpoint, timeout)
    failed: AttemptFailed | None = None
    try:
        response = await core.run(stream.open(prepare))
        while response is not None:
            yield convert(response)
            response = await anext(stream.rest, None)
    except AttemptFailed as broken:
        failed = broken.with_traceback(None)
    finally:
        error = stream.finish(failed)
    if error is not None:
        raise error
