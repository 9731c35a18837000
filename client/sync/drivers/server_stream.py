"""The driver of a stream with a single request, such as a snapshot."""

from collections.abc import Callable, Generator

from google.protobuf.message import Message

from ....protos.rpc import Rpc
from ...arguments import Duration
from ...process.interrupts import ShieldedGenerator
from ...runtime.flow import AttemptFailed
from ...streams.server_stream import Prepare, ServerStream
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
    stream = ServerStream(core.caller, rpc, request, endpoint, timeout)
    failed: AttemptFailed | None = None
    try:
        response = core.run(stream.open(prepare))
        while response is not None:
            yield convert(response)
            response = next(stream.rest, None)
    except AttemptFailed as broken:
        failed = broken.with_traceback(None)
    finally:
        error = stream.finish(failed)
    if error is not None:
        raise error
