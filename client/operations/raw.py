"""Calls with protobuf messages, for ``client.call`` and ``client.stream``."""

from typing import Any, Final

from google.protobuf.message import Message

from ...protos.rpc import Rpc
from ...protos.rpcs import KV_DELETE_RANGE, KV_PUT, KV_TXN
from ..arguments import Duration
from ..error_handler.request_kinds import consistency_of, idempotency_of
from ..errors import InvalidArgument
from ..interceptors.caller import Caller
from ..runtime.flow import Flow

_HAVE_RETRY_MODES: Final = frozenset({KV_PUT, KV_DELETE_RANGE, KV_TXN})
_WITHOUT_NAMESPACES: Final = ("/v3lockpb.", "/v3electionpb.")


def call[Request: Message, Reply: Message](
    caller: Caller,
    rpc: Rpc[Request, Reply],
    request: Request,
    endpoint: str | None,
    timeout: Duration | None,
) -> Flow[Reply]:
    """Send a unary request, routed and retried according to its content."""
    check_request(caller, rpc, request, streaming=False)
    if getattr(request, "password", "") or getattr(request, "hashedPassword", ""):
        caller.plaintext_guard.admit("password")
    if endpoint is not None:
        return caller.at(endpoint, rpc, request, timeout)
    return caller.invoke(
        rpc,
        request,
        timeout,
        need=consistency_of(rpc, request),
        kind=idempotency_of(rpc, request),
        retry=caller.options.retry if rpc in _HAVE_RETRY_MODES else "safe",
    )


def check_request(caller: Caller, rpc: Rpc[Any, Any], request: object, *, streaming: bool) -> None:
    """Raise InvalidArgument unless the RPC has the expected kind and the request has its type."""
    if not isinstance(rpc, Rpc):
        raise InvalidArgument(f"rpc must be an RPC from etcd_pinwheel.protos.rpcs; got {rpc!r}")
    if rpc.server_streaming is not streaming:
        kind, method = ("streaming", "stream") if rpc.server_streaming else ("unary", "call")
        raise InvalidArgument(f"{rpc.path} is a {kind} RPC; use {method}()")
    if not isinstance(request, rpc.request):
        raise InvalidArgument(
            f"the request of {rpc.path} must be a {rpc.request.__name__};"
            f" got {type(request).__name__}"
        )
    if caller.key_prefix is not None and rpc.path.startswith(_WITHOUT_NAMESPACES):
        raise InvalidArgument(f"{rpc.path} does not support namespaces; use lock() or election()")
