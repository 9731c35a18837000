"""Stub calls on top of ``Client``, with load balancing, retries and token refresh.

python-etcd3 exposes etcd's protobuf messages, so these calls take and return messages too. Like
grpcio calls, they raise ``RpcError`` on failure.
"""

import math
import sys
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import Any, Final

from ...client.channel.endpoint_view import usability
from ...client.errors import ClientClosed, EtcdError, InvalidArgument, LeaseNotFound, TimedOut
from ...client.interceptors.caller import Caller
from ...client.runtime.flow import Flow, Metadata
from ...client.sync.client import Client
from ...protos import rpcs
from ...protos.etcdserverpb import (
    DefragmentResponse,
    LeaseKeepAliveRequest,
    LeaseKeepAliveResponse,
    SnapshotResponse,
    StatusRequest,
)
from ...protos.rpc import Rpc
lazy from .rpc_error import RpcError

ENDPOINT_TIMEOUT_SECONDS: Final = 5.0
"""Time that a call waits for a reachable member.

python-etcd3 does not wait at all, so its applications expect to learn quickly that etcd is down.
This is long enough for an election.
"""
DEFAULT_TIMEOUT_SECONDS: Final = 60.0
"""Timeout of a call that has none, so that its retries end."""

_NEEDS_GRPC_STUB: Final = "requires a grpcio stub, such as etcdrpc.KVStub(client.channel)"
_SLOW_RPCS: Final = frozenset({rpcs.KV_COMPACT, rpcs.MAINTENANCE_HASH})
"""RPCs whose duration grows with the store. They have no default timeout."""


def call_with_timeouts[T](attempt: Callable[..., T], timeout: float | None) -> T:
    """Run an idempotent stream request with the same time limits as a unary call.

    A stream has a single timeout, which covers both connecting and the response. The first attempt
    gets at most ``ENDPOINT_TIMEOUT_SECONDS``. If it reached a member but timed out, a second
    attempt gets the remaining time.
    """
    seconds = DEFAULT_TIMEOUT_SECONDS if timeout is None else timeout
    try:
        return attempt(timeout=min(seconds, ENDPOINT_TIMEOUT_SECONDS))
    except TimedOut:
        if seconds <= ENDPOINT_TIMEOUT_SECONDS:
            raise
    return attempt(timeout=seconds - ENDPOINT_TIMEOUT_SECONDS)


def _token_metadata(caller: Caller) -> Flow[Metadata | None]:
    """Return metadata with a valid token, or None if the client has no user."""
    token = yield from caller.stream_token(rpcs.AUTH_AUTHENTICATE)
    return None if token is None else token.metadata


def to_grpc_error(error: EtcdError) -> Exception:
    """Convert a client error to the exception that grpcio would raise."""
    if isinstance(error, InvalidArgument):
        return error
    if isinstance(error, ClientClosed):
        return ValueError(str(error))
    return RpcError(error)


class StubClient(Client):
    """A ``Client`` that also serves as the backend of python-etcd3's stubs."""

    def _send(self, rpc: Rpc[Any, Any], request: Any, timeout: float | None) -> Any:
        if timeout is None:
            timeout = math.inf if rpc in _SLOW_RPCS else DEFAULT_TIMEOUT_SECONDS
        view = self.with_options(retry="safe", endpoint_timeout=ENDPOINT_TIMEOUT_SECONDS)
        return view.call(rpc, request, timeout=timeout)

    def stub_method(self, rpc: Rpc[Any, Any]) -> Callable[..., Any]:
        """Return the stub method for an RPC. It always authenticates as the client's user.

        Raises:
            AttributeError: The RPC is a server stream other than a keep-alive or a snapshot.
        """
        invoke: Callable[[Any, float | None], Any]
        if rpc is rpcs.LEASE_LEASE_KEEP_ALIVE:
            invoke = self._renew
        elif rpc is rpcs.MAINTENANCE_SNAPSHOT:
            invoke = self._snapshot
        elif rpc is rpcs.MAINTENANCE_DEFRAGMENT:
            invoke = self._defragment
        elif rpc.server_streaming:
            raise AttributeError(f"{rpc.name} {_NEEDS_GRPC_STUB}")
        else:
            invoke = partial(self._send, rpc)

        def method(
            request: Any, timeout: float | None = None, metadata: Any = None, *_: Any, **__: Any
        ) -> Any:
            token = dict(metadata).get("token") if metadata else None
            if token and ("token", token) not in (self.metadata() or ()):
                raise ValueError(f"calling with another token than the client's {_NEEDS_GRPC_STUB}")
            try:
                return invoke(request, timeout)
            except EtcdError as error:
                raise to_grpc_error(error) from error

        return method

    def metadata(self) -> Metadata | None:
        """Return metadata with the current token, or None if the client has no user."""
        try:
            return self._core.execute(_token_metadata)
        except EtcdError as error:
            raise to_grpc_error(error) from error

    def _renew(
        self, requests: Iterable[LeaseKeepAliveRequest], timeout: float | None
    ) -> Iterator[LeaseKeepAliveResponse]:
        for request in requests:
            try:
                ttl = call_with_timeouts(partial(self.leases.keep_alive_once, request.ID), timeout)
            except LeaseNotFound:
                ttl = 0
            except EtcdError as error:
                raise to_grpc_error(error) from error
            yield LeaseKeepAliveResponse(ID=request.ID, TTL=ttl)

    def _defragment(self, request: object, timeout: float | None) -> DefragmentResponse:
        """Defragment the healthiest endpoint's member, which first hands over if it leads."""
        self._send(rpcs.MAINTENANCE_STATUS, StatusRequest(), timeout)  # waits for a member
        url = max(self.endpoints.values(), key=usability).url
        self.maintenance.defragment(url, timeout=math.inf if timeout is None else timeout)
        return DefragmentResponse()

    def _snapshot(self, request: object, timeout: float | None) -> Iterator[SnapshotResponse]:
        try:
            for chunk in self.maintenance.snapshot_chunks(timeout=timeout):
                yield SnapshotResponse(blob=chunk)
        except EtcdError as error:
            raise to_grpc_error(error) from error

    def __del__(self) -> None:
        """Close without a warning, because python-etcd3 applications rarely close clients."""
        if hasattr(self, "_bound_core") and self._owner is None and not sys.is_finalizing():
            self.close(timeout=0)
