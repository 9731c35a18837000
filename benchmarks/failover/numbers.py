"""Other projects' clients beside ours, under four faults on the real etcd.

A put every 10 ms for 16 s, with a deadline of 3 s; the fault begins at 5 s and is not undone. Each
of the other clients runs in its own environment (``benchmarks/peers.py``).
"""

from __future__ import annotations

import statistics
from collections.abc import Callable, Sequence
from typing import Final

from benchmarks import peers
from benchmarks.failover.faults import NUMBERS, Fault
from benchmarks.failover.figures import audit
from benchmarks.failover.measures import sums_of
from benchmarks.failover.run import Contender, Results, contenders_of
from benchmarks.failover.settings import EXACTLY_ONCE, HEALTH_AWARE, ROUND_ROBIN, Setting
from benchmarks.failover.tables import milliseconds
from benchmarks.peers import Peer, PeerUnavailable
from benchmarks.report import Goal
from etcd_pinwheel.benchmarks.reporting.tables import Table

EVERY_MS: Final = 10.0
GO: Final = {
    "kill-follower-16s": (0, "20 ms"),
    "kill-leader-16s": (124, "1.33 s"),
    "hang-16s": (344, "22 ms"),
    "partition-16s": (345, "23 ms"),
}
"""Go's clientv3 3.4, run alone on another machine with two cores: failed puts, longest gap."""
GO_PUTS: Final = 1500
"""About how many puts it made: fewer than ours, so shares are compared."""
NOISE: Final = 0.1
"""How far round_robin's share of failed puts may be from Go's, relative to it."""
PEERS: Final = (
    peers.PYTHON_ETCD3_MASTER,
    peers.ETCD3AIO,
    peers.ETCD_CLIENT_PY,
    peers.AETCD,
)
PEER_MODULE: Final = "benchmarks.failover.peer_load"


OURS: Final = (ROUND_ROBIN, HEALTH_AWARE, EXACTLY_ONCE)
"""The model of Go's client, and the policies that should be better."""


def our_contenders(settings: Sequence[Setting]) -> list[Contender]:
    """Return which of our settings take part."""
    return contenders_of([setting for setting in settings if setting in OURS])


def peer_contenders(warn: Callable[[str], object] = print) -> list[Contender]:
    """Create the other clients' environments; one that fails becomes a row with the reason."""
    return [_contender(peer, warn) for peer in PEERS]


def _contender(peer: Peer, warn: Callable[[str], object]) -> Contender:
    try:
        python = str(peers.interpreter(peer))
    except PeerUnavailable as error:
        warn(f"without {error}")
        return Contender(peer.name, ROUND_ROBIN, unavailable=str(error))
    return Contender(peer.name, ROUND_ROBIN, (python, "-m", PEER_MODULE, peer.distribution))


def _cell(results: Results, fault: Fault, name: str) -> str:
    outcomes = results.of(fault.name, name)
    if not outcomes:
        return "-"
    sums = [sums_of(outcome, "put") for outcome in outcomes]
    failed = [each.failed for each in sums]
    spread = f" ({min(failed)} - {max(failed)})" if min(failed) != max(failed) else ""
    gap = milliseconds(statistics.median(each.longest_gap_ms for each in sums))
    twice = sum(audit(outcome.recording).twice for outcome in outcomes)
    more = f", {twice} applied twice" if twice else ""
    return f"{statistics.median(failed):.0f}{spread} / {gap}{more}"


def table(results: Results, contenders: Sequence[Contender]) -> Table:
    """Lay out failed puts and the longest gap, by client and fault."""
    of_go = (GO[fault.name] for fault in NUMBERS)
    of_clientv3 = (f"{failed} of {GO_PUTS:,} / {gap}" for failed, gap in of_go)
    rows = [["Go clientv3 3.4 (for comparison)", *of_clientv3]]
    for contender in contenders:
        if contender.unavailable:
            rows.append([contender.name, contender.unavailable, *[""] * (len(NUMBERS) - 1)])
        else:
            rows.append(
                [contender.name, *(_cell(results, fault, contender.name) for fault in NUMBERS)]
            )
    return Table(
        "Beside other clients: failed puts / longest time without one",
        ("client", *(fault.title for fault in NUMBERS)),
        rows,
        "About 1,600 puts each, the fault from 5 s to the end at 16 s; median of the repeats, and "
        "the spread of the failures in brackets. Clients that stay with one member, or take only "
        "one, began with the struck one. Go ran alone on its machine; the others share two cores "
        "with one another and three members, which causes gaps of up to 150 ms. "
        f"Releases: {', '.join(peer.requirements[0] for peer in PEERS)}.",
    )


def goals(results: Results) -> list[Goal]:
    """Return the limits for our policies. round_robin should do as Go does, elections aside."""
    return [
        _goal(results, "round_robin", "kill-follower-16s", 1),
        _like_go(results, "hang-16s"),
        _like_go(results, "partition-16s"),
        _goal(results, "health_aware", "kill-follower-16s", 0),
        _goal(results, "health_aware", "hang-16s", 15),
        _goal(results, "health_aware", "partition-16s", 15),
        _goal(results, "exactly_once", "kill-leader-16s", 0),
    ]


def _goal(results: Results, setting: str, fault: str, most: int) -> Goal:
    failed = [sums_of(outcome, "put").failed for outcome in results.of(fault, setting)]
    measured = statistics.median(failed) if failed else None
    return Goal(f"{setting}, {_title(fault)}: failed puts", measured, at_most=most)


def _like_go(results: Results, fault: str) -> Goal:
    sums = [sums_of(outcome, "put") for outcome in results.of(fault, "round_robin")]
    shares = [each.failed / each.calls for each in sums if each.calls]
    failed, _ = GO[fault]
    measured = statistics.median(shares) / (failed / GO_PUTS) if shares else None
    text = f"round_robin, {_title(fault)}: share of failed puts : Go's"
    return Goal(text, measured, at_least=1 - NOISE, at_most=1 + NOISE)


def _title(fault: str) -> str:
    return next(each.title for each in NUMBERS if each.name == fault)
