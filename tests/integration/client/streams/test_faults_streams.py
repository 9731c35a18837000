"""Watches, leases and snapshots while the member that serves them has a fault.

The tables list which policies fail over, and which cannot by the model of their generation.
A watch always delivers each event once and in order.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel import Client, ConnectionLost, LossReason, TimedOut, WaitTimedOut
from etcd_pinwheel.server_stub.local import AnyMember, LocalCluster
from tests.support.faults.staging import (
    BLACK_HOLE,
    CUT_OFF,
    HUNG,
    KILLED,
    LEADER_KILLED,
    PINNED,
    POLICIES,
    SOON,
    STOPPED,
    Fault,
    Stage,
    behind_proxies,
    new_cluster,
    pin_of,
    restore_cluster,
    settings_of,
    settle,
    stream_of,
    warm,
    with_each_policy,
)
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

Connect = Callable[..., Any]
SILENT_SECONDS = 2.0
"""The time for which a stuck watch must stay silent."""
HUNG_AND_PINGED = replace(HUNG, name="hung, with pings")
PINGS = {"keepalive_time": 5.0, "keepalive_timeout": 1.0}

MOVES, STAYS = True, False

WATCHES: dict[Fault, tuple[bool, bool, bool, bool]] = {
    #         multi  single round  aware
    KILLED: (MOVES, MOVES, MOVES, MOVES),
    LEADER_KILLED: (MOVES, MOVES, MOVES, MOVES),
    STOPPED: (MOVES, MOVES, MOVES, MOVES),
    HUNG: (STAYS, STAYS, STAYS, MOVES),
    HUNG_AND_PINGED: (MOVES, MOVES, MOVES, MOVES),
    BLACK_HOLE: (STAYS, STAYS, STAYS, MOVES),
    # "no leader" ends the stream, and the policy decides where it goes
    CUT_OFF: (STAYS, STAYS, MOVES, MOVES),
}
"""True if a watch, alone on its client, gets events while the fault lasts."""

LEASES: dict[Fault, tuple[bool, bool, bool, bool]] = {
    #         multi  single round  aware
    LEADER_KILLED: (MOVES, MOVES, MOVES, MOVES),
    STOPPED: (MOVES, MOVES, MOVES, MOVES),
    HUNG: (STAYS, STAYS, MOVES, MOVES),
    BLACK_HOLE: (STAYS, STAYS, MOVES, MOVES),
    CUT_OFF: (STAYS, STAYS, MOVES, MOVES),
}
"""True if renewals move to another member in time."""


@pytest.fixture(scope="module")
def clusters() -> Iterator[LocalCluster]:
    """The cluster of these tests, started once."""
    with new_cluster() as cluster:
        yield cluster


@pytest.fixture
def cluster(clusters: LocalCluster) -> LocalCluster:
    """The cluster, without a fault."""
    restore_cluster(clusters)

    def has_caught_up() -> bool:
        """A watch on a lagging member would deliver the writes of the previous test."""
        revisions = [status.revision for status in clusters.statuses().values()]
        return len(revisions) == len(clusters.members) and len(set(revisions)) == 1

    eventually(has_caught_up, message=clusters.statuses)
    return clusters


@pytest.fixture
def stage(cluster: LocalCluster, fault: Fault) -> Iterator[Stage]:
    """The cluster, behind proxies if the fault needs them."""
    with ExitStack() as stack:
        yield stack.enter_context(behind_proxies(cluster)) if fault.proxied else Stage(cluster)


def serving(stage: Stage, client: Any, fault: Fault) -> AnyMember:
    """Return the member that serves the client's stream, after giving it the fault's role."""
    found: list[AnyMember] = []

    def settled() -> bool:
        url = stream_of(client)
        if not url:
            return False
        member = stage.member_at(url)
        stage.lead(member if fault.of_leader else stage.others(member)[0])
        found[:] = [member]
        return stream_of(client) == url

    eventually(settled, message="a stream is served")
    return found[0]


class Counting:
    """Writes numbers, and checks that a watch delivers them."""

    def __init__(self, watch: Any) -> None:
        self._watch = watch
        self._written = 0
        self._received = 0

    def write(self, client: Client, count: int) -> None:
        for _ in range(count):
            # An unplanned election may drop a write
            client.put("counting/n", str(self._written), retry="exactly_once", timeout=SOON)
            self._written += 1

    def all_arrive(self) -> None:
        """Check that every written number arrives, once and in order."""
        while self._received < self._written:
            event = self._watch.next_event(SOON)
            assert int(event.value) == self._received
            self._received += 1

    def none_arrives(self) -> None:
        with pytest.raises(WaitTimedOut):
            self._watch.next_event(SILENT_SECONDS)


@with_each_policy(WATCHES)
def test_a_watch(fault: Fault, policy: str, stage: Stage, connect: Connect) -> None:
    moves = WATCHES[fault][POLICIES.index(policy)]
    pings = PINGS if fault is HUNG_AND_PINGED else {}
    client = connect(stage.endpoints, **settings_of(policy, **pings))
    warm(client, policy)
    with client.watch("counting/", prefix=True) as watch:
        numbers = Counting(watch)
        faulted = serving(stage, client, fault)
        with stage.writer() as all_of_them, stage.writer(faulted) as others:
            numbers.write(all_of_them, 3)
            numbers.all_arrive()
            fault.strike(stage, faulted)
            settle(stage.cluster, without=faulted)
            numbers.write(others, 5)
            if moves:
                numbers.all_arrive()
                assert stream_of(client) != stage.url_of(faulted)
            else:
                numbers.none_arrives()
                assert stream_of(client) in ("", stage.url_of(faulted))
            fault.undo(stage, faulted)
            settle(stage.cluster)
            numbers.write(all_of_them, 5)
            numbers.all_arrive()
    client.close()


@with_each_policy(LEASES)
def test_a_lease(fault: Fault, policy: str, stage: Stage, connect: Connect) -> None:
    moves = LEASES[fault][POLICIES.index(policy)]
    client = connect(stage.endpoints, **settings_of(policy))
    warm(client, policy)
    with client.lease(ttl=9 if moves else 3) as lease:
        faulted = serving(stage, client, fault)
        fault.strike(stage, faulted)
        if moves:
            with stage.writer(faulted) as others:
                eventually(lambda: is_renewed(others, lease), message="renewed elsewhere")
            # An election also resets the time to live, possibly before the stream has moved
            eventually(
                lambda: stream_of(client) != stage.url_of(faulted), message="the stream has moved"
            )
            assert not lease.lost.is_set()
        else:
            assert lease.lost.wait(SOON)
            assert lease.lost.reason is LossReason.UNANSWERED
        fault.undo(stage, faulted)
        settle(stage.cluster)
        if moves:
            client.put("leased", "v", lease=lease.id, retry="at_least_once", timeout=SOON)
            assert not lease.lost.is_set()
    client.close()


def is_renewed(others: Client, lease: Any) -> bool:
    """Return whether the lease's time to live has risen since the last call."""
    time.sleep(0.2)  # the time to live is in whole seconds
    left = others.leases.time_to_live(lease.id, timeout=SOON).ttl
    assert left >= 0, "expired"
    lowest = min(left, getattr(others, "lowest", left))
    others.lowest = lowest  # type: ignore[attr-defined]
    return left > lowest


