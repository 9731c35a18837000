"""The JSON gateway over methods that wait, refuse and fail as a test wants."""

import asyncio
import base64
import json
import logging
import socket
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable
from typing import Any

import pytest

from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.errors import Code, Refusal, Refused
from etcd_pinwheel.protos.rpc import Rpc
from etcd_pinwheel.server_stub.api import gateway
from etcd_pinwheel.server_stub.api.call import Call, HttpRequest, HttpResponse, Method
from etcd_pinwheel.server_stub.api.gateway import Gateway
from etcd_pinwheel.server_stub.listener import Limits, Listener
from etcd_pinwheel.server_stub.listener.http1 import Http1Connection
from tests.support.paths import DATA

CONTRACT = json.loads((DATA / "etcd-wire-contract.json").read_text())
PATHS = {
    path: f"/{service}/{name}"
    for service, methods in CONTRACT["services"].items()
    for name, method in methods.items()
    for path in method.get("gateway_post", ())
}
KEY = base64.b64encode(b"key").decode()


class Services:
    """All RPCs in one: each records its requests, and answers as ``act`` does."""

    def __init__(self) -> None:
        self.asked: list[tuple[str, Any]] = []
        self.begun, self.cancelled = asyncio.Event(), asyncio.Event()
        self.act: Callable[[], Awaitable[None]] = self.succeed
        """What happens before a unary reply, and after the first reply of a stream."""
        gateway = Gateway({rpc.path: self._method(rpc) for rpc in rpcs.ALL}, lambda: False)
        self.routes = dict(gateway.routes())

    def _method(self, rpc: Rpc[Any, Any]) -> Method:
        async def one(request: Any, call: Call) -> Any:
            self.asked.append((rpc.path, request))
            await self.act()
            return rpc.reply()

        async def many(request: Any, call: Call) -> AsyncGenerator[Any]:
            for each in [each async for each in request] if rpc.client_streaming else [request]:
                self.asked.append((rpc.path, each))
            yield rpc.reply()
            await self.act()

        return Method(rpc, many if rpc.server_streaming else one)

    async def succeed(self) -> None:
        """Answer at once."""

    async def wait(self) -> None:
        """Wait until the call is cancelled."""
        self.begun.set()
        try:
            await asyncio.Event().wait()
        finally:
            self.cancelled.set()

    async def post(self, path: str, body: str = "{}", **headers: str) -> HttpResponse:
        request = HttpRequest("POST", path, body=body.encode(), headers=headers)
        return await self.routes[path](request)

    async def lines(self, path: str, body: str = "{}", **headers: str) -> list[Any]:
        """Return the replies of a stream."""
        more = (await self.post(path, body, **headers)).more
        assert more is not None
        return [json.loads(line) async for line in more]


@pytest.fixture
async def services() -> Services:
    return Services()


def refusing(code: Code) -> Callable[[], Awaitable[None]]:
    async def refuse() -> None:
        raise Refused(Refusal(code, "no"))

    return refuse


async def test_every_gateway_path_routes_to_its_rpc(services: Services) -> None:
    assert services.routes.keys() == {*PATHS, "/v3/"}
    for path, rpc_path in PATHS.items():
        answer = await services.post(path)
        if answer.more is not None:
            await answer.more.aclose()
        assert (answer.status, services.asked.pop()[0]) == (200, rpc_path)


@pytest.mark.parametrize(
    ("body", "request_sent"),
    [
        ("", {}),
        (" null\r\n", {}),
        ('{"key": null, "unknown": [{"a": 1}]}', {}),
        ('{"key": "/+8="}', {"key": b"\xff\xef"}),
        ('{"key": "_-8"}', {"key": b"\xff\xef"}),
        ('{"key": "/+8"}', {"key": b"\xff\xef"}),
        ('{"key": "_-8="}', {"key": b"\xff\xef"}),
        ('{"key": "YQ"}', {"key": b"a"}),
        ('{"key": "a2\\r\\nV5\\n"}', {"key": b"key"}),
        ('{"range_end": "a2V5"}', {"range_end": b"key"}),
        ('{"rangeEnd": "a2V5"}', {"range_end": b"key"}),
        ('{"limit": "-5", "revision": 9223372036854775807}', {"limit": -5, "revision": 2**63 - 1}),
        ('{"sort_order": "DESCEND", "sort_target": 4}', {"sort_order": 2, "sort_target": 4}),
    ],
)
async def test_bodies(services: Services, body: str, request_sent: dict[str, Any]) -> None:
    assert (await services.post("/v3/kv/range", body)).status == 200
    assert services.asked == [(rpcs.KV_RANGE.path, pb.RangeRequest(**request_sent))]


