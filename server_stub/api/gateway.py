"""The JSON gateway, which serves RPCs as HTTP requests such as ``POST /v3/kv/range``.

Bytes are Base64, 64-bit integers are strings, and unset fields are omitted. A stream has one
response per line. The paths and the error format are etcd's.
"""

import asyncio
import json
import logging
import re
from base64 import b64decode, urlsafe_b64encode
from collections.abc import (
    AsyncGenerator,
    AsyncIterator,
    Awaitable,
    Callable,
    Iterator,
    Mapping,
    Sequence,
)
from typing import Any, Final

from google.protobuf.json_format import MessageToDict, ParseDict, ParseError
from google.protobuf.message import Message

from ...base import environment
from ...http2 import grpc_wire
from ...protos import rpcs
from ...protos.errors import Code, Refusal, Refused
from ...protos.rpc import Rpc
from ..auth.names import as_text
from .call import Call, HttpHandler, HttpRequest, HttpResponse, Method, Pieces
from .probes import STARTING

_log = logging.getLogger(__name__)


_PREFIX: Final = "/v3/"

PATHS: Final[Mapping[str, Rpc[Any, Any]]] = {
    "/v3/auth/authenticate": rpcs.AUTH_AUTHENTICATE,
    "/v3/auth/disable": rpcs.AUTH_AUTH_DISABLE,
    "/v3/auth/enable": rpcs.AUTH_AUTH_ENABLE,
    "/v3/auth/role/add": rpcs.AUTH_ROLE_ADD,
    "/v3/auth/role/delete": rpcs.AUTH_ROLE_DELETE,
    "/v3/auth/role/get": rpcs.AUTH_ROLE_GET,
    "/v3/auth/role/grant": rpcs.AUTH_ROLE_GRANT_PERMISSION,
    "/v3/auth/role/list": rpcs.AUTH_ROLE_LIST,
    "/v3/auth/role/revoke": rpcs.AUTH_ROLE_REVOKE_PERMISSION,
    "/v3/auth/status": rpcs.AUTH_AUTH_STATUS,
    "/v3/auth/user/add": rpcs.AUTH_USER_ADD,
    "/v3/auth/user/changepw": rpcs.AUTH_USER_CHANGE_PASSWORD,
    "/v3/auth/user/delete": rpcs.AUTH_USER_DELETE,
    "/v3/auth/user/get": rpcs.AUTH_USER_GET,
    "/v3/auth/user/grant": rpcs.AUTH_USER_GRANT_ROLE,
    "/v3/auth/user/list": rpcs.AUTH_USER_LIST,
    "/v3/auth/user/revoke": rpcs.AUTH_USER_REVOKE_ROLE,
    "/v3/cluster/member/add": rpcs.CLUSTER_MEMBER_ADD,
    "/v3/cluster/member/list": rpcs.CLUSTER_MEMBER_LIST,
    "/v3/cluster/member/promote": rpcs.CLUSTER_MEMBER_PROMOTE,
    "/v3/cluster/member/remove": rpcs.CLUSTER_MEMBER_REMOVE,
    "/v3/cluster/member/update": rpcs.CLUSTER_MEMBER_UPDATE,
    "/v3/election/campaign": rpcs.ELECTION_CAMPAIGN,
    "/v3/election/leader": rpcs.ELECTION_LEADER,
    "/v3/election/observe": rpcs.ELECTION_OBSERVE,
    "/v3/election/proclaim": rpcs.ELECTION_PROCLAIM,
    "/v3/election/resign": rpcs.ELECTION_RESIGN,
    "/v3/kv/compaction": rpcs.KV_COMPACT,
    "/v3/kv/deleterange": rpcs.KV_DELETE_RANGE,
    "/v3/kv/lease/leases": rpcs.LEASE_LEASE_LEASES,
    "/v3/kv/lease/revoke": rpcs.LEASE_LEASE_REVOKE,
    "/v3/kv/lease/timetolive": rpcs.LEASE_LEASE_TIME_TO_LIVE,
    "/v3/kv/put": rpcs.KV_PUT,
    "/v3/kv/range": rpcs.KV_RANGE,
    "/v3/kv/txn": rpcs.KV_TXN,
    "/v3/lease/grant": rpcs.LEASE_LEASE_GRANT,
    "/v3/lease/keepalive": rpcs.LEASE_LEASE_KEEP_ALIVE,
    "/v3/lease/leases": rpcs.LEASE_LEASE_LEASES,
    "/v3/lease/revoke": rpcs.LEASE_LEASE_REVOKE,
    "/v3/lease/timetolive": rpcs.LEASE_LEASE_TIME_TO_LIVE,
    "/v3/lock/lock": rpcs.LOCK_LOCK,
    "/v3/lock/unlock": rpcs.LOCK_UNLOCK,
    "/v3/maintenance/alarm": rpcs.MAINTENANCE_ALARM,
    "/v3/maintenance/defragment": rpcs.MAINTENANCE_DEFRAGMENT,
    "/v3/maintenance/downgrade": rpcs.MAINTENANCE_DOWNGRADE,
    "/v3/maintenance/hash": rpcs.MAINTENANCE_HASH,
    "/v3/maintenance/hashkv": rpcs.MAINTENANCE_HASH_KV,
    "/v3/maintenance/snapshot": rpcs.MAINTENANCE_SNAPSHOT,
    "/v3/maintenance/status": rpcs.MAINTENANCE_STATUS,
    "/v3/maintenance/transfer-leadership": rpcs.MAINTENANCE_MOVE_LEADER,
    "/v3/watch": rpcs.WATCH_WATCH,
}
"""Every RPC except RangeStream, which etcd serves only over gRPC."""

