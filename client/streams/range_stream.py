"""One RangeStream, which etcd 3.7 and later serve. scan.py decides when to use it."""

from ...protos.etcdserverpb import RangeRequest
from ...protos.mvccpb import KeyValue
from ...protos.rpcs import KV_RANGE_STREAM
from ..interceptors.caller import Caller
from ..runtime.flow import Flow, Receive
from .attempt import StreamAttempt
from .stream import CancelStream


class RangeStream:
    """The keys of a range, from one member.

    The stream has no deadline, and flow control stops the server while nobody reads.
    """

    def __init__(self, caller: Caller) -> None:
        self._caller = caller
        self._attempt = StreamAttempt(caller, KV_RANGE_STREAM)
        self._chunk: list[KeyValue] = []
        self._position = 0

    def open(self, request: RangeRequest, deadline: float, tried: list[str]) -> Flow[None]:
        """Send the request, if possible to an endpoint that is not in ``tried``, and add that."""
        caller, attempt = self._caller, self._attempt
        attempt.token = yield from caller.stream_token(KV_RANGE_STREAM, caller.left(deadline))
        subchannel = yield from caller.pick_for_stream(
            KV_RANGE_STREAM, caller.left(deadline), tried=tried
        )
        tried.append(subchannel.url)
        attempt.attach(subchannel, attempt.move, can_move=True)
        if caller.key_prefix is not None:
            request = caller.key_prefix.add_to(request)
        metadata = attempt.metadata()
        attempt.stream = subchannel.connection.stream(KV_RANGE_STREAM, metadata, only=request)

    def take(self, count: int, deadline: float) -> Flow[tuple[list[KeyValue], bool]]:
        """Return the next keys, and whether more follow. Raises AttemptFailed."""
        caller, attempt = self._caller, self._attempt
        kvs: list[KeyValue] = []
        while True:
            end = self._position + count - len(kvs)
            kvs += self._chunk[self._position : end]
            if end < len(self._chunk):
                self._position = end
                return kvs, True
            message = yield Receive(attempt.stream, caller.left(deadline), attempt.cancel)
            if message is None:
                return kvs, False
            attempt.answered()
            if caller.key_prefix is not None:
                caller.key_prefix.remove_from(message)
            self._chunk, self._position = message.range_response.kvs, 0

    def close(self) -> None:
        """End the stream. The unary read after a failure tells the balancer about the member."""
        self._attempt.drop(CancelStream())
        self._attempt.stream = None  # a reference would keep the gRPC channel alive
        self._attempt.finish(None)
