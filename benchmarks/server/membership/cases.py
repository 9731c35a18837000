"""The failure scenarios from etcd's learner design document, as reproducible steps."""

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final

from benchmarks.server.membership.testbed import Testbed
from etcd_pinwheel import Client

STEADY_SECONDS: Final = 1.0
FAULT_SECONDS: Final = 5.0
SETTLE_SECONDS: Final = 3.0
BIG_KEYS, BIG_BYTES = 400, 100_000
"""The 40 MB store that the new member must receive in the "overload" scenario."""
SMALL_LOG: Final = ("--snapshot-count=100", "--snapshot-catchup-entries=50")
"""Flags that truncate the log, so that the new member needs a snapshot."""


@dataclass(frozen=True, slots=True)
class Case:
    """A failure scenario and the steps that reproduce it."""

    name: str
    """Its name on the command line and in the raw results."""
    title: str
    size: int
    steps: Callable[[Testbed], None]
    flags: Sequence[str] = ()


def overload(testbed: Testbed) -> None:
    """Add an empty member to a cluster with a store of 40 MB."""
    with Client(testbed.cluster.endpoints, timeout=30.0) as client:
        for number in range(BIG_KEYS):
            client.put(f"benchmark/big/{number}", b"v" * BIG_BYTES)
    time.sleep(STEADY_SECONDS)
    if testbed.add_and_start():
        time.sleep(FAULT_SECONDS)
        testbed.try_to_remove()


def isolated_leader(testbed: Testbed) -> None:
    """Isolate the leader after a member was added."""
    if _newcomer_settled(testbed):
        _mark_and_isolate(testbed, "leader")


def three_and_one(testbed: Testbed) -> None:
    """Isolate the new member."""
    if _newcomer_settled(testbed):
        _mark_and_isolate(testbed, "new member")


def two_and_two(testbed: Testbed) -> None:
    """Separate the leader and the new member from the two others."""
    if _newcomer_settled(testbed):
        assert testbed.newcomer_process is not None
        others = testbed.followers
        testbed.record.mark("2 + 2")
        testbed.cluster.partition(others)
        time.sleep(FAULT_SECONDS)
        testbed.try_to_remove()


def added_during_a_partition(testbed: Testbed) -> None:
    """Add a member that is not started yet, while one of three is partitioned."""
    time.sleep(STEADY_SECONDS)
    testbed.record.mark("follower isolated")
    testbed.cluster.isolate(testbed.followers[0])
    time.sleep(STEADY_SECONDS)
    if testbed.add_without_starting():
        time.sleep(FAULT_SECONDS)
        testbed.try_to_remove()


def one_to_two(testbed: Testbed) -> None:
    """Add a second member to a single one, and start it 5 s later."""
    time.sleep(STEADY_SECONDS)
    if testbed.add_and_start(start=False):
        time.sleep(FAULT_SECONDS)
        testbed.start_newcomer()
        time.sleep(SETTLE_SECONDS)
        testbed.try_to_remove()


def wrong_url(testbed: Testbed) -> None:
    """Add a member with a wrong peer URL."""
    time.sleep(STEADY_SECONDS)
    if testbed.add_without_starting():
        time.sleep(FAULT_SECONDS)
        testbed.try_to_remove()


def wrong_url_then_a_loss(testbed: Testbed) -> None:
    """Add a member with a wrong peer URL, then kill a follower."""
    time.sleep(STEADY_SECONDS)
    if testbed.add_without_starting():
        time.sleep(STEADY_SECONDS)
        testbed.record.mark("follower killed")
        testbed.followers[0].kill()
        time.sleep(FAULT_SECONDS)
        testbed.try_to_remove()


def _newcomer_settled(testbed: Testbed) -> bool:
    time.sleep(STEADY_SECONDS)
    if not testbed.add_and_start():
        return False
    assert testbed.newcomer_process is not None
    testbed.newcomer_process.wait_until_ready()
    time.sleep(STEADY_SECONDS)
    return True


def _mark_and_isolate(testbed: Testbed, who: str) -> None:
    testbed.record.mark(f"{who} isolated")
    victim = testbed.leader if who == "leader" else testbed.newcomer_process
    assert victim is not None
    testbed.cluster.isolate(victim)
    time.sleep(FAULT_SECONDS)
    testbed.try_to_remove()


CASES: Final = (
    Case("overload", "Snapshot of a 40 MB store", 3, overload, SMALL_LOG),
    Case("leader isolated", "Leader isolated", 3, isolated_leader),
    Case("3 + 1", "New member isolated", 3, three_and_one),
    Case("2 + 2", "2 + 2 partition", 3, two_and_two),
    Case("during a partition", "Added during a partition", 3, added_during_a_partition),
    Case("1 to 2", "Second member starts late", 1, one_to_two),
    Case("wrong URL, of one", "Wrong URL, 1 member", 1, wrong_url),
    Case("wrong URL, of three", "Wrong URL, 3 members", 3, wrong_url),
    Case("wrong URL, then a loss", "Wrong URL, then a crash", 3, wrong_url_then_a_loss),
)
