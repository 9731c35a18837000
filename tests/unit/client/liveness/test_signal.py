"""The measurement of how fast the cluster responds."""

import pytest

from etcd_pinwheel.client.liveness.limits import TRIAL_SECONDS
from etcd_pinwheel.client.liveness.signal import Signal


def after(*responses):
    """Return the signal after responses, each given as (time sent, time received)."""
    signal = Signal()
    for sent_at, now in responses:
        signal.record(sent_at, now)
    return signal


@pytest.mark.parametrize(
    ("responses", "is_slow"),
    [
        pytest.param([], False, id="no response yet"),
        pytest.param([(0, 0.2)], False, id="a distant cluster"),
        pytest.param([(0, 1)], True, id="one slow response"),
        pytest.param([(0, 1), (1.1, 1.101)], True, id="a prompt one just after it"),
        pytest.param([(0, 1), (4, 4.001)], False, id="a prompt one later"),
        pytest.param([(0.5, 0.501), (0, 1)], False, id="only one member was slow"),
        pytest.param([(1.999, 2), (0, 2.001)], True, id="a stall ends in reverse order"),
    ],
)
def test_the_cluster_is_slow_unless_a_prompt_response_disproves_it(responses, is_slow):
    assert after(*responses).is_slow is is_slow


@pytest.mark.parametrize(("latency", "limit"), [(0.001, 0.5), (1, 2), (60, TRIAL_SECONDS)])
def test_time_limits_grow_with_the_latency(latency, limit):
    assert after((0, latency)).limit(0.5) == limit


def test_a_long_limit_is_not_shortened():
    assert after((0, 60)).limit(30) == 30


@pytest.mark.parametrize(
    ("response", "expected"), [((6, 6.001), True), ((6, 7), False), ((4.999, 5.001), False)]
)
def test_only_a_later_and_prompt_request_is_evidence(response, expected):
    assert after(response).was_prompt_since(5) is expected