async def test_protobuf_gets_base64_in_one_form(
    services: Services, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A later Python drops the characters ``+`` and ``/`` where protobuf's parser reads Base64."""
    read: list[Any] = []
    parse = gateway.ParseDict

    def record(document: Any, *arguments: Any, **options: Any) -> Any:
        read.append(document)
        return parse(document, *arguments, **options)

    monkeypatch.setattr(gateway, "ParseDict", record)
    for key in ("/+8=", "/+8", "_-8=", "_-8", "/+\\r\\n8="):
        operation = f'{{"request_put": {{"key": "{key}"}}}}'
        assert (await services.post("/v3/kv/txn", f'{{"success": [{operation}]}}')).status == 200
    assert read == [{"success": [{"request_put": {"key": "_-8="}}]}] * 5


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        ("{", "line 1 column 2"),
        ("[]", "expected an object"),
        ("{} {}", "more than one request"),
        ('{"key": "my-key!"}', "key must be Base64; got 'my-key!'"),
        ('{"key": 5}', "key must be Base64; got '5'"),
        ('{"key": "_+8="}', "must be Base64"),
        ('{"key": "a2V5a"}', "must be Base64"),
        ('{"limit": "many"}', "limit"),
        ('{"sort_order": "descend"}', "must be one of NONE, ASCEND, DESCEND; got 'descend'"),
        ('{"sort_order": true}', "got 'True'"),
        ('{"limit": 1e400}', "limit"),
        ('{"\\ud800": 1}', "surrogate"),
        ('{"a":' * 100_000, "nested too deeply"),
        ("{}" * 50_000, "more than one request"),
        (f'{{"success": [{"{}," * 100_000}{{}}]}}', "more than 100,000 values"),
        (f'{{"key": "{"A" * 10**6}{"=!" * 10**5}"}}', "must be Base64"),
    ],
    ids=lambda text: text[:30],
)
async def test_rejected_bodies(services: Services, body: str, reason: str) -> None:
    answer = await services.post("/v3/kv/range", body)
    error = json.loads(answer.body)
    assert (answer.status, error["code"]) == (400, Code.INVALID_ARGUMENT)
    assert reason in error["message"]
    assert len(answer.body) < 1000
    assert not services.asked


async def test_a_misspelled_condition_is_rejected(services: Services) -> None:
    """It would be one on the version: 0, so true for every key that does not exist."""
    condition = f'{{"key": "{KEY}", "target": "CREATED", "create_revision": "7"}}'
    answer = await services.post("/v3/kv/txn", f'{{"compare": [{condition}]}}')
    assert answer.status == 400
    assert b"one of VERSION, CREATE, MOD, VALUE, LEASE; got 'CREATED'" in answer.body


@pytest.mark.parametrize(
    ("code", "status"),
    [
        (Code.NOT_FOUND, 404),
        (Code.UNAUTHENTICATED, 401),
        (Code.PERMISSION_DENIED, 403),
        (Code.UNAVAILABLE, 503),
        (Code.UNKNOWN, 500),
    ],
)
async def test_rejections(services: Services, code: Code, status: int) -> None:
    services.act = refusing(code)
    answer = await services.post("/v3/kv/put")
    expected = {"error": "no", "message": "no", "code": code, "details": []}
    assert (answer.status, json.loads(answer.body)) == (status, expected)
    assert await services.lines("/v3/watch") == [{"result": {}}, {"error": expected}]


