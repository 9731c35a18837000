"""The open-loop load for blocking clients."""

from etcd_pinwheel.benchmarks.loadgen.stats import Call
from etcd_pinwheel.benchmarks.loadgen.threaded import SteadyCalls, first_success


def test_an_outage_ends_with_a_successful_call_that_began_during_it() -> None:
    calls = [
        Call(0.9, 1.3),  # began before
        Call(1.1, 1.2, "NoLeader"),
        Call(1.2, 2.5),
        Call(1.3, 2.4),
    ]
    assert first_success(calls, since=1.0) == 2.4
    assert first_success(calls, since=1.25) == 2.4
    assert first_success(calls, since=2.0) is None


def test_failed_calls_are_counted_and_the_load_continues():
    divisors = iter([0, 0])
    with SteadyCalls(lambda: 1 / next(divisors, 1), every_seconds=0.001) as load:
        load.outage_seconds(since=0, timeout_seconds=30)
    assert load.failed == 2
