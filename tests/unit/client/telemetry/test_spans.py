"""The spans of calls, without a server."""

from collections.abc import Callable
from contextvars import copy_context
from itertools import pairwise
from typing import Any

import pytest
from opentelemetry import baggage, context, trace
from opentelemetry.sdk.trace import ReadableSpan, TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from opentelemetry.sdk.trace.sampling import ALWAYS_OFF
from opentelemetry.semconv.attributes import error_attributes, rpc_attributes, server_attributes
from opentelemetry.semconv.schemas import Schemas
from opentelemetry.trace import SpanKind, StatusCode

from etcd_pinwheel import Client, EtcdError, NotSent, TimedOut
from etcd_pinwheel.client.auth.sources import Password
from etcd_pinwheel.client.runtime.flow import Send
from etcd_pinwheel.client.telemetry import spans
from etcd_pinwheel.client.telemetry.observer import Observer
from etcd_pinwheel.client.telemetry.record import CallRecord
from etcd_pinwheel.client.telemetry.spans import Tracing
from etcd_pinwheel.protos.etcdserverpb import AuthenticateResponse, PutRequest
from etcd_pinwheel.protos.rpcs import AUTH_AUTHENTICATE, KV_PUT
from tests.support.client.scripted_call import BROKEN, CUT_SHORT, DONE, OK, A, B, failing
from tests.support.client.telemetry_harness import TelemetryHarness

exporter = InMemorySpanExporter()
provider = TracerProvider(shutdown_on_exit=False)
provider.add_span_processor(SimpleSpanProcessor(exporter))
tracer = provider.get_tracer("the program")


@pytest.fixture(autouse=True)
def finished() -> Callable[[], tuple[ReadableSpan, ...]]:
    """The spans that have ended."""
    exporter.clear()
    return exporter.get_finished_spans


def stage_with(*urls: str, **options: Any) -> TelemetryHarness:
    return TelemetryHarness(*urls, tracing=Tracing(provider, lambda: A), **options)


def headers(step: Send) -> dict[str, str]:
    return dict(step.metadata or ())


def test_span_names_follow_the_semantic_conventions() -> None:
    assert Schemas.V1_45_0.value == spans.SCHEMA_URL
    assert [spans.SYSTEM, spans.METHOD, spans.STATUS_CODE] == [
        rpc_attributes.RPC_SYSTEM_NAME,
        rpc_attributes.RPC_METHOD,
        rpc_attributes.RPC_STATUS_CODE,
    ]
    assert [spans.ERROR_TYPE, spans.ADDRESS, spans.PORT] == [
        error_attributes.ERROR_TYPE,
        server_attributes.SERVER_ADDRESS,
        server_attributes.SERVER_PORT,
    ]


def test_an_immediate_response_is_one_span(finished: Any) -> None:
    harness = stage_with(A)
    sent: list[Send] = []
    with tracer.start_as_current_span("order") as order:
        harness.run_flow(harness.get(), lambda _, step: sent.append(step) or OK)
        assert trace.get_current_span() is order
    read, _ = finished()
    assert (read.name, read.kind) == ("etcdserverpb.KV/Range", SpanKind.CLIENT)
    assert read.parent.span_id == order.get_span_context().span_id
    assert dict(read.attributes) == {
        "rpc.system.name": "grpc",
        "rpc.method": "etcdserverpb.KV/Range",
        "server.address": "a",
        "server.port": 2379,
        "rpc.status_code": "OK",
    }
    assert read.end_time - read.start_time == 1_000_000_000
    ids = f"{read.context.trace_id:032x}-{read.context.span_id:016x}"
    assert headers(sent[0])["traceparent"].startswith(f"00-{ids}-")


@pytest.mark.parametrize(
    ("url", "address"),
    [
        ("unix:///run/etcd.sock", "/run/etcd.sock"),
        ("unix://etcd.sock", "etcd.sock"),
        ("unix://localhost:2379", "localhost:2379"),
        ("unixs://run/etcd:a", "run/etcd:a"),
    ],
)
def test_the_address_of_a_unix_socket_is_its_path(url: str, address: str, finished: Any) -> None:
    harness = stage_with(url)
    harness.run_flow(harness.get(), lambda *_: OK)
    (read,) = finished()
    assert read.attributes["server.address"] == address
    assert "server.port" not in read.attributes


def test_a_call_that_reaches_no_member_has_an_address(finished: Any, tmp_path: Any) -> None:
    def address_of(call: Callable[..., Any], *args: Any) -> str:
        with pytest.raises(EtcdError):
            call(*args, timeout=0.01)
        return finished()[-1].attributes["server.address"]

    a, b, c = (str(tmp_path / name) for name in "abc")
    with Client([f"unix://{a}", f"unix://{b}"], tracing=provider) as etcd:
        assert address_of(etcd.get, "k") == a
        assert address_of(etcd.maintenance.status, f"unix:{b}") == b
        assert address_of(etcd.maintenance.status, "root:secret@host") == a
        etcd.set_endpoints(f"unix://{c}")
        assert address_of(etcd.get, "k") == c
    with Client(discovery_srv="etcd.test", srv_resolver=lambda _: [], tracing=provider) as etcd:
        assert address_of(etcd.get, "k") == "etcd.test"