async def test_deadlines(services: Services) -> None:
    """Also that of a stream whose first replies came in time."""
    services.act = services.wait
    answer = await services.post("/v3/lock/lock", **{"grpc-timeout": "10m"})
    assert (answer.status, json.loads(answer.body)["code"]) == (504, Code.DEADLINE_EXCEEDED)
    assert services.cancelled.is_set()
    first, last = await services.lines("/v3/watch", **{"grpc-timeout": "10m"})
    assert (first, last["error"]["code"]) == ({"result": {}}, Code.DEADLINE_EXCEEDED)


async def test_a_failed_stream_reports_its_error(
    services: Services, caplog: pytest.LogCaptureFixture
) -> None:
    async def fail() -> None:
        raise RuntimeError("secret of the server")

    services.act = fail
    with caplog.at_level(logging.ERROR):
        _, last = await services.lines("/v3/watch")
    assert last["error"]["code"] == Code.INTERNAL
    assert "secret" not in str(last)
    assert "secret of the server" in caplog.text


# Over a socket

Connect = Callable[[], Awaitable[tuple[asyncio.StreamReader, asyncio.StreamWriter]]]


@pytest.fixture
async def connect(services: Services) -> AsyncIterator[Connect]:
    front = Listener({}, services.routes, Limits(linger_seconds=0.05, max_message_bytes=50_000))
    address = await front.listen("127.0.0.1", 0)
    yield lambda: asyncio.open_connection(*address)
    await front.close()


def posted(path: str, body: bytes = b"{}") -> bytes:
    return b"POST %b HTTP/1.1\r\nhost: x\r\ncontent-length: %d\r\n\r\n%b" % (
        path.encode(),
        len(body),
        body,
    )


@pytest.mark.parametrize("path", ["/v3/lock/lock", "/v3/watch"])
async def test_a_disconnecting_client_ends_its_call(
    services: Services, connect: Connect, path: str
) -> None:
    """Or it would get the lock later, and keep it."""
    services.act = services.wait
    _, writer = await connect()
    writer.write(posted(path))
    async with asyncio.timeout(20):
        await services.begun.wait()
        writer.close()
        await services.cancelled.wait()


async def test_waiting_clients_get_tcp_keepalive(
    services: Services, connect: Connect, monkeypatch: pytest.MonkeyPatch
) -> None:
    """One whose host has lost its power sends nothing more, not even that it leaves."""
    accepted: list[Any] = []
    made = Http1Connection.connection_made

    def note(connection: Http1Connection, transport: Any) -> None:
        accepted.append(transport.get_extra_info("socket"))
        made(connection, transport)

    monkeypatch.setattr(Http1Connection, "connection_made", note)
    services.act = services.wait
    _, writer = await connect()
    writer.write(posted("/v3/lock/lock"))
    async with asyncio.timeout(20):
        await services.begun.wait()
    assert accepted[0].getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE)
    writer.close()


async def test_a_half_closed_client_still_gets_its_responses(connect: Connect) -> None:
    reader, writer = await connect()
    writer.write(posted("/v3/kv/put") * 3)
    writer.write_eof()
    async with asyncio.timeout(20):
        assert (await reader.read()).count(b"HTTP/1.1 200 ") == 3
    writer.close()


async def test_pipelined_requests_wait(services: Services, connect: Connect) -> None:
    """More than the server wants to hold meanwhile is left with the client."""
    go_on = asyncio.Event()

    async def wait() -> None:
        services.begun.set()
        await go_on.wait()

    services.act = wait
    reader, writer = await connect()
    writer.write(posted("/v3/kv/put"))
    async with asyncio.timeout(20):
        await services.begun.wait()
        writer.write(posted("/v3/kv/put", b" " * 50_000) * 50)
        go_on.set()
        for _ in range(51):
            assert (await reader.readuntil(b"\r\n\r\n")).startswith(b"HTTP/1.1 200 ")
            await reader.readexactly(2)
    writer.close()


async def test_a_body_that_is_too_large(services: Services, connect: Connect) -> None:
    reader, writer = await connect()
    writer.write(posted("/v3/kv/put", b" " * 100_001))
    async with asyncio.timeout(20):
        assert (await reader.read()).startswith(b"HTTP/1.1 413 ")
    writer.close()
    assert not services.asked
