"""tenacity strategies set the delays and may stop early, but never decide what is retried."""

import logging

import pytest
from tenacity import (
    Retrying,
    before_sleep_log,
    retry_always,
    stop_after_attempt,
    stop_after_delay,
    stop_never,
    wait_exponential,
    wait_fixed,
    wait_none,
)

from etcd_pinwheel import ConnectionLost, InvalidArgument, NotSent, OutcomeUnknown, RetryPolicy
from etcd_pinwheel.client.interceptors import Code
from etcd_pinwheel.client.operations import kv
from tests.support.client.harness import A, B, C, ClientHarness
from tests.support.client.interceptors import raising
from tests.support.client.scripted_call import BROKEN, NOT_SENT


def send_times(policy, expected=ConnectionLost, operation=kv.get, **settings):
    """Return when each attempt is sent, if every attempt fails at once."""
    harness = ClientHarness("round_robin", A, B, C, retry_policy=policy, **settings)
    harness.attempt_seconds, started, times = 0, harness.now, []
    with pytest.raises(expected):
        harness.run_flow(
            operation(harness.call, "k"), lambda _: times.append(harness.now - started) or BROKEN
        )
    return times


@pytest.mark.parametrize("policy_class", [RetryPolicy, Retrying])
def test_wait_and_stop(policy_class):
    policy = policy_class(wait=wait_exponential(0.25), stop=stop_after_attempt(4))
    assert send_times(policy) == [0, 0.25, 0.75, 1.75]


def test_stop_after_delay_uses_the_clients_clock():
    assert send_times(RetryPolicy(wait=wait_fixed(1), stop=stop_after_delay(2))) == [0, 1, 2]


def test_the_timeout_always_applies():
    assert send_times(RetryPolicy(wait=wait_fixed(2), stop=stop_never)) == [0, 2, 4]


@pytest.mark.parametrize("policy_class", [RetryPolicy, Retrying])
def test_without_a_wait_the_built_in_backoff_stays(policy_class):
    times = send_times(policy_class(stop=stop_after_attempt(6)))
    assert times == send_times(None)[:6]
    assert times[-1] > 0


def test_a_policy_cannot_make_a_write_retry():
    assert send_times(Retrying(retry=retry_always), operation=kv.put) == [0]


def test_retry_keeps_its_meaning():
    policy = RetryPolicy(wait=wait_fixed(1), stop=stop_after_attempt(2))
    assert send_times(policy, operation=kv.put, retry="at_least_once") == [0, 1]


def test_before_sleep_sees_each_failure():
    seen = []

    def record(state):
        seen.append((state.attempt_number, type(state.outcome.exception()), state.upcoming_sleep))

    send_times(RetryPolicy(wait=wait_fixed(1), stop=stop_after_attempt(3), before_sleep=record))
    assert seen == [(1, ConnectionLost, 1), (2, ConnectionLost, 1)]


def test_callbacks_can_name_the_call_like_a_function():
    names = []

    def record(state):
        names.append((state.fn.__name__, state.fn.__qualname__, state.fn.__module__))

    send_times(RetryPolicy(stop=stop_after_attempt(2), before_sleep=record))
    assert names == [("Range", "KV.Range", "etcdserverpb")]


@pytest.mark.parametrize("wait", [None, 0, wait_none()])
def test_tenacitys_spellings_of_no_wait_keep_the_built_in_backoff(wait):
    assert send_times(Retrying(wait=wait, stop=stop_after_attempt(6))) == send_times(None)[:6]


def test_tenacitys_log_hook_names_the_rpc(caplog):
    hook = before_sleep_log(logging.getLogger("app"), logging.WARNING)
    send_times(RetryPolicy(stop=stop_after_attempt(2), before_sleep=hook))
    (message,) = [record.message for record in caplog.records if record.name == "app"]
    assert "Range" in message
    assert "ConnectionLost" in message


@pytest.mark.parametrize("strategy", ["wait", "stop", "before_sleep"])
def test_an_exception_in_a_strategy_reaches_the_caller(strategy):
    assert send_times(RetryPolicy(**{strategy: raising(KeyError())}), KeyError) == [0]


def test_a_strategy_cannot_deny_a_write():
    policy = RetryPolicy(before_sleep=raising(NotSent("denied", code=Code.UNAVAILABLE)))
    assert send_times(policy, OutcomeUnknown, kv.put, retry="at_least_once") == [0]


@pytest.mark.parametrize("delay", [-1, float("nan")])
def test_an_invalid_delay_is_reported(delay):
    harness = ClientHarness("round_robin", A, retry_policy=RetryPolicy(wait=lambda _: delay))
    with pytest.raises(ValueError, match="must return 0 or more seconds"):
        harness.script(kv.get(harness.call, "k"), NOT_SENT)


async def asynchronous(state): ...


@pytest.mark.parametrize("strategy", [3, asynchronous])
def test_an_invalid_strategy_is_rejected(strategy):
    with pytest.raises(InvalidArgument, match=r"^stop must be a tenacity strategy"):
        RetryPolicy(stop=strategy)