_STATUS: Final[Mapping[Code, int]] = {
    Code.CANCELLED: 499,
    Code.INVALID_ARGUMENT: 400,
    Code.DEADLINE_EXCEEDED: 504,
    Code.NOT_FOUND: 404,
    Code.ALREADY_EXISTS: 409,
    Code.PERMISSION_DENIED: 403,
    Code.UNAUTHENTICATED: 401,
    Code.RESOURCE_EXHAUSTED: 429,
    Code.FAILED_PRECONDITION: 400,
    Code.ABORTED: 409,
    Code.OUT_OF_RANGE: 400,
    Code.UNIMPLEMENTED: 501,
    Code.UNAVAILABLE: 503,
}
"""The HTTP status for each gRPC code. All other codes map to 500."""
_NOT_ALLOWED: Final = Refusal(Code.UNIMPLEMENTED, "Method Not Allowed")
_NOT_FOUND: Final = Refusal(Code.NOT_FOUND, "Not Found")
_DEADLINE_EXCEEDED: Final = Refusal(Code.DEADLINE_EXCEEDED, "context deadline exceeded")
_FAILED: Final = Refusal(Code.INTERNAL, "internal error; see the server log")
_CERTIFICATE_IGNORED: Final = Refusal(
    Code.INVALID_ARGUMENT,
    "CommonName of client sending a request against gateway will be ignored and not used as"
    " expected",
)
"""etcd's message. Its gateway connects to the gRPC server with the server's own certificate."""
_METADATA: Final = "grpc-metadata-"
"""The prefix of the headers that are forwarded as metadata."""
_LARGE_BYTES: Final = 64 * 1024
"""JSON of at least this size is parsed and serialized in a thread."""
_MAX_VALUES: Final = 100_000
"""The limit per body, which takes about a second to parse and fits a 10,000-operation txn."""
_MALFORMED: Final = (
    ValueError,
    ParseError,
    RecursionError,
    OverflowError,
    AttributeError,
    TypeError,
    SystemError,
)
"""The errors that protobuf's parser raises for JSON that does not match the message."""
_REASONS: Final = {
    RecursionError: "it is nested too deeply",
    SystemError: "it contains an unpaired surrogate",
}
_SPACE: Final = re.compile(r"[ \t\r\n]+")
_STANDARD: Final = str.maketrans("-_", "+/", "\r\n=")
_BASE64: Final = re.compile(r"([A-Za-z0-9+/\r\n]*|[A-Za-z0-9_\r\n-]*)(={1,2}[\r\n]*)?")
"""Base64 with optional line breaks, which many tools insert."""


