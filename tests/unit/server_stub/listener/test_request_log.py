"""The calls that are logged, and their trace contexts."""

import logging
from collections.abc import Collection
from typing import Any

import grpc
import pytest

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import PutRequest
from etcd_pinwheel.server_stub.api.call import Call
from etcd_pinwheel.server_stub.listener.request_log import RequestLog, trace_of
from tests.support.server_stub.inprocess.stubs import Stubs

TRACE, SPAN = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"
SAMPLED = {"traceparent": f"00-{TRACE}-{SPAN}-01"}
NOT_SAMPLED = {"traceparent": f"00-{TRACE}-{SPAN}-00"}
NAME = "etcd_pinwheel.server_stub.listener.request_log"


@pytest.mark.parametrize("text", [f"00-{TRACE}-{SPAN}-01", f"cc-{TRACE}-{SPAN}-01-what-comes"])
def test_a_trace_context_is_read(text: str) -> None:
    assert trace_of({"traceparent": text}) == {"trace_id": TRACE, "span_id": SPAN}


@pytest.mark.parametrize(
    "text",
    [
        "",
        TRACE,
        f"ff-{TRACE}-{SPAN}-01",
        f"00-{TRACE}-{SPAN}-01-more",
        f"00-{TRACE}-{SPAN}-01\n",
        f"00-{TRACE.upper()}-{SPAN}-01",
        f"00-{'0' * 32}-{SPAN}-01",
        f"00-{TRACE}-{'0' * 16}-01",
        f"00-{TRACE[:-1]}-{SPAN}-01",
        f"00-{TRACE[:-1]}٣-{SPAN}-01",
        '{"level":"error","msg":"forged"}' * 100,
    ],
)
def test_a_malformed_trace_context_is_ignored(text: str) -> None:
    assert trace_of({"traceparent": text}) == {}


@pytest.mark.parametrize(
    ("seconds", "refusal", "metadata", "levels"),
    [
        (0.1, "", SAMPLED, []),
        (0.1, "no such lease", {}, []),
        (0.1, "no such lease", NOT_SAMPLED, []),
        (0.1, "no such lease", SAMPLED, ["INFO"]),
        (0.4, "", {}, ["WARNING"]),
        (0.4, "no such lease", SAMPLED, ["WARNING"]),
    ],
)
def test_slow_calls_and_rejections_of_traced_ones_are_logged(
    seconds: float,
    refusal: str,
    metadata: dict[str, str],
    levels: list[str],
    caplog: pytest.LogCaptureFixture,
) -> None:
    log = RequestLog(0.3)
    with caplog.at_level(logging.INFO, NAME):
        log.add(rpcs.KV_PUT, Call(metadata, "10.0.0.7:1234"), seconds, refusal)
        log.add(rpcs.WATCH_WATCH, Call(metadata), seconds, refusal)
    assert [record.levelname for record in caplog.records] == levels
    for record in caplog.records:
        facts = vars(record)
        assert facts["response type"] == "/etcdserverpb.KV/Put"
        assert facts["remote"] == "10.0.0.7:1234"
        assert facts["time spent"] == f"{seconds * 1000:.3f}ms"
        assert facts.get("error", "") == refusal
        assert facts.get("trace_id") == (TRACE if metadata else None)


def test_the_same_rejection_is_logged_once_a_second(caplog: pytest.LogCaptureFixture) -> None:
    log = RequestLog(0.3)
    with caplog.at_level(logging.INFO, NAME):
        for refusal in ("no such lease", "no such lease", "5 is too large", "6 is too large"):
            log.add(rpcs.KV_PUT, Call(SAMPLED), 0.1, refusal)
    assert [vars(record)["error"] for record in caplog.records] == [
        "no such lease",
        "5 is too large",
    ]


@pytest.mark.parametrize(("slow_seconds", "lines"), [(0.3, range(100, 2000)), (0.0, [2000])])
def test_an_overloaded_server_logs_some_of_the_slow_calls(
    slow_seconds: float, lines: Collection[int], caplog: pytest.LogCaptureFixture
) -> None:
    log = RequestLog(slow_seconds)
    with caplog.at_level(logging.INFO, NAME):
        for _ in range(2000):
            log.add(rpcs.KV_PUT, Call({}), 0.4, "")
    assert len(caplog.records) in lines


async def test_a_call_canceled_by_its_client_is_logged_as_such(
    serve: Any, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG, NAME)
    served = await serve()
    async with grpc.aio.insecure_channel(served.address) as channel:
        put = Stubs(channel).put
        call = put(PutRequest(key=b"!wait"))
        await served.services.until(lambda: served.services.requests)
        call.cancel()
        await served.services.until(lambda: served.services.cancelled)
    assert [vars(record)["error"] for record in caplog.records] == ["context canceled"]


async def test_at_debug_level_each_call_is_logged(
    serve: Any, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG, NAME)
    served = await serve()
    async with grpc.aio.insecure_channel(served.address) as channel:
        put = Stubs(channel).put
        await put(PutRequest(), timeout=20)
        refused = PutRequest(key=b"!refuse", value=b"no such lease")
        with pytest.raises(grpc.aio.AioRpcError):
            await put(refused, timeout=20, metadata=tuple(SAMPLED.items()))
        with pytest.raises(grpc.aio.AioRpcError):
            await put(PutRequest(key=b"!raise"), timeout=20, metadata=tuple(SAMPLED.items()))
    first, second, failure, third = (vars(record) for record in caplog.records)
    assert (first["msg"], first["levelname"]) == ("request stats", "DEBUG")
    assert "trace_id" not in first
    assert (second["error"], second["trace_id"]) == ("no such lease", TRACE)
    assert (failure["levelname"], failure["trace_id"]) == ("ERROR", TRACE)
    assert third["span_id"] == SPAN
