"""A simple gRPC client for one member: outcomes of calls, and messages of streams."""

import queue
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

import grpc
from google.protobuf.message import Message

from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.rpc import Rpc

CALL_SECONDS = 20.0
OPTIONS = [
    ("grpc.max_receive_message_length", -1),
    ("grpc.max_send_message_length", -1),
    ("grpc.enable_retries", 0),
    ("grpc.use_local_subchannel_pool", 1),
]


@dataclass(frozen=True)
class Outcome:
    """The result of a call: ``OK`` with its replies, or the code and details of an error."""

    status: str
    replies: tuple[Any, ...] = ()

    @property
    def reply(self) -> Any:
        """The reply of a successful unary call."""
        assert self.status == "OK", self.status
        return self.replies[0]

    @classmethod
    def of_error(cls, error: Any, replies: tuple[Any, ...] = ()) -> Outcome:
        return cls(f"{error.code().name} {error.details()}", replies)


class Stream:
    """A bidirectional stream that collects its replies."""

    def __init__(
        self,
        channel: grpc.Channel,
        rpc: Rpc[Any, Any],
        metadata: tuple[tuple[str, str], ...] = (),
    ) -> None:
        self.replies: list[Any] = []
        self.ended: str | None = None
        self._changed = threading.Condition()
        self._requests: queue.SimpleQueue[Message | None] = queue.SimpleQueue()
        opened = channel.stream_stream(
            rpc.path, rpc.request.SerializeToString, rpc.reply.FromString
        )
        self._call = opened(iter(self._requests.get, None), metadata=metadata)
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self) -> None:
        ended = "OK"
        try:
            for reply in self._call:
                with self._changed:
                    self.replies.extend(self.received(reply))
                    self._changed.notify_all()
        except grpc.RpcError as error:
            ended = Outcome.of_error(error).status
        with self._changed:
            self.ended = ended
            self._changed.notify_all()

    def received(self, reply: Any) -> list[Any]:
        """Return the replies to store for a received one. Tests of the harness change them."""
        return [reply]

    def send(self, request: Message) -> None:
        self._requests.put(request)

    def half_close(self) -> None:
        """Close the sending side; further replies are still received."""
        self._requests.put(None)

    def wait_for(self, what: Callable[[Stream], bool], timeout_seconds: float) -> bool:
        """Wait until ``what`` is true; return False on a timeout or the end of the stream."""
        with self._changed:
            self._changed.wait_for(
                lambda: what(self) or self.ended is not None, timeout=timeout_seconds
            )
            return what(self)

    def close(self) -> None:
        """Cancel the call and wait for its reader."""
        self._requests.put(None)
        self._call.cancel()
        self._reader.join()


class Remote:
    """A channel to one member and the calls over it."""

    def __init__(self, name: str, endpoint: str, call_seconds: float = CALL_SECONDS) -> None:
        self.name = name
        self._call_seconds = call_seconds
        self.endpoint = endpoint
        self.token = ""
        """The caller's token, which :meth:`log_in` sets."""
        self.channel = grpc.insecure_channel(endpoint, options=OPTIONS)

    def log_in(self, name: str, password: str) -> None:
        """Make all further calls as this user, or anonymously if ``name`` is empty."""
        self.token = ""
        if name:
            asked = pb.AuthenticateRequest(name=name, password=password)
            self.token = self.call(rpcs.AUTH_AUTHENTICATE, asked).reply.token

    @property
    def of_user(self) -> tuple[tuple[str, str], ...]:
        """The metadata that identifies the caller."""
        return (("token", self.token),) if self.token else ()

    def call(
        self, rpc: Rpc[Any, Any], request: Message, metadata: tuple[tuple[str, str], ...] = ()
    ) -> Outcome:
        metadata += self.of_user
        kinds = (rpc.path, rpc.request.SerializeToString, rpc.reply.FromString)
        if rpc.server_streaming:
            stream = self.channel.unary_stream(*kinds)
            return _all_of(stream(request, timeout=self._call_seconds, metadata=metadata))
        one = self.channel.unary_unary(*kinds)
        return _one_of(lambda: one(request, timeout=self._call_seconds, metadata=metadata))

    def begin(self, rpc: Rpc[Any, Any], request: Message) -> Callable[[], Outcome]:
        """Start a unary call; return a function that waits for its outcome.

        It needs a thread, so ``call`` is cheaper.
        """
        one = self.channel.unary_unary(
            rpc.path, rpc.request.SerializeToString, rpc.reply.FromString
        )
        future = one.future(request, timeout=self._call_seconds)
        return lambda: _one_of(future.result)

    def call_raw(self, path: str, payload: bytes, **options: Any) -> Outcome:
        """Send raw bytes to a path."""
        try:
            self.channel.unary_unary(path, None, None)(
                payload, timeout=self._call_seconds, **options
            )
        except grpc.RpcError as error:
            return Outcome.of_error(error)
        return Outcome("OK")

    def stream(self, rpc: Rpc[Any, Any]) -> Stream:
        return Stream(self.channel, rpc, self.of_user)

    def close(self) -> None:
        self.channel.close()


def _one_of(reply: Callable[[], Message]) -> Outcome:
    try:
        return Outcome("OK", (reply(),))
    except grpc.RpcError as error:
        return Outcome.of_error(error)


def _all_of(call: Iterator[Message]) -> Outcome:
    replies: list[Message] = []
    try:
        replies.extend(call)
    except grpc.RpcError as error:
        return Outcome.of_error(error, tuple(replies))
    return Outcome("OK", tuple(replies))
