"""Streams that the server rejects as a whole because of their token.

etcd 3.5 does not check the token of a keep-alive stream; later versions do.
"""

import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

import grpc
import pytest

from etcd_pinwheel import NotSent, Unauthenticated
from etcd_pinwheel.client.error_handler.backoff import BackoffSequence
from etcd_pinwheel.client.runtime.flow import AttemptFailed
from etcd_pinwheel.client.streams import stream
from etcd_pinwheel.client.transport.grpcio.async_driver import GrpcioStream
from etcd_pinwheel.protos import errors as table
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import (
    AuthenticateResponse,
    LeaseKeepAliveRequest,
    LeaseKeepAliveResponse,
    ResponseHeader,
    WatchResponse,
)
from etcd_pinwheel.protos.rpc import Rpc

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
ALICE = {"username": "alice", "password": "secret"}
WAIT_SECONDS = 20.0


class Guard(grpc.GenericRpcHandler):
    """Issues the tokens t1, t2, ... and serves streams with those from ``good_from`` on."""

    def __init__(self, good_from: int, *, wrong_from: int = 10**9) -> None:
        self._good_from = good_from
        self._wrong_from = wrong_from
        self.given = 0
        self.carried: list[str] = []

    def service(self, details: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler[Any, Any] | None:
        if details.method == rpcs.AUTH_AUTHENTICATE.path:
            return self._method(
                rpcs.AUTH_AUTHENTICATE, grpc.unary_unary_rpc_method_handler, self._log_in
            )
        for rpc, answer in (
            (rpcs.LEASE_LEASE_KEEP_ALIVE, LeaseKeepAliveResponse(ID=5, TTL=60)),
            (rpcs.WATCH_WATCH, WatchResponse(header=ResponseHeader(revision=7), created=True)),
        ):
            if details.method == rpc.path:
                token = dict(details.invocation_metadata).get("token", "")
                return self._method(
                    rpc, grpc.stream_stream_rpc_method_handler, self._stream(token, answer)
                )
        return None

    def _method(self, rpc: Rpc[Any, Any], handler_type: Any, behave: Any) -> Any:
        return handler_type(behave, rpc.request.FromString, rpc.reply.SerializeToString)

    def _log_in(self, request: Any, context: grpc.ServicerContext) -> AuthenticateResponse:
        self.given += 1
        if self.given >= self._wrong_from:
            context.abort(grpc.StatusCode.INVALID_ARGUMENT, table.AUTH_FAILED.text)
        return AuthenticateResponse(token=f"t{self.given}")

    def _stream(self, token: str, answer: Any) -> Callable[[Any, Any], Iterator[Any]]:
        def serve(requests: Iterator[Any], context: grpc.ServicerContext) -> Iterator[Any]:
            self.carried.append(token)
            if int(token[1:]) < self._good_from:
                context.abort(grpc.StatusCode.UNAUTHENTICATED, table.INVALID_AUTH_TOKEN.text)
            for _ in requests:
                yield answer

        return serve


def tokens_tried(guard: Guard) -> list[str]:
    """Return the tokens of the streams, in order, each once: a new one is tried again."""
    return list(dict.fromkeys(guard.carried))


@contextmanager
def serving(guard: Guard) -> Iterator[str]:
    server = grpc.server(ThreadPoolExecutor(8), handlers=[guard])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    try:
        yield f"127.0.0.1:{port}"
    finally:
        server.stop(0).wait()


@pytest.mark.parametrize("policy", ["pinned_multi", "pinned_single", "round_robin", "health_aware"])
def test_a_keep_alive_stream_reopens_with_a_new_token(
    connect: Connect, api: str, policy: str
) -> None:
    guard = Guard(good_from=2)
    with serving(guard) as endpoint:
        alice = connect([endpoint], balancer=policy, **ALICE)
        assert alice.leases.keep_alive_once(5, timeout=WAIT_SECONDS) == 60
        assert tokens_tried(guard) == ["t1", "t2"]
        assert alice.leases.keep_alive_once(5, timeout=WAIT_SECONDS) == 60
        assert guard.given == 2


@pytest.mark.parametrize("policy", ["pinned_multi", "pinned_single", "round_robin", "health_aware"])
def test_a_watch_stream_reopens_with_a_new_token(connect: Connect, api: str, policy: str) -> None:
    guard = Guard(good_from=2)
    with serving(guard) as endpoint:
        alice = connect([endpoint], balancer=policy, **ALICE)
        with alice.watch("a", timeout=WAIT_SECONDS) as watch:
            assert watch.established
        assert tokens_tried(guard) == ["t1", "t2"]


def test_a_watch_whose_tokens_are_all_rejected_ends(connect: Connect, api: str) -> None:
    guard = Guard(good_from=10**9)
    with serving(guard) as endpoint:
        alice = connect([endpoint], **ALICE)
        refused = pytest.raises(Unauthenticated, match="invalid auth token")
        with refused, alice.watch("a", timeout=WAIT_SECONDS):
            raise AssertionError("let in")
        assert guard.carried[0] == "t1"
        assert 2 <= guard.given < 30  # at least one retry; backoff grows from 20 ms


def test_a_watch_ends_when_the_password_was_changed(connect: Connect) -> None:
    guard = Guard(good_from=10**9, wrong_from=2)
    with serving(guard) as endpoint:
        alice = connect([endpoint], **ALICE)
        refused = pytest.raises(Unauthenticated, match="invalid user ID")
        with refused, alice.watch("a", timeout=WAIT_SECONDS):
            raise AssertionError("let in")


def test_a_keep_alive_with_a_wrong_password_ends_at_once(connect: Connect) -> None:
    guard = Guard(good_from=1, wrong_from=1)
    with serving(guard) as endpoint:
        alice = connect([endpoint], **ALICE)
        with pytest.raises(Unauthenticated, match="invalid user ID"):
            alice.leases.keep_alive_once(5, timeout=WAIT_SECONDS)


@pytest.mark.timing
def test_a_keep_alive_whose_tokens_are_all_rejected_retries_with_backoff(
    connect: Connect, api: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    last_attempt_by = time.monotonic() + 1.0

    class EndingEarly(BackoffSequence):
        """Keeps attempts away from the deadline, where one in flight would mean TimedOut."""

        def next_seconds(self) -> float:
            seconds = super().next_seconds()
            return seconds if time.monotonic() + seconds < last_attempt_by else WAIT_SECONDS

    monkeypatch.setattr(stream, "BackoffSequence", EndingEarly)
    guard = Guard(good_from=10**9)
    with serving(guard) as endpoint:
        alice = connect([endpoint], **ALICE)
        with pytest.raises(NotSent) as caught:
            alice.leases.keep_alive_once(5, timeout=3.0)
        assert isinstance(caught.value.__cause__, Unauthenticated)
        assert guard.given <= len(guard.carried) < 30  # backoff grows from 20 ms


async def test_a_write_in_flight_does_not_hide_the_status() -> None:
    """grpc.aio overwrites the status with "Internal error from Core" when such a write fails."""
    rpc = rpcs.LEASE_LEASE_KEEP_ALIVE

    def serialize_slowly(request: LeaseKeepAliveRequest) -> bytes:
        time.sleep(0.05)  # the server ends the stream while the event loop is blocked
        return request.SerializeToString()

    with serving(Guard(good_from=2)) as endpoint:
        async with grpc.aio.insecure_channel(endpoint) as channel:
            method = channel.stream_stream(rpc.path, serialize_slowly, rpc.reply.FromString)
            for _ in range(10):
                rejected = GrpcioStream(method, (("token", "t1"),), WAIT_SECONDS, None)
                rejected.send(LeaseKeepAliveRequest(ID=5))
                with pytest.raises(AttemptFailed) as caught:
                    await anext(rejected)
                rejected.cancel()
                assert caught.value.text == table.INVALID_AUTH_TOKEN.text
