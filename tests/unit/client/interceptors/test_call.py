"""A call's stages, with a fake runtime and clock."""

import math
from typing import Any

import pytest

from etcd_pinwheel import ClientClosed, ConnectionLost, NotSent, TimedOut, Unavailable
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState
from etcd_pinwheel.client.runtime.flow import AttemptFailed, AwaitChange, Send
from etcd_pinwheel.protos import errors as table
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import (
    RangeRequest,
)
from etcd_pinwheel.protos.rpcs import KV_RANGE
from tests.support.client.scripted_call import (
    BROKEN,
    CUT_SHORT,
    DONE,
    NOT_SENT,
    OK,
    A,
    B,
    C,
    ScriptedCallHarness,
    failing,
)

LEARNER = AttemptFailed(Code.UNAVAILABLE, table.NOT_SUPPORTED_FOR_LEARNER.text)
LEADER_CHANGED = AttemptFailed(Code.UNAVAILABLE, table.LEADER_CHANGED.text)


def test_the_first_response_is_returned() -> None:
    harness = ScriptedCallHarness(A)
    assert harness.run_flow(harness.get(), lambda *_: OK) is OK
    assert harness.sent_to == [A]
    assert harness.pauses == []
    harness.assert_all_paid_back()


def test_an_attempt_gets_the_remaining_time() -> None:
    harness = ScriptedCallHarness(A)
    seen: list[float | None] = []

    def outcome(count: int, send: Send) -> Any:
        seen.append(send.timeout_seconds)
        harness.now += 1.0
        return BROKEN if count == 1 else OK

    harness.run_flow(harness.get(timeout=3.0), outcome)
    assert seen[0] == pytest.approx(3.0)
    assert seen[1] == pytest.approx(3.0 - 1.0 - sum(harness.pauses))


def test_an_infinite_timeout_sets_no_deadline() -> None:
    harness = ScriptedCallHarness(A)
    seen: list[float | None] = []

    def outcome(_: int, send: Send) -> Any:
        seen.append(send.timeout_seconds)
        return OK

    harness.run_flow(harness.get(timeout=math.inf), outcome)
    assert seen == [None]


def test_calls_rotate_over_the_endpoints() -> None:
    harness = ScriptedCallHarness(A, B, C)
    for _ in range(6):
        harness.run_flow(harness.get(), lambda *_: OK)
    assert sorted(harness.sent_to) == [A, A, B, B, C, C]
    assert harness.sent_to[:3] == harness.sent_to[3:]


def test_a_read_whose_connection_breaks_is_sent_again() -> None:
    harness = ScriptedCallHarness(A, B, C)
    assert harness.run_flow(harness.get(), failing(2, BROKEN, OK)) is OK
    assert len(set(harness.sent_to)) == 3
    harness.assert_all_paid_back()


@pytest.mark.parametrize(
    ("failure", "error"),
    [(BROKEN, ConnectionLost), (LEADER_CHANGED, Unavailable), (CUT_SHORT, TimedOut)],
)
def test_a_write_that_may_have_been_applied_is_sent_once(
    failure: AttemptFailed, error: type[Exception]
) -> None:
    harness = ScriptedCallHarness(A, B, C)
    with pytest.raises(error):
        harness.run_flow(harness.put(), lambda *_: failure)
    assert len(harness.sent) == 1
    harness.assert_all_paid_back()


def test_an_unsent_write_is_retried() -> None:
    harness = ScriptedCallHarness(A, B, C)
    assert harness.run_flow(harness.put(), failing(2, NOT_SENT, DONE)) is DONE
    assert len(set(harness.sent_to)) == 3


def test_a_learners_rejection_fails_over_even_for_writes() -> None:
    harness = ScriptedCallHarness(A, B)
    assert harness.run_flow(harness.put(), failing(1, LEARNER, DONE)) is DONE
    alone = ScriptedCallHarness(A)
    with pytest.raises(Exception, match="rpc not supported for learner"):
        alone.run_flow(alone.put(), lambda *_: LEARNER)
    assert len(alone.sent) == 1


def test_backoff_follows_a_quorum_of_attempts() -> None:
    harness = ScriptedCallHarness(A, B, C)
    harness.run_flow(harness.get(), failing(6, LEADER_CHANGED, OK))
    assert len(harness.pauses) == 3  # after 2, 4 and 6 failures of 3 endpoints
    first, second, third = harness.pauses
    assert first == pytest.approx(0.025, rel=0.11)
    assert second == pytest.approx(0.05, rel=0.11)
    assert third == pytest.approx(0.1, rel=0.11)


