"""Carries out the calls of stubs with a ``Client``: balanced, retried, and with a valid token.

python-etcd3 returns etcd's own messages, so these calls take and return them, too. They fail as
grpcio's do, with an RpcError.
"""

from __future__ import annotations

import math
import sys
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import Any, Final, TypeVar

from ...client.errors import ClientClosed, EtcdError, InvalidArgument, LeaseNotFound, TimedOut
from ...client.interceptors.caller import Caller
from ...client.runtime.flow import Flow, Metadata
from ...client.sync.client import Client
from ...protos import rpcs
from ...protos.etcdserverpb import LeaseKeepAliveRequest, LeaseKeepAliveResponse, SnapshotResponse
from ...protos.rpc import Rpc

T = TypeVar("T")

REACH_SECONDS: Final = 5.0
"""How long a call waits for a member. python-etcd3 does not wait at all, and its programs expect to
learn soon that etcd is down; this is enough for an election."""
DEFAULT_SECONDS: Final = 60.0
"""The limit of a call without a timeout: its retries have to end."""

_OWN_STUB: Final = "needs a stub of its own, as etcdrpc.KVStub(client.channel) makes it"
_SLOW: Final = frozenset({rpcs.KV_COMPACT, rpcs.MAINTENANCE_DEFRAGMENT, rpcs.MAINTENANCE_HASH})
"""These take longer the larger the store is, so they have no default timeout."""


def patiently(attempt: Callable[..., T], timeout: float | None) -> T:
    """Make a request on a stream, with the limits of a unary call; it may be made twice.

    Streams have only one limit, so a member that was reached and is slow gets a second attempt.
    """
    seconds = DEFAULT_SECONDS if timeout is None else timeout
    try:
        return attempt(timeout=min(seconds, REACH_SECONDS))
    except TimedOut:
        if seconds <= REACH_SECONDS:
            raise
    return attempt(timeout=seconds - REACH_SECONDS)


def log_in(caller: Caller) -> Flow[Metadata | None]:
    """Return the metadata with a valid token; None: the client has no user."""
    token = yield from caller.stream_token(rpcs.AUTH_AUTHENTICATE)
    return None if token is None else token.metadata


def as_grpc(error: EtcdError) -> Exception:
    """Return what grpcio would have raised instead."""
    if isinstance(error, InvalidArgument):
        return error
    if isinstance(error, ClientClosed):
        return ValueError(str(error))
    from .rpc_error import RpcError  # with it comes grpcio, which most programs never need

    return RpcError(error)


class Calls(Client):
    """A client that also sends requests as they are."""

    def _send(self, rpc: Rpc[Any, Any], request: Any, timeout: float | None) -> Any:
        if timeout is None:
            timeout = math.inf if rpc in _SLOW else DEFAULT_SECONDS
        view = self.with_options(retry="safe", endpoint_timeout=REACH_SECONDS)
        return view.call(rpc, request, timeout=timeout)

    def function_of(self, rpc: Rpc[Any, Any]) -> Callable[..., Any]:
        """Return the function of a stub. Its calls are those of the client's own user."""
        carry_out: Callable[[Any, float | None], Any]
        if rpc is rpcs.LEASE_LEASE_KEEP_ALIVE:
            carry_out = self._renew
        elif rpc is rpcs.MAINTENANCE_SNAPSHOT:
            carry_out = self._snapshot
        elif rpc.server_streaming:
            raise AttributeError(f"{rpc.name} {_OWN_STUB}")
        else:
            carry_out = partial(self._send, rpc)

        def function(
            request: Any, timeout: float | None = None, metadata: Any = None, *_: Any, **__: Any
        ) -> Any:
            token = dict(metadata).get("token") if metadata else None
            if token and ("token", token) not in (self.metadata() or ()):
                raise ValueError(f"another token than the client's {_OWN_STUB}")
            try:
                return carry_out(request, timeout)
            except EtcdError as error:
                raise as_grpc(error) from error

        return function

    def metadata(self) -> Metadata | None:
        """Return the metadata with the present token; None: the client has no user."""
        try:
            return self._core.execute(log_in)
        except EtcdError as error:
            raise as_grpc(error) from error

    def _renew(
        self, requests: Iterable[LeaseKeepAliveRequest], timeout: float | None
    ) -> Iterator[LeaseKeepAliveResponse]:
        for request in requests:
            try:
                ttl = patiently(partial(self.leases.keep_alive_once, request.ID), timeout)
            except LeaseNotFound:
                ttl = 0
            except EtcdError as error:
                raise as_grpc(error) from error
            yield LeaseKeepAliveResponse(ID=request.ID, TTL=ttl)

    def _snapshot(self, request: object, timeout: float | None) -> Iterator[SnapshotResponse]:
        try:
            for chunk in self.maintenance.snapshot_chunks(timeout=timeout):
                yield SnapshotResponse(blob=chunk)
        except EtcdError as error:
            raise as_grpc(error) from error

    def __del__(self) -> None:
        """Close without a warning: programs for python-etcd3 seldom close their clients."""
        if hasattr(self, "_bound_core") and self._owner is None and not sys.is_finalizing():
            self.close(timeout=0)
