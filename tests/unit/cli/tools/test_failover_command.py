"""``pinwheel failover``: statistics, events, and a run against a member."""

import asyncio
import time
from contextvars import Context
from dataclasses import dataclass, field

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.benchmarks.loadgen.open_loop import OpenLoop
from etcd_pinwheel.benchmarks.loadgen.stats import Call, cut_short, figures
from etcd_pinwheel.cli.tools.failover import load
from etcd_pinwheel.cli.tools.failover.command import _stop, progress_line
from etcd_pinwheel.cli.tools.failover.incidents import add, from_event
from etcd_pinwheel.cli.tools.failover.load import READ, WRITE, Plan, Results, create_labeled_task
from etcd_pinwheel.client.runtime import events


def test_statistics():
    calls = [Call(0, 0.01), Call(1, 1.5), Call(2, 3, "TimedOut"), Call(3, 3.02)]
    found = figures(calls, seconds=4)
    assert (found.calls, found.failed, found.slow) == (4, 1, 1)
    assert found.longest_gap_ms == pytest.approx(1520)
    assert found.p50_ms == pytest.approx(20)
    assert found.p99_ms == pytest.approx(500)
    assert found.errors == {"TimedOut": 1}


def test_statistics_without_a_success():
    found = figures([Call(0, 1, "NotSent")], seconds=4)
    assert (found.p50_ms, found.longest_gap_ms) == (None, 4000)


def test_a_canceled_request_fails_only_if_it_was_already_slow():
    assert cut_short(due=9.0, now=9.1) is None
    assert cut_short(due=5.0, now=9.0) == Call(5.0, 9.0, "Unanswered")


@dataclass
class Run:
    now: float
    stopped: asyncio.Event = field(default_factory=asyncio.Event)


def test_ctrl_c_stops_the_load_or_interrupts_the_setup():
    with pytest.raises(KeyboardInterrupt):
        _stop(Run(now=0.0), KeyboardInterrupt)
    run = Run(now=3.0)
    _stop(run, KeyboardInterrupt)
    assert run.stopped.is_set()


async def test_ctrl_c_waits_for_the_calls_of_every_balancer():
    started = asyncio.Barrier(3)

    def hanging_loop(turns):
        async def call(_number):
            try:
                await started.wait()
                await asyncio.Event().wait()
            finally:
                for _ in range(turns):  # some calls take longer than others to cancel
                    await asyncio.sleep(0)

        return OpenLoop(call, every_seconds=1)

    loops = {"round_robin": [hanging_loop(0)], "health_aware": [hanging_loop(9)]}
    run = load.Load({}, Plan(tuple(loops), seconds=1, rate=1, key="", writes=False))
    run._started_at = time.monotonic() - 10
    calls = asyncio.create_task(run._send_requests(loops))
    await started.wait()
    run.stopped.set()
    await run._until_stopped(calls)
    assert [each.error for (loop,) in loops.values() for each in loop.calls] == ["Unanswered"] * 2


def test_a_task_with_an_empty_context_inherits_the_balancer():
    async def balancer_in_a_task():
        loop = asyncio.get_running_loop()
        loop.set_task_factory(create_labeled_task)
        load._balancer.set("round_robin")
        return await loop.create_task(current_balancer(), context=Context())

    async def current_balancer():
        return load._balancer.get()

    assert asyncio.run(balancer_in_a_task()) == "round_robin"


def test_identical_incidents_are_merged():
    found = []
    moved = {"from": "http://10.0.0.1:2379", "to": "http://10.0.0.2:2379"}
    for at in (1.0, 1.5, 3.0, 9.0):
        add(found, from_event(at, "round_robin", "call_moved", moved))
        add(found, from_event(at, "health_aware", "call_moved", moved))
    assert [(each.at, each.times) for each in found] == [(1.0, 3), (1.0, 3), (9.0, 1), (9.0, 1)]
    assert (
        found[0].description == "request failed over from 10.0.0.1:2379 to 10.0.0.2:2379 (3 times)"
    )


@pytest.mark.parametrize("cause", ["another member responds", "a call on b ended: answered"])
def test_an_ejection_shows_its_reason(cause):
    why = f"no response: {cause}"
    ejection = from_event(
        1.0, "x", "endpoint_ejected", {"endpoint": "http://10.0.0.1:2379", "why": why}
    )
    assert ejection.what == "10.0.0.1:2379 ejected: no response"


def test_unrelated_events_are_ignored():
    assert from_event(1.0, "round_robin", "endpoint_health_changed", {}) is None


def test_the_progress_line():
    calls = [Call(0, 0.1), Call(0, 1, "TimedOut")]
    results = Results({("round_robin", READ): calls, ("round_robin", WRITE): calls[:1]})
    assert progress_line(results, 4.2, 30) == "  4 of 30 s  round_robin 1 of 3 failed"


@pytest.mark.parametrize("flags", [[], ["--writes"]])
def test_a_run_leaves_no_keys_or_leases(pinwheel, etcd_member, monkeypatch, flags):
    monkeypatch.setattr(events, "_throttle", events._throttle)  # restored after the test
    short = ("--for", "500ms", "--rate", 20, "-w", "json", *flags)
    found = pinwheel("failover", "--balancer", "round_robin", *short).json
    assert [each["calls"] for each in found["balancers"]] == [10] * (1 + len(flags))
    assert {each["failed"] for each in found["balancers"]} == {0}
    with Client(etcd_member.endpoint) as etcd:
        assert etcd.count("", prefix=True) == 0
        assert not etcd.leases.list()


def test_an_unreachable_cluster(pinwheel):
    ended = pinwheel("failover", "--endpoints", "127.0.0.1:1", "--command-timeout", "100ms")
    assert ended.code == 1
    assert "run 'pinwheel doctor' for details" in ended.err


@pytest.mark.parametrize(
    ("flags", "problem"),
    [
        (["--for", "5h"], "at most 1h; got 18000s"),
        (["--rate", "1e9"], "at most 500; got 1e+09"),
        (["--balancer", "nope"], "nope"),
        (["-w", "fields"], "must be simple, table or json"),
    ],
)
def test_invalid_flags_are_rejected(pinwheel, flags, problem):
    ended = pinwheel("failover", *flags)
    assert ended.code
    assert problem in ended.err
