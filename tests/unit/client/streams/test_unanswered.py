"""The error raised when a request on a stream times out."""

from collections.abc import Sequence
from random import Random
from typing import Any

import pytest

from etcd_pinwheel.client.core.core import ClientCore
from etcd_pinwheel.client.errors import (
    CallError,
    ConnectionLost,
    NoLeader,
    NotSent,
    OutcomeUnknown,
    TimedOut,
    Unauthenticated,
)
from etcd_pinwheel.client.lease.keep_alive import KeepAliveMachine
from etcd_pinwheel.client.lease.renewal import LossReason, Renewal
from etcd_pinwheel.client.runtime.flow import CLOSED_UNDER_STREAM
from etcd_pinwheel.client.streams.stream import StreamMachine
from etcd_pinwheel.client.watch.machine import WatchMachine
from etcd_pinwheel.client.watch.watcher import Watcher
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import WatchCreateRequest, WatchResponse
from etcd_pinwheel.protos.rpcs import LEASE_LEASE_KEEP_ALIVE
from tests.support.client.harness import A, ClientHarness

RESET = ConnectionError("reset")
NOT_WRITTEN = OutcomeUnknown("Internal error from Core", code=Code.INTERNAL)


def error_of(machine: StreamMachine[Any, Any], asked: Renewal | Watcher) -> CallError:
    """Return the error after 2.5 seconds of waiting."""
    nobody: Any = None
    core = ClientCore[Any](nobody, ClientHarness("round_robin", A).call)
    return core.unanswered_error(machine, LEASE_LEASE_KEEP_ALIVE, 2.5, asked.attempts)


def renewal() -> tuple[KeepAliveMachine, Renewal]:
    machine, renewal = KeepAliveMachine(Random(1)), Renewal(5, None, once=True)
    machine.add(renewal, 0.0)
    return machine, renewal


def creation() -> tuple[WatchMachine, Watcher]:
    machine = WatchMachine(Random(1), has_password=True)
    watcher = Watcher(WatchCreateRequest(key=b"k"), buffer_events=1)
    machine.add(watcher, 0.0)
    return machine, watcher


QUESTIONS: Sequence[Any] = [renewal, creation]


@pytest.mark.parametrize("ask", QUESTIONS)
def test_without_a_stream_nothing_was_sent(ask: Any) -> None:
    machine, asked = ask()
    machine.on_stream_end(RESET, 0.0)
    error = error_of(machine, asked)
    assert isinstance(error, NotSent)
    assert error.attempts == 0
    assert error.__cause__ is RESET


@pytest.mark.parametrize("ask", QUESTIONS)
def test_a_sent_request_stays_sent_after_its_stream_broke(ask: Any) -> None:
    machine, asked = ask()
    machine.opened(0.0)
    assert isinstance(error_of(machine, asked), TimedOut)
    machine.on_stream_end(RESET, 0.0)
    error = error_of(machine, asked)
    assert isinstance(error, TimedOut)
    assert error.attempts == 1
    assert error.__cause__ is RESET


@pytest.mark.parametrize("ask", QUESTIONS)
@pytest.mark.parametrize(
    "refusal",
    [
        Unauthenticated("etcdserver: invalid auth token", code=Code.UNAUTHENTICATED),
        NotSent("GOAWAY received; Error code: 0", code=Code.UNAVAILABLE),
        NOT_WRITTEN,
    ],
)
def test_a_rejected_stream_applied_nothing(ask: Any, refusal: Exception) -> None:
    """grpc.aio reports the last error if the rejection arrives just before the first message."""
    machine, asked = ask()
    machine.opened(0.0)
    machine.on_stream_end(refusal, 0.0)
    assert isinstance(error_of(machine, asked), NotSent)


@pytest.mark.parametrize("ask", QUESTIONS)
@pytest.mark.parametrize(
    "end",
    [
        NoLeader("etcdserver: no leader", code=Code.UNAVAILABLE),
        ConnectionLost(CLOSED_UNDER_STREAM, code=Code.UNAVAILABLE),
    ],
)
def test_a_stream_that_ended_otherwise_has_an_unknown_outcome(ask: Any, end: CallError) -> None:
    machine, asked = ask()
    machine.opened(0.0)
    machine.on_stream_end(end, 0.0)
    error = error_of(machine, asked)
    assert isinstance(error, TimedOut)
    assert error.text == f"no response within 2.5 s; last error: {end.text}"


def test_a_failed_write_does_not_make_earlier_renewals_unsent() -> None:
    machine, first = renewal()
    machine.opened(0.0)
    machine.add(Renewal(6, None, once=True), 0.1)
    machine.on_stream_end(NOT_WRITTEN, 0.2)
    assert isinstance(error_of(machine, first), TimedOut)


def test_renewals_of_an_earlier_stream_do_not_count_for_a_later_one() -> None:
    machine, first = renewal()
    machine.opened(0.0)
    machine.on_stream_end(RESET, 0.0)
    machine.remove(first, LossReason.CLOSED, 0.0)
    later = Renewal(6, None, once=True)
    machine.add(later, 0.0)
    machine.on_timer(10.0)
    machine.opened(10.0)
    machine.on_stream_end(NOT_WRITTEN, 10.0)
    assert isinstance(error_of(machine, later), NotSent)


def test_a_failed_write_does_not_make_earlier_creations_unsent() -> None:
    machine, first = creation()
    machine.opened(0.0)
    machine.received(WatchResponse(header={"revision": 1}, created=True, watch_id=0), 0.1)
    second = Watcher(WatchCreateRequest(key=b"l"), buffer_events=1)
    machine.add(second, 0.2)
    machine.on_stream_end(NOT_WRITTEN, 0.3)
    assert first.attempts == 1
    assert isinstance(error_of(machine, second), TimedOut)


@pytest.mark.parametrize("ask", QUESTIONS)
def test_requests_of_an_earlier_stream_may_have_been_applied(ask: Any) -> None:
    machine, asked = ask()
    machine.opened(0.0)
    machine.on_stream_end(RESET, 0.0)
    machine.on_timer(10.0)
    machine.opened(10.0)
    machine.on_stream_end(NotSent("closed", code=Code.UNAVAILABLE), 10.0)
    error = error_of(machine, asked)
    assert isinstance(error, TimedOut)
    assert error.attempts == 1