def test_retries_are_bounded_by_time_and_outlast_an_election() -> None:
    """clientv3 burns its 100 attempts in about a second; see etcd-client.md section 9.2."""
    harness = ScriptedCallHarness(A, B, C)
    started = harness.now
    answered = harness.run_flow(
        harness.get(), lambda *_: OK if harness.now - started > 3.0 else LEADER_CHANGED
    )
    assert answered is OK
    assert len(harness.sent) < 30


def test_a_timeout_reports_the_last_failure() -> None:
    harness = ScriptedCallHarness(A)
    with pytest.raises(Unavailable) as caught:
        harness.run_flow(harness.get(timeout=1.0), lambda *_: LEADER_CHANGED)
    error = caught.value
    assert error.text == table.LEADER_CHANGED.text
    assert error.endpoint == A
    assert error.attempts == len(harness.sent) > 3
    assert error.elapsed_seconds <= 1.0


def test_without_a_connection_a_call_waits_until_its_deadline_and_gives_the_cause() -> None:
    harness = ScriptedCallHarness(A, B, ready=[])
    harness.say(A, ConnectivityState.FAILING, "Connection refused")
    started = harness.now
    with pytest.raises(NotSent) as caught:
        harness.run_flow(harness.put(timeout=2.0), lambda *_: DONE)
    assert harness.now - started == pytest.approx(2.0, abs=0.01)
    assert harness.sent_to == []
    error = caught.value
    assert error.attempts == 0
    assert error.reasons[A] == "Connection refused"
    assert "connecting" in error.reasons[B]
    assert "Connection refused" in str(error)


def test_not_sent_is_raised_only_if_nothing_was_ever_sent() -> None:
    harness = ScriptedCallHarness(A)

    def outcome(count: int, _: Send) -> Any:
        harness.say(A, ConnectivityState.FAILING, "gone")
        return BROKEN

    with pytest.raises(ConnectionLost):
        harness.run_flow(harness.get(timeout=2.0), outcome)


def test_a_waiting_call_continues_when_an_endpoint_connects() -> None:
    harness = ScriptedCallHarness(A, ready=[])
    flow = harness.get()
    step = next(flow)
    assert isinstance(step, AwaitChange)
    woken: list[bool] = []
    harness.channel.dispatcher.when_changed(step.seen_version, lambda: woken.append(True))
    harness.say(A, ConnectivityState.READY)
    assert woken
    step = flow.send(None)
    assert isinstance(step, Send)


def test_a_change_between_picking_and_waiting_is_not_lost() -> None:
    harness = ScriptedCallHarness(A, ready=[])
    step = next(harness.get())
    assert isinstance(step, AwaitChange)
    harness.say(A, ConnectivityState.READY)
    woken: list[bool] = []
    harness.channel.dispatcher.when_changed(step.seen_version, lambda: woken.append(True))
    assert woken


def test_an_interrupted_call_is_reported_to_the_balancer() -> None:
    harness = ScriptedCallHarness(A)
    flow = harness.get()
    harness.sent.append(next(flow))
    with pytest.raises(KeyboardInterrupt):
        flow.throw(KeyboardInterrupt)
    harness.assert_all_paid_back()


def test_a_dropped_call_is_reported_to_the_balancer() -> None:
    harness = ScriptedCallHarness(A)
    flow = harness.get()
    harness.sent.append(next(flow))
    flow.close()
    harness.assert_all_paid_back()


def test_a_closed_client_fails_later_and_waiting_calls() -> None:
    harness = ScriptedCallHarness(A, ready=[])
    waiting = harness.get()
    next(waiting)
    harness.channel.close()
    with pytest.raises(ClientClosed):
        waiting.send(None)
    with pytest.raises(ClientClosed):
        next(harness.get())


def test_a_direct_call_is_sent_once_to_its_endpoint() -> None:
    harness = ScriptedCallHarness(A, B, C)
    flow = harness.call.at("b", KV_RANGE, RangeRequest(key=b"k"))
    with pytest.raises(NotSent):
        harness.run_flow(flow, lambda *_: NOT_SENT)
    assert harness.sent_to == [B]


def test_a_stream_waits_for_an_endpoint() -> None:
    harness = ScriptedCallHarness(A, ready=[])
    flow = harness.call.pick_for_stream(KV_RANGE)
    assert isinstance(next(flow), AwaitChange)
    harness.say(A, ConnectivityState.READY)
    with pytest.raises(StopIteration) as stop:
        flow.send(None)
    assert stop.value.value.endpoint.url == A
