"""Made-up runs of the failover benchmark, and the scenarios of its manual."""

import re

from etcd_pinwheel.benchmarks.failover.recording import GET, PUT, Recording, Stored
from etcd_pinwheel.benchmarks.failover.results import Outcome
from etcd_pinwheel.benchmarks.loadgen.stats import Call
from tests.support.paths import ROOT


def put(number, due, seconds=0.002, error="", member="m1"):
    return Call(due, due + seconds, error, PUT, number, member)


def get(number, due, seconds=0.002, error="", member="m1"):
    return Call(due, due + seconds, error, GET, number, member)


def outcome(
    calls=(),
    *,
    fault="hang",
    client="round_robin",
    repeat=0,
    recovered_at=8.0,
    seconds=10.0,
    election_seconds=None,
    **recorded,
):
    """Return a run in which m1 of three members is faulted from 2 s on, with an intact store."""
    acknowledged = (call.number for call in calls if call.kind == PUT and not call.error)
    recorded.setdefault("stored", {number: Stored(1, number + 2) for number in acknowledged})
    return Outcome(
        fault=fault,
        client=client,
        repeat=repeat,
        injected_at=2.0,
        recovered_at=recovered_at,
        seconds=seconds,
        faulted="m1",
        members=("m1", "m2", "m3"),
        recording=Recording(calls=calls, **recorded),
        election_seconds=election_seconds,
    )


def steady(count, bad=0):
    """Return puts from 2 s to 8 s, of which the first ``bad`` time out on the faulted member."""
    step = 6.0 / count
    return [
        put(n, 2.0 + n * step, 3.0, "TimedOut") if n < bad else put(n, 2.0 + n * step, member="m2")
        for n in range(count)
    ]


def documented_scenario(name, directory):
    """Save one of the manual's scenario files, and return its path."""
    page = (ROOT / "docs/getting-started/scenarios.md").read_text("utf-8")
    (directory / name).write_text(re.search(rf"```toml\n(# {name}\n.*?)```", page, re.S)[1])
    return directory / name
