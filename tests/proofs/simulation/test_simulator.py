"""The simulator itself: runs are reproducible, and its parts work."""

import os
import subprocess
import sys
from pathlib import Path
from random import Random

import pytest

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.raft.messages import Message
from etcd_pinwheel.server_stub.storage.position import position_of
from etcd_pinwheel.server_stub.storage.wal import Wal, WalFailed
from tests.support.paths import ROOT
from tests.support.raft_simulator.booting import simulated_server
from tests.support.raft_simulator.clock import Clock
from tests.support.raft_simulator.disk import Disk
from tests.support.raft_simulator.nemesis import Nemesis
from tests.support.raft_simulator.network import Network
from tests.support.raft_simulator.probes import STEPS
from tests.support.raft_simulator.profile import CHANGES, FAULTS, Profile
from tests.support.raft_simulator.run import run
from tests.support.raft_simulator.world import RaftCluster

SEED = 7


def test_a_seed_reproduces_its_run() -> None:
    first, second = run(SEED), run(SEED)
    assert not first.failed, str(first)
    assert (first.trace_hash, first.events) == (second.trace_hash, second.events)
    assert first.trace_tail == second.trace_tail
    assert run(SEED + 1).trace_hash != first.trace_hash


@pytest.mark.parametrize("seed", [25, 766], ids=["commit not saved", "commit not received"])
def test_a_voter_that_is_stranded_by_a_removal_is_counted(seed: int) -> None:
    outcome = run(seed)
    assert not outcome.failed, str(outcome)
    assert outcome.counts["stranded voters"] == 1


@pytest.mark.parametrize("hash_seed", ["1", "31337"])
def test_a_run_does_not_depend_on_the_hashes_of_strings(hash_seed: str) -> None:
    script = f"from tests.support.raft_simulator.run import run; print(run({SEED}).trace_hash)"
    printed = subprocess.run(
        [sys.executable, "-c", script],
        cwd=ROOT,
        env={**os.environ, "PYTHONHASHSEED": hash_seed},
        capture_output=True,
        text=True,
        check=True,
    )
    assert int(printed.stdout) == run(SEED).trace_hash


def test_every_fault_has_a_method() -> None:
    for name in (*FAULTS, *CHANGES):
        assert callable(getattr(Nemesis, name))


def test_events_run_in_order_of_time_and_scheduling() -> None:
    clock, happened = Clock(), []
    clock.after(2.0, happened.append, "later")
    clock.after(1.0, happened.append, "first")
    clock.after(1.0, happened.append, "second")
    clock.run_until(1.5)
    assert happened == ["first", "second"]
    assert clock.now == 1.5
    clock.run_until(10.0)
    assert happened == ["first", "second", "later"]


def test_endless_events_at_one_moment_break_a_rule() -> None:
    def repeat():
        clock.after(0.0, repeat)

    clock = Clock()
    repeat()
    with pytest.raises(AssertionError, match="time passes"):
        clock.run_until(1.0)


def test_a_power_cut_loses_unsynced_data(tmp_path: Path) -> None:
    entry = raftpb.Entry(Term=1, Index=1, Data=b"synced")
    lost = raftpb.Entry(Term=1, Index=2, Data=b"not synced")
    survivals = set()
    for seed in range(20):
        disk = Disk(tmp_path / str(seed))
        disk.path.mkdir()
        wal = Wal.create(disk.path / "wal", b"", segment_type=disk.segment_type)
        wal.save(raftpb.HardState(term=1), [entry])
        disk.fails = True
        with pytest.raises(WalFailed):
            wal.save(None, [lost])
        disk.cut_power(Random(seed))
        _, contents = Wal.open(disk.path / "wal", segment_type=disk.segment_type)
        assert contents.entries[0] == entry
        survivals.add(len(contents.entries))
    assert survivals == {1, 2}


@pytest.fixture
def world(tmp_path: Path):
    """A cluster of three with a leader, and no clients or faults."""
    profile = Profile(snapshot_every=5, catch_up_entries=0, backend_commit_seconds=1.0)
    world = RaftCluster(Random(SEED), profile, tmp_path)
    with simulated_server(profile):
        for each in world.initial_members:
            world.add(each).start()
        world.clock.run_until(3.0)
        yield world
        for member in world.members.values():
            member.discard()
        world.clock.end_tasks()


def follower_of(world):
    return next(each for each in world.members.values() if not each.is_leader)


def propose_entries(world, count):
    leader = world.leader()
    for _ in range(count):
        leader.enter(leader.raft.propose, b"")
    leader.enter(leader.server.consensus.wake)
    world.clock.run_until(world.clock.now + 0.03)


def test_a_crash_loses_the_uncommitted_writes_of_the_backend(world) -> None:
    member = follower_of(world)
    committed = member.applier.index
    propose_entries(world, 1)
    assert member.applier.index == committed + 1
    member.crash("killed")
    assert position_of(member.server.data_dir.store_path).index == committed


def test_a_skewed_clock_changes_the_rate_of_the_real_ticks(world) -> None:
    fast, normal = follower_of(world), world.leader()
    fast.skew(2.0)
    before = fast.raft.ticks, normal.raft.ticks
    world.clock.run_until(world.clock.now + 2.0)
    assert fast.raft.ticks - before[0] == pytest.approx(40, abs=2)
    assert normal.raft.ticks - before[1] == pytest.approx(20, abs=1)


@pytest.mark.parametrize("step", STEPS)
def test_a_member_recovers_from_a_crash_at_each_step(world, step) -> None:
    member = world.leader() if step == "between messages" else follower_of(world)
    if "install" in step:
        world.network.cut(({member.id}, set(world.members)))
        for _ in range(3):
            propose_entries(world, 6)
        world.network.heal()
    member.crash_step = step
    propose_entries(world, 6)
    world.clock.run_until(world.clock.now + 5.0)
    assert member.incarnation == 2
    assert member.applier.index == world.leader().applier.index


def test_links_are_partitioned_one_way_or_both_and_proposals_are_not_duplicated() -> None:
    clock, arrived = Clock(), []
    network = Network(clock, Random(1))
    network.message_faults.duplicate = 1.0
    network.cut(({1}, {2}), one_way=True)
    assert not network.send(Message(raftpb.MsgApp, 2, 1), arrived.append)
    assert network.send(Message(raftpb.MsgApp, 1, 2), arrived.append)
    assert network.send(Message(raftpb.MsgProp, 1, 2), arrived.append)
    clock.run_until(1.0)
    kinds = [message.type for message in arrived]
    assert (kinds.count(raftpb.MsgApp), kinds.count(raftpb.MsgProp)) == (2, 1)
    network.cut(({1}, {2}))
    assert not network.send(Message(raftpb.MsgApp, 1, 2), arrived.append)
    network.heal()
    assert network.send(Message(raftpb.MsgApp, 1, 2), arrived.append)
