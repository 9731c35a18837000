"""The record of a call, with a fake runtime and clock."""

from typing import Any

import pytest
from prometheus_client import CollectorRegistry

from etcd_pinwheel import Client, ClientClosed, NotSent, TimedOut
from etcd_pinwheel.client.auth.sources import Password
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState
from etcd_pinwheel.client.interceptors.telemetry import TelemetryInterceptor
from etcd_pinwheel.client.runtime.flow import AttemptFailed, Send
from etcd_pinwheel.client.telemetry.observer import Observer, code_of
from etcd_pinwheel.client.telemetry.record import AttemptRecord, CallRecord, WaitRecord
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import AuthenticateResponse, RangeRequest, RangeResponse
from etcd_pinwheel.protos.rpcs import AUTH_AUTHENTICATE, KV_RANGE
from tests.support.client.scripted_call import BROKEN, CUT_SHORT, NOT_SENT, OK, A, B, failing
from tests.support.client.telemetry_harness import TelemetryHarness


def told(record: CallRecord) -> list[tuple[Any, ...]]:
    """The steps of a call, without their times."""
    return [
        (step.endpoint, step.code.name) if isinstance(step, AttemptRecord) else (step.reason,)
        for step in record.steps
    ]


def test_an_immediate_response_is_one_attempt() -> None:
    harness = TelemetryHarness(A)
    assert harness.run_flow(harness.get(), lambda *_: OK) is OK
    ((record, code),) = harness.records.calls
    assert code is Code.OK
    assert record.rpc is KV_RANGE
    assert record.steps == [AttemptRecord(1000.0, 1.0, A, Code.OK)]
    assert (record.started, record.ended) == (1000.0, 1001.0)


def test_a_retried_call_records_all_attempts_and_waits() -> None:
    harness = TelemetryHarness(A, B)
    assert harness.run_flow(harness.get(), failing(2, BROKEN, OK)) is OK
    ((record, _),) = harness.records.calls
    first, second = harness.sent_to[:2]
    assert {first, second} == {A, B}
    assert told(record) == [
        (first, "UNAVAILABLE"),
        (second, "UNAVAILABLE"),
        ("back-off",),
        (first, "OK"),
    ]
    assert record.attempts[0].text == BROKEN.text
    assert sum(step.seconds for step in record.steps) == pytest.approx(harness.now - 1000.0)


def test_one_wait_is_recorded_once_however_often_the_call_wakes() -> None:
    harness = TelemetryHarness(A, ready=[])
    flow = harness.get()
    next(flow)
    harness.now += 0.5
    flow.send(None)
    harness.say(A, ConnectivityState.READY)
    harness.now += 0.25
    assert type(flow.send(None)) is Send
    with pytest.raises(StopIteration):
        flow.send(OK)
    ((record, _),) = harness.records.calls
    assert record.steps[0] == WaitRecord(1000.0, 0.75, "wait for a member")
    assert len(record.steps) == 2


@pytest.mark.parametrize(
    ("failure", "error", "code"),
    [(NOT_SENT, NotSent, Code.UNAVAILABLE), (CUT_SHORT, TimedOut, Code.DEADLINE_EXCEEDED)],
)
def test_a_failed_call_has_the_code_of_its_error(
    failure: AttemptFailed, error: type[Exception], code: Code
) -> None:
    harness = TelemetryHarness(A)
    with pytest.raises(error):
        harness.run_flow(harness.get(), lambda *_: failure)
    assert [code for _, code in harness.records.calls] == [code]


def test_a_canceled_call_is_recorded() -> None:
    harness = TelemetryHarness(A)
    flow = harness.get()
    next(flow)
    flow.close()
    ((record, code),) = harness.records.calls
    assert code is Code.CANCELLED
    assert told(record) == [(A, "CANCELLED")]


def test_a_call_ended_by_closing_the_client_is_canceled() -> None:
    assert code_of(ClientClosed("the client is closed")) is Code.CANCELLED


def test_a_login_is_a_separate_call_and_a_wait_of_its_caller() -> None:
    harness = TelemetryHarness(A, credentials=Password("alice", "secret"))
    token = AuthenticateResponse(token="t1")
    harness.run_flow(harness.get(), lambda _, step: token if step.rpc is AUTH_AUTHENTICATE else OK)
    (login, _), (read, _) = harness.records.calls
    assert (login.rpc, told(login)) == (AUTH_AUTHENTICATE, [(A, "OK")])
    assert (read.rpc, told(read)) == (KV_RANGE, [("wait for a token",), (A, "OK")])


def test_a_call_to_one_endpoint_is_recorded() -> None:
    harness = TelemetryHarness(A, B)
    harness.run_flow(harness.call.at(B, KV_RANGE, RangeRequest()), lambda *_: OK)
    assert [told(record) for record, _ in harness.records.calls] == [[(B, "OK")]]


def test_calls_in_a_namespace_are_recorded() -> None:
    harness = TelemetryHarness(A)
    harness.run_flow(
        harness.call.within(b"a/").invoke(KV_RANGE, RangeRequest(key=b"k")), lambda *_: OK
    )
    assert len(harness.records.calls) == 1


def test_a_client_that_is_not_measured_has_no_telemetry_interceptor() -> None:
    """So that it pays nothing: nothing on the path of a call asks whether it is measured."""
    with Client("127.0.0.1:1") as client:
        assert client._caller.telemetry is None
        assert type(client._caller.observer) is Observer
    with Client("127.0.0.1:1", metrics=CollectorRegistry()) as client:
        assert type(client._caller.telemetry) is TelemetryInterceptor


def test_a_call_survives_a_failing_observer() -> None:
    class Broken(Observer):
        def call_ended(self, record: CallRecord, error: BaseException | None) -> None:
            raise RuntimeError("full")

    harness = TelemetryHarness(A)
    harness.call.observer = Broken()
    assert harness.run_flow(harness.get(), lambda *_: RangeResponse(count=3)).count == 3
