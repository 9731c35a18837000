"""Switch each mechanism of the default policy off in turn, and show what gets worse.

Each mechanism names the scoreboard cells that it is there for. The exit code is 1 if one of them
improves none of its cells. Delete that mechanism and run again, because two mechanisms that cover
each other both look useless.

The checks of claims, tokens and the cluster ID guard correctness, so they are not listed. Two rules
for planned maintenance have results that no cell shows: how soon a stopping member exits, and the
writes that etcd drops during a transfer. tests/simulated/client/channel/test_maintenance.py has
their scenarios. The pacing of a new client's connections, and the time for which a slow leader is
relieved, need the 20,000 clients of tests/proofs/benchmarks/test_fleet_overload.py.
"""

import argparse
import os
import sys
from collections.abc import Callable
from contextlib import AbstractContextManager
from functools import partial
from math import inf
from typing import Any, Final, NamedTuple
from unittest.mock import patch

from etcd_pinwheel.balancers.health_aware import leader, router, selection
from etcd_pinwheel.balancers.latency import Latency
from etcd_pinwheel.benchmarks.scoreboard.cells import select
from etcd_pinwheel.benchmarks.scoreboard.report import difference_lines
from etcd_pinwheel.benchmarks.scoreboard.run import run_cells
from etcd_pinwheel.benchmarks.scoreboard.scores import differences
from etcd_pinwheel.client.channel import checks, spare
from etcd_pinwheel.client.channel.subchannel import Subchannel
from etcd_pinwheel.client.interceptors.race import Race
from etcd_pinwheel.client.lease.keep_alive import KeepAliveMachine
from etcd_pinwheel.client.liveness.budget import Budget
from etcd_pinwheel.client.liveness.connection import Liveness
from etcd_pinwheel.client.liveness.hedges import Hedges
from etcd_pinwheel.client.liveness.monitor import Monitor
from etcd_pinwheel.client.liveness.signal import Signal
from etcd_pinwheel.client.watch.heartbeat import Heartbeat


class Mechanism(NamedTuple):
    """The attribute that implements a mechanism, its replacement, and the cells that need it."""

    owner: object
    attribute: str
    replacement: object
    cells: list[str]


def _returning(value: object) -> Callable[..., Any]:
    return lambda *_, **__: value


_NOTHING: Final = _returning(None)
_NEVER: Final = _returning(inf)
_NO: Final = _returning(False)
_YES: Final = _returning(True)

MECHANISMS: Final = {
    # Routing
    "writes to the leader": Mechanism(
        leader.LeaderTracker, "found", _NOTHING, ["hung follower, quiet", "password, hung follower"]
    ),
    "avoiding a slow leader": Mechanism(router, "_takes_writes", _YES, ["fsync 400ms, leader"]),
    "even load while slow": Mechanism(
        router.Router, "load_changed", _NOTHING, ["fleet, saturated", "fleet, quota 100/1000ms"]
    ),
    "latency window": Mechanism(selection, "WINDOW_RATIO", inf, ["far leader"]),
    "latency trials": Mechanism(
        Latency,
        "current",
        lambda latency, _: latency.seconds,
        ["far leader, nearest member recovers"],
    ),
    # The monitor
    "held writes": Mechanism(Monitor, "holds_writes", _NO, ["paused leader"]),
    "doubt after a disconnect": Mechanism(
        Monitor, "lost", _NOTHING, ["killed leader", "killed leader, quiet"]
    ),
    "routine checks": Mechanism(Monitor, "_advance_routine", _NEVER, ["idle watch, lagging"]),
    "patience after a pause of the client": Mechanism(
        Liveness, "is_reprieved", property(_YES, _NOTHING), ["client runs 100/1000ms rtt120"]
    ),
    "budget": Mechanism(Budget, "allows", _YES, ["fleet, saturated"]),
    "limits that follow the latency": Mechanism(
        Signal, "limit", lambda _, least: least, ["fleet, saturated"]
    ),
    "patience with pings": Mechanism(Subchannel, "may_close", _YES, ["fleet, freeze 10s"]),
    "quick checks behind a proxy": Mechanism(
        checks, "PROXY_TRIES", 1, ["gRPC proxy, hung follower", "gRPC proxy, idle watch, hung"]
    ),
    # The spare connection
    "standby": Mechanism(spare.Spare, "_poll_standby", _NEVER, ["fleet, one 2s pause, 1 address"]),
    "trial connections": Mechanism(spare.Spare, "_poll_trial", _NEVER, ["NAT drop"]),
    # Races
    "hedges": Mechanism(Hedges, "spend", _NO, ["stalling follower"]),
    "raced retries": Mechanism(Race, "_may_race", _NO, ["hung follower, quiet"]),
    "doubt after a stalled call": Mechanism(
        Race, "_report_stall", _NEVER, ["hung, 1 address, only gets"]
    ),
    # Streams
    "watch heartbeats": Mechanism(Heartbeat, "_ask", Heartbeat.rest, ["idle watch, hung"]),
    "lease rivals": Mechanism(
        KeepAliveMachine,
        "_race_at",
        _NEVER,
        ["lease, freeze, hung", "gRPC proxy, idle watch, hung", "gRPC proxy, hung follower"],
    ),
}


def without(name: str) -> AbstractContextManager[object]:
    """Switch a mechanism off."""
    owner, attribute, replacement, _ = MECHANISMS[name]
    return patch.object(owner, attribute, replacement)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", choices=list(MECHANISMS), metavar="MECHANISM")
    parser.add_argument("--only", action="append", help="other cells or groups of the scoreboard")
    parser.add_argument("--seeds", type=int, default=3)
    options = parser.parse_args()
    run = partial(
        run_cells,
        settings={},
        seeds=range(1, options.seeds + 1),
        baseline=False,
        jobs=os.process_cpu_count() or 1,
    )
    useless = []
    for name in options.names or MECHANISMS:
        own = MECHANISMS[name].cells
        cells = select(options.only) if options.only else [e for e in select(own) if e.name in own]
        changes = list(differences(run(cells), run(cells, patch=partial(without, name))))
        print(f"\nWithout {name}:", *difference_lines(changes), sep="\n", flush=True)
        if not any(each.is_worse for each in changes):
            useless.append(name)
    print(f"\nMechanisms that improve none of their cells: {', '.join(useless) or 'none'}")
    return int(bool(useless))


if __name__ == "__main__":
    sys.exit(main())