class Gateway:
    """The HTTP handlers that serve a member's RPCs as JSON."""

    def __init__(
        self,
        methods: Mapping[str, Method],
        rejects_common_names: Callable[[], bool],
        is_ready: Callable[[], bool] = lambda: True,
    ) -> None:
        """Create the gateway.

        Args:
            methods: The RPCs, by gRPC path.
            rejects_common_names: Whether a client certificate would identify the user over gRPC.
                The gateway rejects such requests, as etcd's does.
            is_ready: Whether the member has joined its cluster.
        """
        self._methods = methods
        self._is_ready = is_ready
        self._rejects_common_names = rejects_common_names

    def routes(self) -> Mapping[str, HttpHandler]:
        """Return the handlers by path. The handler for the prefix catches all unknown paths."""
        handlers = {path: self._handler(self._methods[rpc.path]) for path, rpc in PATHS.items()}
        return {**handlers, _PREFIX: _unknown}

    def _handler(self, method: Method) -> HttpHandler:
        async def handle(request: HttpRequest) -> HttpResponse:
            if request.method != "POST":
                return _error_response(_NOT_ALLOWED)
            if not self._is_ready():
                return _error_response(STARTING)
            if request.common_name and self._rejects_common_names():
                return _error_response(_CERTIFICATE_IGNORED)
            try:
                return await _serve(method, request)
            except Refused as refused:
                return _error_response(refused.refusal)

        return handle


async def _serve(method: Method, request: HttpRequest) -> HttpResponse:
    """Call a method with the messages in a request's body. May raise ``Refused``."""
    rpc = method.rpc
    messages = await _offload_if_large(len(request.body), lambda: _parse_body(rpc, request.body))
    call = _call(request)
    if not rpc.server_streaming:
        reply = await _with_deadline(method.serve(messages[0], call), call)
        return HttpResponse(200, await _serialize(rpc, reply))
    replies = method.serve(_each(messages) if rpc.client_streaming else messages[0], call)
    first = await _with_deadline(anext(replies, None), call)
    if first is None:
        return HttpResponse(200, b"")
    return HttpResponse(200, b"", more=_lines(rpc, first, replies, call))


async def _with_deadline[Result](work: Awaitable[Result], call: Call) -> Result:
    """Await ``work``, or raise ``Refused`` when the caller's deadline expires."""
    seconds = None if call.deadline is None else call.deadline - environment.monotonic()
    deadline = asyncio.timeout(seconds)
    try:
        async with deadline:
            return await work
    except TimeoutError:
        if not deadline.expired():
            raise
        raise Refused(_DEADLINE_EXCEEDED) from None


def _call(request: HttpRequest) -> Call:
    """Build the call context from the request's headers."""
    metadata: dict[str, str | bytes] = {
        name.removeprefix(_METADATA): value
        for name, value in request.headers.items()
        if name.startswith(_METADATA) or name == "authorization"
    }
    deadline = None
    if "grpc-timeout" in request.headers:
        try:
            seconds = grpc_wire.timeout_seconds(request.headers["grpc-timeout"])
        except ValueError as error:
            raise Refused(Refusal(Code.INVALID_ARGUMENT, str(error))) from None
        deadline = environment.monotonic() + seconds
    return Call(metadata, request.peer, deadline)


async def _each(messages: Sequence[Message]) -> AsyncIterator[Message]:
    for message in messages:
        yield message
        await asyncio.sleep(0)  # a method that never waits would otherwise block the event loop


async def _lines(
    rpc: Rpc[Any, Any], first: Any, replies: AsyncGenerator[Any], call: Call
) -> AsyncGenerator[bytes]:
    """Yield each response as a line. An error becomes the last line."""
    reply = first
    try:
        while reply is not None:
            yield b'{"result":' + await _serialize(rpc, reply) + b"}\n"
            reply = await _with_deadline(anext(replies, None), call)
    except Refused as refused:
        yield b'{"error":' + _error_json(refused.refusal) + b"}\n"
    except Exception:
        _log.exception("%s failed for %s", rpc.path, call.peer)
        yield b'{"error":' + _error_json(_FAILED) + b"}\n"
    finally:
        await replies.aclose()


# JSON


async def _offload_if_large[Result](size_bytes: int, work: Callable[[], Result]) -> Result:
    """Run ``work``, in a thread if its input is large, so that heartbeats are not delayed."""
    return work() if size_bytes < _LARGE_BYTES else await asyncio.to_thread(work)


