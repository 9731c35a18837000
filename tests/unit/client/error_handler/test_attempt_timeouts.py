"""The schedule of retries that race an overdue attempt."""

from math import inf
from random import random

import pytest
from etcd_pinwheel.balancers.budget import Budget
from etcd_pinwheel.client.error_handler.attempt_timeouts import AttemptTimeouts, RaceInfo

from etcd_pinwheel import Txn, get, put
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import RangeRequest

KEY = rpcs.KV_RANGE, RangeRequest(key=b"k")
COUNT = rpcs.KV_RANGE, RangeRequest(key=b"k", range_end=b"l", count_only=True)
RANGE = rpcs.KV_RANGE, RangeRequest(key=b"k", range_end=b"l")
READ_TXN = rpcs.KV_TXN, Txn().then(get("k", "l")).to_request()
WRITE = rpcs.KV_TXN, Txn().then(put("k", "v")).to_request()
LOGIN = rpcs.AUTH_AUTHENTICATE, None


@pytest.fixture
def budget():
    return Budget(random)


@pytest.fixture
def timeouts(budget):
    return AttemptTimeouts(0.4, budget)


def retries(timeouts, call, timeout=5, endpoints=3, start=0):
    """Return when a call without responses is retried, in seconds after its start."""
    info, sent = RaceInfo.of(*call, timeout), [start]
    while True:
        due = timeouts.retry_at(info, sent, endpoints, max(endpoints - len(sent), 0), sent[-1])
        if due >= start + min(timeout, 20):
            return [round(each - start, 2) for each in sent[1:]]
        sent.append(due)


@pytest.mark.parametrize(
    ("call", "timeout", "endpoints", "expected"),
    [
        (KEY, 5, 3, [1, 2]),
        (COUNT, inf, 3, [1, 2]),
        (KEY, 1, 3, [0.4, 0.8]),
        (KEY, 3, 5, [1, 2, 2.25, 2.5]),
        (KEY, 5, 1, []),
        (RANGE, 5, 3, [2, 4]),
        (READ_TXN, 8, 3, [2, 4]),
        (RANGE, 30, 3, [7.5, 15]),
        (WRITE, 8, 3, [1, 2, 4]),
        (WRITE, 5, 1, [1, 2, 4]),
        (LOGIN, 5, 3, [2, 4]),
        (LOGIN, inf, 1, [5, 10]),
    ],
)
def test_schedule(timeouts, call, timeout, endpoints, expected):
    assert retries(timeouts, call, timeout, endpoints) == expected


def test_a_share_of_one_disables_racing(budget):
    assert retries(AttemptTimeouts(1.0, budget), WRITE) == []


def test_a_slow_response_delays_retries_until_it_expires(timeouts, budget):
    budget.responded(1, 0)
    assert retries(timeouts, KEY) == [4]
    assert retries(timeouts, WRITE) == [2, 4]
    assert retries(timeouts, KEY, start=11) == [1, 2]


def test_a_write_is_not_raced_before_its_usual_latency(timeouts, budget):
    budget.responded(0.9, 0)
    assert retries(timeouts, WRITE, timeout=0.5) == []


def test_a_bulky_write_is_raced_once_and_not_again_after_a_futile_race(timeouts, budget):
    bulky = RaceInfo.of(*WRITE, 5, is_bulky=True)
    assert timeouts.retry_at(bulky, [0], 3, 2, 0) == 1
    assert timeouts.retry_at(bulky, [0, 1], 3, 1, 1) == inf
    assert timeouts.retry_at(bulky, [1], 1, 0, 1, left=1) == inf
    timeouts.bulky_race_was_futile(4)
    budget.responded(0.001, 5)
    assert timeouts.retry_at(bulky, [6], 3, 2, 6) == inf
    assert retries(timeouts, WRITE, start=6)[0] == 1
    assert timeouts.retry_at(bulky, [15], 3, 2, 15) == 16