# Snapshots


SNAPSHOTS: dict[Fault, tuple[bool, bool, bool, bool]] = {
    #         multi  single round  aware
    KILLED: (MOVES, MOVES, MOVES, MOVES),
    HUNG: (STAYS, STAYS, MOVES, MOVES),
    BLACK_HOLE: (STAYS, STAYS, MOVES, MOVES),
}
"""True if a snapshot that has not begun moves to another member."""


@with_each_policy(SNAPSHOTS)
def test_a_snapshot_that_has_not_begun(
    fault: Fault, policy: str, stage: Stage, connect: Connect, tmp_path: Path
) -> None:
    moves = SNAPSHOTS[fault][POLICIES.index(policy)]
    client = connect(stage.endpoints, **settings_of(policy, timeout=12.0 if moves else 3.0))
    warm(client, policy)
    faulted = stage.member_at(pin_of(client)) if policy in PINNED else stage.cluster[0]
    fault.strike(stage, faulted)
    for number in range(3):  # one for each member, with policies that rotate
        if moves:
            client.maintenance.snapshot(tmp_path / f"{number}.db")
        else:
            with pytest.raises(TimedOut):
                client.maintenance.snapshot(tmp_path / f"{number}.db")
            break
    assert len(os.listdir(tmp_path)) == (3 if moves else 0)
    client.close()


# This test runs last, because its data stays in the cluster and enlarges every later snapshot


@pytest.fixture
def filled(cluster: LocalCluster) -> Iterator[Stage]:
    """The cluster behind proxies, with more data than a connection buffers."""
    with behind_proxies(cluster) as stage:
        with stage.writer() as writer:
            if not writer.get("large/39", timeout=SOON):
                for number in range(40):
                    writer.put(f"large/{number}", os.urandom(200_000), retry="at_least_once")
        yield stage


@pytest.mark.parametrize("policy", POLICIES)
@pytest.mark.parametrize("face", ["async"], indirect=True)
def test_a_snapshot_that_has_begun_is_not_restarted(
    policy: str, filled: Stage, connect: Connect, tmp_path: Path
) -> None:
    # grpcio 1.60 can miss a reset that arrives with data, and then only a ping ends the stream
    pings = {"keepalive_time": 10.0, "keepalive_timeout": SOON}
    client = connect(filled.endpoints, **settings_of(policy, **pings))
    warm(client, policy)

    def each(do: Callable[[Any], None]) -> None:
        for proxy in filled.proxies.values():
            do(proxy)

    with pytest.raises(ConnectionLost):
        client.maintenance.snapshot(
            tmp_path / "s.db", progress=lambda *_: each(lambda proxy: proxy.cut())
        )
    assert os.listdir(tmp_path) == []
    with pytest.raises(TimedOut):
        client.maintenance.snapshot(
            tmp_path / "s.db", timeout=5.0, progress=lambda *_: each(lambda proxy: proxy.stall())
        )
    assert os.listdir(tmp_path) == []
    each(lambda proxy: proxy.heal())
    client.maintenance.snapshot(tmp_path / "s.db")
    client.close()