def _parse_body(rpc: Rpc[Any, Any], body: bytes) -> list[Message]:
    """Parse a body's messages, or raise ``Refused``. An empty body is one empty message."""
    try:
        if body.count(b",") + body.count(b"{") > _MAX_VALUES:
            raise ValueError(f"it has more than {_MAX_VALUES:,} values")
        found = _documents(body.decode())
        documents: list[Any] = [next(found, {})]
        for document in found:
            if not rpc.client_streaming:
                raise ValueError("more than one request")
            documents.append(document)
        for document in documents:
            _prepare(document, rpc.request.DESCRIPTOR)
        return [ParseDict(each, rpc.request(), ignore_unknown_fields=True) for each in documents]
    except _MALFORMED as error:
        reason = _REASONS.get(type(error)) or str(error)
        text = f"the body is not valid JSON for {rpc.request.DESCRIPTOR.full_name}: {reason}"
        raise Refused(Refusal(Code.INVALID_ARGUMENT, text)) from None


def _documents(text: str) -> Iterator[Any]:
    """Yield each of the concatenated JSON objects in ``text``."""
    decoder, start = json.JSONDecoder(), 0
    while (start := _end_of_space(text, start)) < len(text):
        document, start = decoder.raw_decode(text, start)
        if not isinstance(document, dict | None):
            raise ValueError("expected an object")
        yield document or {}


def _end_of_space(text: str, start: int) -> int:
    space = _SPACE.match(text, start)
    return start if space is None else space.end()


def _prepare(document: Any, descriptor: Any) -> None:
    """Normalize Base64 to the URL-safe alphabet, and raise ``ValueError`` for invalid values.

    protobuf's parser silently skips other characters, which include ``+`` and ``/``, so it would
    read a different key. It also skips unknown enum names, so a comparison with a
    misspelled target would compare the version.
    """
    for name, value in document.items():
        field = descriptor.fields_by_name.get(name) or descriptor.fields_by_camelcase_name.get(name)
        if field is None or value is None:
            continue
        if field.type == field.TYPE_BYTES:  # no request has a repeated bytes field
            document[name] = urlsafe_b64encode(_bytes_of(name, value)).decode()
            continue
        for each in value if isinstance(value, list) else [value]:
            if field.enum_type is not None and each is not None and type(each) is not int:
                names = field.enum_type.values_by_name
                if not isinstance(each, str) or each not in names:
                    raise ValueError(
                        f"{name} must be one of {', '.join(names)}; got {str(each)[:40]!r}"
                    )
            elif field.message_type is not None and isinstance(each, dict):
                _prepare(each, field.message_type)


def _bytes_of(name: str, text: Any) -> bytes:
    """Decode Base64 in either alphabet, with optional line breaks and padding."""
    if isinstance(text, str) and _BASE64.fullmatch(text) is not None:
        digits = text.translate(_STANDARD)
        if len(digits) % 4 != 1:
            return b64decode(digits + "=" * (-len(digits) % 4))
    raise ValueError(f"{name} must be Base64; got {str(text)[:40]!r}")


async def _serialize(rpc: Rpc[Any, Any], reply: Any) -> bytes:
    """Serialize a response as JSON."""
    if isinstance(reply, Pieces):
        return await _offload_if_large(
            reply.size_bytes, lambda: _json_of(rpc.reply.FromString(reply.joined()))
        )
    return await _offload_if_large(reply.ByteSize(), lambda: _json_of(reply))


def _json_of(message: Message) -> bytes:
    fields = MessageToDict(as_text(message), preserving_proto_field_name=True)
    return json.dumps(fields, separators=(",", ":")).encode()


async def _unknown(request: HttpRequest) -> HttpResponse:
    return _error_response(_NOT_FOUND)


def _error_response(refusal: Refusal) -> HttpResponse:
    return HttpResponse(_STATUS.get(refusal.wire_code, 500), _error_json(refusal))


def _error_json(refusal: Refusal) -> bytes:
    """Serialize an error for clients of any release. Clients up to 3.5 read ``error``."""
    code, text = int(refusal.wire_code), refusal.text
    fields = {"error": text, "code": code, "message": text, "details": []}
    return json.dumps(fields, separators=(",", ":")).encode()