def test_each_attempt_and_wait_of_a_retried_call_is_a_span(finished: Any) -> None:
    harness = stage_with(A, B)
    harness.run_flow(harness.get(), failing(2, BROKEN, OK))
    *steps, read = finished()
    assert [step.name for step in steps] == ["attempt", "attempt", "back-off", "attempt"]
    assert {step.parent.span_id for step in steps} == {read.context.span_id}
    assert {step.attributes["server.address"] for step in steps[:2]} == {"a", "b"}
    assert steps[0].status.status_code is StatusCode.ERROR
    assert steps[0].status.description == BROKEN.text
    assert steps[-1].end_time == read.end_time
    assert all(one.end_time <= other.start_time for one, other in pairwise(steps))
    assert read.status.status_code is StatusCode.UNSET
    assert read.attributes["etcd_pinwheel.attempts"] == 3


def test_an_error_is_recorded_without_keys_and_values(finished: Any) -> None:
    harness = stage_with(A)
    request = PutRequest(key=b"secret key", value=b"secret value")
    with pytest.raises(TimedOut):
        harness.run_flow(harness.call.invoke(KV_PUT, request), lambda *_: CUT_SHORT)
    (write,) = finished()
    assert write.attributes["error.type"] == "DEADLINE_EXCEEDED"
    assert write.status.status_code is StatusCode.ERROR
    assert write.status.description == CUT_SHORT.text
    assert "secret" not in write.to_json()


def test_a_call_that_only_waits_has_a_child_span(finished):
    harness = stage_with()
    with pytest.raises(NotSent):
        harness.run_flow(harness.put(), lambda *_: DONE)
    assert [each.name for each in finished()] == ["wait for a member", "etcdserverpb.KV/Put"]


def test_a_login_is_a_span_below_the_call(finished: Any) -> None:
    harness = stage_with(A, credentials=Password("alice", "secret"))
    sent: list[Send] = []

    def outcome(_: int, step: Send) -> Any:
        sent.append(step)
        return AuthenticateResponse(token="t1") if step.rpc is AUTH_AUTHENTICATE else DONE

    harness.run_flow(harness.put(), outcome)
    login, waited, _, write = finished()
    assert [login.name, waited.name] == ["etcdserverpb.Auth/Authenticate", "wait for a token"]
    assert login.parent.span_id == write.context.span_id
    for step, span in zip(sent, (login, write), strict=True):
        (own,) = [value for name, value in step.metadata or () if name == "traceparent"]
        assert f"{span.context.span_id:016x}" in own
    assert headers(sent[1])["token"] == "t1"


def test_the_applications_propagator_decides_what_is_sent(monkeypatch: pytest.MonkeyPatch) -> None:
    """What cannot be sent in a header is left out: it would make the call fail."""
    harness = stage_with(A)
    sent: list[Send] = []
    token = context.attach(baggage.set_baggage("shop", "Köln"))
    try:
        harness.run_flow(harness.get(), lambda _, step: sent.append(step) or OK)
    finally:
        context.detach(token)
    assert headers(sent[0])["baggage"] == "shop=K%C3%B6ln"

    class Odd:
        def inject(self, carrier: dict[str, str], *_: object) -> None:
            carrier |= {"X-Trace": "1", "bad\nname": "2", "value": "3\r\n"}

    monkeypatch.setattr("opentelemetry.propagate.inject", Odd().inject)
    harness.run_flow(harness.get(), lambda _, step: sent.append(step) or OK)
    assert headers(sent[1]) == {"x-trace": "1"}


def test_a_broken_propagator_leaves_no_span_behind(monkeypatch: pytest.MonkeyPatch) -> None:
    """The span would stay the current one, and adopt all later spans of the thread."""

    def inject(*_: object) -> None:
        raise RuntimeError("broken")

    monkeypatch.setattr("opentelemetry.propagate.inject", inject)
    harness = stage_with(A)
    assert harness.run_flow(harness.get(), lambda *_: OK) is OK
    assert trace.get_current_span() is trace.INVALID_SPAN


def test_a_span_ends_though_the_metrics_fail(finished: Any) -> None:
    class Broken(Observer):
        def call_ended(self, record: CallRecord, error: BaseException | None) -> None:
            raise RuntimeError("full")

    harness = stage_with(A)
    harness.call.observer = Broken()
    assert harness.run_flow(harness.get(), lambda *_: OK) is OK
    assert trace.get_current_span() is trace.INVALID_SPAN
    assert len(finished()) == 1


def test_a_call_that_is_not_sampled_has_no_spans_but_sends_its_context(finished: Any) -> None:
    harness = TelemetryHarness(
        A, tracing=Tracing(TracerProvider(ALWAYS_OFF, shutdown_on_exit=False), lambda: A)
    )
    sent: list[Send] = []
    harness.run_flow(harness.get(), lambda _, step: sent.append(step) or OK)
    assert not finished()
    flags = int(headers(sent[0])["traceparent"].rpartition("-")[2], 16)
    assert not flags & trace.TraceFlags.SAMPLED


def test_a_call_dropped_elsewhere_ends_its_span(
    finished: Any, caplog: pytest.LogCaptureFixture
) -> None:
    """As when its event loop is gone: Python closes the generator in some other context."""
    flow = stage_with(A).get()
    copy_context().run(next, flow)
    flow.close()
    (read,) = finished()
    assert read.attributes["rpc.status_code"] == "CANCELLED"
    assert not caplog.records
