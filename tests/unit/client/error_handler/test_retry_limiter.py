"""The limit on concurrent retries, as data and simulated with many calls."""

from random import Random
from typing import Any

import pytest

from etcd_pinwheel import ConnectionLost, OutcomeUnknown, TimedOut
from etcd_pinwheel.client.error_handler.retry_limiter import RetryLimiter
from etcd_pinwheel.client.operations import kv
from etcd_pinwheel.client.runtime.flow import AttemptFailed, Flow, Send, Sleep
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import RangeResponse
from etcd_pinwheel.server_stub.simulation.loop import VirtualLoop
from tests.support.client.harness import A, B, C, ClientHarness

BROKEN = AttemptFailed(Code.UNAVAILABLE, "Stream removed (Socket closed)")
MOST = 5


def test_concurrent_retries_are_limited() -> None:
    turns = RetryLimiter(2, Random(0))
    assert [turns.try_acquire() for _ in range(3)] == [True, True, False]
    turns.release()
    assert [turns.try_acquire() for _ in range(2)] == [True, False]


def test_a_slot_that_was_not_acquired_is_not_released() -> None:
    with pytest.raises(AssertionError):
        RetryLimiter(2, Random(0)).release()


class Crowd:
    """Many calls at once on the clock of a scene: every attempt takes ``attempt_seconds``."""

    def __init__(self, harness: ClientHarness, attempt_seconds: float, failures: int) -> None:
        self.harness = harness
        self._attempt_seconds = attempt_seconds
        self._failures = failures
        self._loop = VirtualLoop(start=harness.now)
        self._attempts: dict[Flow[Any], int] = {}
        self._again: set[Flow[Any]] = set()
        self.max_retries = 0
        self.ended: list[OutcomeUnknown | None] = []

    def add(self, flow: Flow[Any]) -> None:
        self._attempts[flow] = 0
        self._wait(0.0, flow, None)

    def run(self) -> None:
        self._loop.run_for(60)

    def _resume(self, flow: Flow[Any], outcome: Any) -> None:
        self.harness.now = self._loop.now
        self._again.discard(flow)
        try:
            step = flow.throw(outcome) if isinstance(outcome, AttemptFailed) else flow.send(outcome)
        except StopIteration:
            self.ended.append(None)
        except OutcomeUnknown as error:
            self.ended.append(error)
        else:
            self._take(flow, step)

    def _take(self, flow: Flow[Any], step: Any) -> None:
        if isinstance(step, Sleep):
            self._wait(step.seconds, flow, None)
            return
        assert isinstance(step, Send)
        self._attempts[flow] += 1
        if self._attempts[flow] > 1:
            self._again.add(flow)
            self.max_retries = max(self.max_retries, len(self._again))
        fails = self._attempts[flow] <= self._failures
        outcome = AttemptFailed(BROKEN.code, BROKEN.text) if fails else RangeResponse()
        if step.timeout_seconds is not None and step.timeout_seconds < self._attempt_seconds:
            late = AttemptFailed(Code.DEADLINE_EXCEEDED, "Deadline Exceeded")
            self._wait(step.timeout_seconds, flow, late)
        else:
            self._wait(self._attempt_seconds, flow, outcome)

    def _wait(self, seconds: float, flow: Flow[Any], outcome: Any) -> None:
        self._loop.call_later(seconds, self._resume, flow, outcome)


@pytest.mark.parametrize("policy", ["round_robin", "health_aware"])
def test_excess_retries_wait_for_a_slot_instead_of_failing(policy: str) -> None:
    harness = ClientHarness(policy, A, B, C, retry_limiter=RetryLimiter(MOST, Random(1)))
    crowd = Crowd(harness, attempt_seconds=0.01, failures=2)
    for _ in range(200):
        crowd.add(kv.get(harness.call, "k"))
    crowd.run()
    assert crowd.max_retries == MOST
    assert crowd.ended == [None] * 200


def test_a_retry_without_a_slot_raises_its_last_attempts_error() -> None:
    turns = RetryLimiter(MOST, Random(1))
    harness = ClientHarness("round_robin", A, B, C, retry_limiter=turns)
    crowd = Crowd(harness, attempt_seconds=0.6, failures=1)
    started = harness.now
    for _ in range(20):
        crowd.add(kv.get(harness.call, "k", timeout=1.0))
    crowd.run()
    assert harness.now - started <= 1.0
    seen = [(type(error), error.attempts) for error in crowd.ended if error is not None]
    assert seen.count((TimedOut, 2)) == MOST
    assert seen.count((ConnectionLost, 1)) == 20 - MOST
    assert [turns.try_acquire() for _ in range(MOST)] == [True] * MOST  # all were given back


def test_first_attempts_need_no_slot() -> None:
    turns = RetryLimiter(1, Random(0))
    assert turns.try_acquire()
    harness = ClientHarness("round_robin", A, retry_limiter=turns)
    assert harness.run_flow(kv.get(harness.call, "k"), lambda _: RangeResponse()) is None


@pytest.mark.parametrize("end", ["close", "interrupt"])
def test_a_slot_is_released_however_the_call_ends(end: str) -> None:
    turns = RetryLimiter(1, Random(0))
    harness = ClientHarness("round_robin", A, B, retry_limiter=turns)
    flow = kv.get(harness.call, "k")
    assert isinstance(next(flow), Send)
    assert isinstance(flow.throw(BROKEN), Send)
    assert not turns.try_acquire()
    if end == "close":
        flow.close()
    else:
        with pytest.raises(KeyboardInterrupt):
            flow.throw(KeyboardInterrupt)
    assert turns.try_acquire()
