"""When a hedge or a retry joins an attempt."""

from math import inf

import pytest

from etcd_pinwheel import Txn, get, put
from etcd_pinwheel.balancers import RequestKind
from etcd_pinwheel.client.liveness import retries
from etcd_pinwheel.client.liveness.budget import Budget
from etcd_pinwheel.client.liveness.hedges import Hedges
from etcd_pinwheel.client.liveness.signal import Signal
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import RangeRequest

READ = RequestKind.LINEARIZABLE_READ


def hedges_after(latencies, *, ratio=0.05, kind=READ):
    budget = Budget(Signal())
    hedges = Hedges(ratio, budget)
    for index, seconds in enumerate(latencies):
        now = index * 0.02
        budget.earn(now)
        hedges.record(kind, now, now + seconds)
    return hedges


@pytest.mark.parametrize(("latency", "delay"), [(0.0005, 0.01), (0.1, 0.3)])
def test_the_hedge_delay_follows_the_latency_but_not_one_stall(latency, delay):
    usual = [latency] * 60
    assert hedges_after(usual).delays[READ] == pytest.approx(delay)
    assert hedges_after([*usual, 1.0]).delays[READ] <= 1.21 * delay


@pytest.mark.parametrize(
    ("ratio", "responses", "hedges_any"),
    [(0.05, 19, False), (0.05, 100, True), (0.5, 21, True), (0, 100, False)],
)
def test_responses_pay_for_hedges_up_to_the_ratio(ratio, responses, hedges_any):
    hedges = hedges_after([0.001] * responses, ratio=ratio)
    assert hedges_any <= sum(hedges.spend(READ) for _ in range(100)) <= ratio * responses


def test_a_kind_without_a_measurement_is_not_hedged():
    assert not hedges_after([0.001] * 100).spend(RequestKind.SERIALIZABLE_READ)


def test_writes_are_never_hedged():
    assert not hedges_after([0.001] * 100, kind=RequestKind.WRITE).spend(RequestKind.WRITE)


KEY = rpcs.KV_RANGE, RangeRequest(key=b"k")
COUNT = rpcs.KV_RANGE, RangeRequest(key=b"k", range_end=b"l", count_only=True)
RANGE = rpcs.KV_RANGE, RangeRequest(key=b"k", range_end=b"l")
READ_TXN = rpcs.KV_TXN, Txn().then(get("k", "l")).to_request()
WRITE = rpcs.KV_TXN, Txn().then(put("k", "v")).to_request()


@pytest.mark.parametrize(
    ("call", "timeout", "seconds"),
    [
        (KEY, 5, 1),
        (KEY, 1, 0.4),
        (COUNT, inf, 1),
        (WRITE, 8, 1),
        (RANGE, 5, 2),
        (RANGE, 30, 7.5),
        (READ_TXN, 8, 2),
    ],
)
def test_an_expensive_request_is_overdue_later(call, timeout, seconds):
    is_expensive = retries.is_expensive(*call)
    assert retries.overdue_after(timeout, 0.4, is_expensive=is_expensive) == seconds
