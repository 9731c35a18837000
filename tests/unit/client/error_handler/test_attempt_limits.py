"""After how long an attempt is given up: as data, and in calls with a fake runtime and clock."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any

import pytest

from etcd_pinwheel import CallError, Config, NotSent, TimedOut
from etcd_pinwheel import get as get_op
from etcd_pinwheel import put as put_op
from etcd_pinwheel.client.error_handler.attempt_timeouts import AttemptTimeouts
from etcd_pinwheel.client.interceptors.caller import Caller
from etcd_pinwheel.client.operations import kv, lease, txn
from etcd_pinwheel.client.operations.txn import Txn
from etcd_pinwheel.client.runtime.flow import AttemptFailed, Flow, Send
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import (
    AuthenticateRequest,
    HashKVRequest,
    PutRequest,
    PutResponse,
    RangeRequest,
    RangeResponse,
)
from etcd_pinwheel.protos.rpcs import KV_RANGE
from tests.support.client.scene import A, B, C, Scene

KEY = RangeRequest(key=b"k")
RANGE = RangeRequest(key=b"k", range_end=b"l")
COUNT = RangeRequest(key=b"k", range_end=b"l", count_only=True)
LOGIN = AuthenticateRequest()
WRITE = Txn().then(put_op("k", "v")).to_request()


@pytest.mark.parametrize("left", [5.0, 30.0, 3600.0, math.inf])
@pytest.mark.parametrize(
    ("rpc", "request_", "asked", "limits"),
    [
        (rpcs.KV_PUT, PutRequest(), True, [1.0, 1.0, 2.0, 4.0]),
        (rpcs.KV_TXN, WRITE, True, [1.0, 1.0, 2.0, 4.0]),
        (rpcs.KV_RANGE, KEY, False, [1.0, 1.0, 2.0, 4.0]),
        (rpcs.KV_RANGE, COUNT, False, [1.0, 1.0, 2.0, 4.0]),
        (rpcs.LEASE_LEASE_GRANT, None, False, [1.0, 1.0, 2.0, 4.0]),
    ],
    ids=["a write that is repeated", "a transaction", "a key", "a count", "a lease"],
)
def test_the_limits_do_not_depend_on_the_timeout(
    rpc: Any, request_: Any, asked: bool, limits: list[float], left: float
) -> None:
    given = [
        AttemptTimeouts(0.4).seconds(rpc, request_, left, unanswered, asked=asked)
        for unanswered in range(len(limits))
    ]
    assert given == limits


@pytest.mark.parametrize(("left", "first"), [(5.0, 2.0), (30.0, 5.0), (math.inf, 5.0)])
def test_a_login_is_given_up_once(left: float, first: float) -> None:
    """Also when the budget is used up: it may have been forwarded to a dead leader."""
    limits = AttemptTimeouts(0.4)
    for _ in range(2):
        assert limits.seconds(rpcs.AUTH_AUTHENTICATE, LOGIN, left) == first
        assert limits.seconds(rpcs.AUTH_AUTHENTICATE, LOGIN, left, 1) == left
        limits.spend()


@pytest.mark.parametrize("left", [0.5, 1.0, 2.0])
def test_a_short_call_leaves_time_for_a_second_attempt(left: float) -> None:
    limits = AttemptTimeouts(0.4)
    assert limits.seconds(rpcs.KV_RANGE, KEY, left) == pytest.approx(0.4 * left)
    assert limits.seconds(rpcs.KV_RANGE, KEY, 0.6 * left, 1) == min(1.0, 0.6 * left)


@pytest.mark.parametrize(
    ("rpc", "request_"),
    [
        (rpcs.KV_RANGE, RANGE),
        (rpcs.KV_TXN, Txn().then(get_op("k", "l")).to_request()),
        (rpcs.MAINTENANCE_HASH_KV, HashKVRequest()),
    ],
)
@pytest.mark.parametrize("asked", [False, True])
def test_a_read_that_may_be_large_is_given_up_once_and_late(
    rpc: Any, request_: Any, asked: bool
) -> None:
    limits = AttemptTimeouts(0.4)
    assert limits.seconds(rpc, request_, 100.0, asked=asked) == 40.0
    assert limits.seconds(rpc, request_, 60.0, 1, asked=asked) == 60.0
    assert limits.seconds(rpc, request_, math.inf, asked=asked) == math.inf


@pytest.mark.parametrize(
    ("rpc", "request_"),
    [(rpcs.KV_RANGE, KEY), (rpcs.KV_PUT, PutRequest()), (rpcs.KV_TXN, WRITE)],
)
def test_nothing_is_given_up_while_answers_take_nearly_as_long(rpc: Any, request_: Any) -> None:
    limits = AttemptTimeouts(0.4)
    given = []
    for seconds in (0.0, 0.1, 0.6, 1.0, 10.0):
        limits.answered(rpc, request_, seconds)
        given.append(limits.seconds(rpcs.KV_PUT, PutRequest(), 5.0, asked=True))
    assert given == pytest.approx([1.0, 1.0, 2.4, 4.0, 5.0])


def test_a_large_answer_says_nothing_about_small_ones() -> None:
    limits = AttemptTimeouts(0.4)
    limits.answered(rpcs.KV_RANGE, RANGE, 10.0)
    assert limits.seconds(rpcs.KV_RANGE, KEY, 30.0) == 1.0


def test_a_policy_without_limits() -> None:
    assert AttemptTimeouts(1.0).seconds(rpcs.KV_PUT, PutRequest(), 30.0, asked=True) == 30.0


# In calls


def hanging(scene: Scene) -> Callable[[Send], AttemptFailed]:
    """Let every attempt use all its time, without an answer."""

    def hang(send: Send) -> AttemptFailed:
        assert send.timeout_seconds is not None
        scene.now += send.timeout_seconds
        return AttemptFailed(Code.DEADLINE_EXCEEDED, "Deadline Exceeded")

    return hang


def attempts_of(scene: Scene, flow: Flow[Any]) -> list[float]:
    """Play a call that nobody answers, and return how long its attempts took."""
    scene.attempt_seconds = 0.0
    scene.sent.clear()
    with pytest.raises(CallError) as caught:
        scene.play(flow, hanging(scene))
    assert isinstance(caught.value, TimedOut | NotSent)
    return [round(send.timeout_seconds or 0.0, 1) for send in scene.sent]


CALLS: dict[str, tuple[Callable[[Caller], Flow[Any]], list[float]]] = {
    "at_least_once": (
        lambda call: kv.put(call, "k", "v", retry="at_least_once"),
        [1.0, 1.0, 2.0, 1.0],
    ),
    "exactly_once": (  # the marker, which is a write, too
        lambda call: kv.put(call, "k", "v", retry="exactly_once"),
        [1.0, 1.0, 2.0, 1.0],
    ),
    "a lease": (lambda call: lease.grant(call, 60), [1.0, 1.0, 2.0, 1.0]),
    "safe": (lambda call: kv.put(call, "k", "v", retry="safe"), [5.0]),
    "a lease with an id of its own": (lambda call: lease.grant(call, 60, id=7), [5.0]),
    "a key": (lambda call: kv.get(call, "k"), [1.0, 1.0, 3.0]),
    "a range": (lambda call: kv.get_prefix(call, "k"), [2.0, 3.0]),
    "a transaction that reads": (
        lambda call: txn.commit(call, Txn().then(get_op("k"))),
        [2.0, 3.0],
    ),
}


@pytest.mark.parametrize("name", CALLS)
def test_a_call_that_nobody_answers(name: str) -> None:
    make, expected = CALLS[name]
    scene = Scene("health_aware", A, B, C)
    assert attempts_of(scene, make(scene.call)) == pytest.approx(expected, abs=0.11)


@pytest.mark.parametrize("election_seconds", [1.0, 2.0, 3.5])
@pytest.mark.parametrize("timeout", [Config().timeout, 30.0, math.inf])
def test_a_write_is_done_soon_after_an_election(election_seconds: float, timeout: float) -> None:
    """A member that is asked before that forwards it to the dead leader, and never answers."""
    scene = Scene("health_aware", A, B, C, timeout_seconds=timeout)
    scene.attempt_seconds = 0.0
    hang, elected = hanging(scene), scene.now + election_seconds

    def answer(send: Send) -> Any:
        return hang(send) if scene.now < elected else PutResponse()

    scene.play(kv.put(scene.call, "k", "v", retry="at_least_once"), answer)
    assert scene.now - elected < 1.0


@pytest.mark.parametrize("urls", [(A,), (A, B, C)])
def test_without_another_endpoint_or_under_a_model_there_are_no_limits(urls: Any) -> None:
    scene = Scene("round_robin" if len(urls) > 1 else "health_aware", *urls)
    flow = kv.put(scene.call, "k", "v", retry="at_least_once")
    assert attempts_of(scene, flow) == [5.0]


def test_reads_are_not_repeated_while_nothing_is_answered() -> None:
    """A second attempt of what is only late would add to what made it late."""
    scene = Scene("health_aware", A, B, C)
    assert attempts_of(scene, kv.get(scene.call, "k")) == [1.0, 1.0, 3.0]
    assert attempts_of(scene, kv.get(scene.call, "k")) == [5.0]
    scene.attempt_seconds = 0.001
    for _ in range(11):
        scene.play(kv.get(scene.call, "k"), lambda _: RangeResponse())
    assert attempts_of(scene, kv.get(scene.call, "k")) == [1.0, 4.0]


def test_one_unanswered_attempt_leaves_the_next_read_its_early_timeout():
    scene = Scene("health_aware", A, B, C)
    hang = hanging(scene)
    scene.play(
        kv.get(scene.call, "k"),
        lambda send: hang(send) if len(scene.sent) == 1 else RangeResponse(),
    )
    scene.play(kv.get(scene.call, "k"), lambda _: RangeResponse())
    assert [send.timeout_seconds for send in scene.sent] == [1.0, 1.0, 1.0]


def test_attempts_that_time_out_together_count_as_one():
    timeouts = AttemptTimeouts(0.4)
    for number in range(100):
        timeouts.timed_out(sent_at=number / 1000, now=1 + number / 1000)
    assert timeouts.spent == 1


@pytest.mark.parametrize("share", [0.4, 1.0])
@pytest.mark.parametrize("spent", [0.0, 1.0, 2.0])
def test_the_fast_path_for_small_reads_agrees_with_the_general_rule(share, spent):
    timeouts = AttemptTimeouts(share)
    timeouts.spent = spent
    for latest in (0.0, 0.001, 0.3, 2.0):
        timeouts.latest = latest
        for left in (0.1, 1.0, 2.5, 5.0, math.inf):
            expected = timeouts.seconds(KV_RANGE, RangeRequest(key=b"k"), left)
            assert timeouts.first_small_read(left) == expected
