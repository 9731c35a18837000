"""The API of the cluster: requests as they are, and whole replies, which etcdctl's formats show.

Most commands need only this. The whole client has much more, and takes longer to import than such a
command to run.
"""

from __future__ import annotations

from types import TracebackType
from typing import Self, TypeVar

from google.protobuf.message import Message

from ..client.config import Config
from ..client.core.assembly import assemble
from ..client.endpoints import Endpoint
from ..client.errors import CallError
from ..client.interceptors.caller import Caller
from ..client.methods import blocking
from ..client.runtime.flow import CallFailed, Flow
from ..client.runtime.waiting import closes
from ..client.sync.drivers.runtime import SyncRuntime
from ..protos.errors import Code
from ..protos.etcdserverpb import RangeRequest, RangeResponse
from ..protos.rpc import Rpc
from ..protos.rpcs import KV_RANGE_STREAM
from .exits import Failure
from .limits import check_size

Request = TypeVar("Request", bound=Message)
Reply = TypeVar("Reply", bound=Message)


def send(
    call: Caller,
    rpc: Rpc[Request, Reply],
    request: Request,
    *,
    endpoint: str | None = None,
    timeout: float | None = None,
) -> Flow[Reply]:
    """Send a request, and return the reply.

    ``endpoint``: ask only that member.
    """
    if endpoint is not None:
        return call.at(endpoint, rpc, request, timeout)
    return call(rpc, request, timeout)


class Api:
    """Sends requests; any number of threads may use it at once."""

    def __init__(self, config: Config, *, most_bytes: int | None = None) -> None:
        """``most_bytes``: the largest request to send; None: any."""
        self._most_bytes = most_bytes
        self._timeout_seconds = config.timeout
        self._runtime = SyncRuntime(config)
        self._run = self._runtime.run
        self._call = assemble(config, self._runtime)

    _send = blocking(send)

    def request(
        self,
        rpc: Rpc[Request, Reply],
        request: Request,
        *,
        endpoint: str | None = None,
        timeout: float | None = None,
    ) -> Reply:
        """Send a request, and return the reply; see :func:`send`. Raises Failure if it is large."""
        check_size(self._most_bytes, request)
        return self._send(rpc, request, endpoint=endpoint, timeout=timeout)

    def stream_range(self, request: RangeRequest) -> RangeResponse:
        """Read a range that the server sends in parts, and return all of it.

        Raises Failure if the server cannot do that: before etcd 3.7, and with some requests.
        """
        from ..client.streams.attempt import StreamAttempt

        self._runtime.begin()
        attempt = StreamAttempt(self._call, KV_RANGE_STREAM)
        attempt.token = self._run(self._call.token_of_stream(KV_RANGE_STREAM))
        subchannel = self._run(self._call.place(KV_RANGE_STREAM))
        whole = RangeResponse()
        failed: CallFailed | None = None
        try:
            attempt.attach(subchannel, attempt.cancel_if_client_closed)
            attempt.stream = subchannel.connection.stream(
                KV_RANGE_STREAM, attempt.metadata(), self._timeout_seconds, only=request
            )
            for part in attempt.stream:
                attempt.answered()
                whole.MergeFrom(part.range_response)
        except CallFailed as error:
            failed = error.with_traceback(None)
        finally:
            attempt.cancel()
            ended = attempt.finish(failed)
        if isinstance(ended, CallError) and ended.code is Code.UNIMPLEMENTED:
            raise Failure(f"{ended.text}: leave out --stream")
        if ended is not None:
            raise ended
        return whole

    def _beside(self, _: int) -> Self:
        """Return what makes a call within another one of the same thread: commands make none."""
        return self

    def sync_endpoints(self) -> tuple[Endpoint, ...]:
        """Replace the endpoints by the cluster's members, and return them."""
        return self._run(self._runtime.discovery.once(None))

    def __enter__(self) -> Self:
        return self

    @closes
    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._runtime.end()
