"""Clusters of cores under random faults keep Raft's guarantees.

Messages are lost, duplicated and reordered, saves take time, members crash and restart from their
disks, and the membership changes. :class:`transcript.network.Network` checks the invariants after
every step. In the end, without faults, all members must agree.

Unlike the simulator in ``tests/support/raft_simulator``, this has no stores, files or clocks.
"""

from contextlib import suppress
from random import Random

import pytest

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.raft.config import Config
from etcd_pinwheel.server_stub.raft.core import ProposalDropped, Role
from etcd_pinwheel.server_stub.raft.progress import ProgressState
from tests.support.effort import scaled
from tests.support.server_stub.transcript.member import Member, State
from tests.support.server_stub.transcript.network import Network, configuration_of

ROUNDS = 400
SEEDS = scaled(6, 200)


class Chaos:
    """One cluster with random events."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        self.network = Network()
        self.proposed = 0
        self.asked: dict[bytes, int] = {}
        """For each read, the highest index that any member had applied at its request."""
        voters = range(1, self.random.choice([1, 2, 3, 3, 4]) + 1)
        self.all_ids = range(1, len(voters) + self.random.choice([0, 1, 2]) + 1)
        self.settings = {
            "election_ticks": 5,
            "pre_vote": self.random.random() < 0.7,
            "check_quorum": self.random.random() < 0.7,
            "step_down_on_removal": self.random.random() < 0.7,
            "max_inflight_messages": self.random.choice([1, 2, 64]),
            "max_message_bytes": self.random.choice([1, 10, 1000]),
        }
        # After a compaction, so that new members need a snapshot to know the first members.
        self.first = raftpb.ConfState(voters=voters)
        for member_id in self.all_ids:
            known = member_id in voters
            self.add(
                member_id, State(3, 1, self.first, ()) if known else State(0, 0, NO_MEMBERS, ())
            )
        self.loss = self.random.choice([0, 0.05, 0.3])
        self.events = EVENTS | {"change": self.random.choice([1, 6, 30])}

    def add(self, member_id: int, state: State) -> None:
        config = Config(id=member_id, **self.settings)
        self.network.add(Member(config, state, draw=self.random.randrange))

    def round(self) -> None:
        """Let every member make some progress, and sometimes cause an event."""
        for member in self.network.members.values():
            for act, chance in STEPS.items():
                if self.random.random() < chance:
                    self.act(act, member)
        if self.random.random() < 0.5:
            act = self.random.choices(list(self.events), weights=list(self.events.values()))[0]
            self.act(act, self.random_member())
        self.check_reads()

    def random_member(self) -> Member:
        """Choose a member, often a leader, where faults matter most."""
        members = list(self.network.members.values())
        leaders = [member for member in members if member.raft.role is Role.LEADER]
        return self.random.choice(leaders if leaders and self.random.random() < 0.5 else members)

    def act(self, act: str, member: Member) -> None:
        getattr(self, act)(member)
        self.network.collect(member)

    def tick(self, member: Member) -> None:
        member.raft.tick()

    def deliver(self, member: Member) -> None:
        """Deliver some of a member's messages in any order; some are lost, some duplicated."""
        for message in [m for m in self.network.in_flight if m.to == member.config.id]:
            fate = self.random.random()
            if fate < self.loss:
                self.network.take(lambda m, lost=message: m is lost)
            elif fate < 0.8:
                keep = self.random.random() < self.loss / 3
                self.network.deliver(lambda m, chosen=message: m is chosen, keep=keep)

    def save(self, member: Member) -> None:
        if member.saving is None:
            self.network.begin_save(member)
        else:
            self.network.end_save(member)

    def apply(self, member: Member) -> None:
        member.apply(self.random.randrange(1, 4))

    def crash(self, member: Member) -> None:
        """Lose all unsaved state, and some of the applied state since the last compaction."""
        oldest = max(member.disk.compacted[0], min(member.states))
        applied = [index for index in member.states if index >= oldest]
        self.network.restart(member, self.random.choice(applied))

    def propose(self, member: Member) -> None:
        self.proposed += 1
        with suppress(ProposalDropped):
            member.raft.propose(b"%d" % self.proposed)

    def read(self, member: Member) -> None:
        """Request a read index, which must not be below any index applied so far."""
        context = b"%d" % len(self.asked)
        self.asked[context] = max(self.network.applied, default=0)
        member.raft.read_index(context)

    def check_reads(self) -> None:
        for member in self.network.members.values():
            for index, context in member.reads:
                asked = self.asked[context]
                assert index >= asked, f"read at {index}, {asked} was applied when it was asked"
            member.reads.clear()

    def change(self, member: Member) -> None:
        """Propose a random change, joint or not, useful or not."""
        kinds = [raftpb.ConfChangeAddNode, raftpb.ConfChangeAddLearnerNode]
        kinds.append(raftpb.ConfChangeRemoveNode)
        changes = [
            raftpb.ConfChangeSingle(
                type=self.random.choice(kinds), node_id=self.random.choice(self.all_ids)
            )
            for _ in range(self.random.choice([0, 1, 1, 1, 2, 3]))
        ]
        change: raftpb.ConfChange | raftpb.ConfChangeV2
        if len(changes) == 1 and self.random.random() < 0.5:
            change = raftpb.ConfChange(type=changes[0].type, node_id=changes[0].node_id)
        else:
            transition = self.random.choice(raftpb.ConfChangeTransition.values())
            change = raftpb.ConfChangeV2(changes=changes, transition=transition)
        with suppress(ProposalDropped):
            member.raft.propose_change(change)

    def compact(self, member: Member) -> None:
        if member.saving is None and member.raft.applied_index >= member.raft.log.first_index:
            indexes = range(member.raft.log.first_index, member.raft.applied_index + 1)
            index = self.random.choice(indexes)
            if index <= member.disk.last_index:
                member.compact(index)

    def transfer(self, member: Member) -> None:
        member.raft.transfer_leader(self.random.choice(self.all_ids))

    def forget(self, member: Member) -> None:
        member.raft.forget_leader()

    def unreachable(self, member: Member) -> None:
        member.raft.report_unreachable(self.random.choice(self.all_ids))

    def snapshot_lost(self, member: Member) -> None:
        member.raft.report_snapshot(self.random.choice(self.all_ids), self.random.random() < 0.5)

    def partition(self, member: Member) -> None:
        """Cut some members off from the others, perhaps in one direction; or heal all links."""
        if self.network.cut:
            self.network.cut.clear()
            return
        size = self.random.randrange(len(self.all_ids))
        side = {member.config.id, *self.random.sample(self.all_ids, size)}
        ways = self.random.choice([(True, True), (True, True), (True, False), (False, True)])
        for one in side:
            for other in set(self.all_ids) - side:
                self.network.cut |= {(one, other)} if ways[0] else set()
                self.network.cut |= {(other, one)} if ways[1] else set()

    def heal(self) -> None:
        """Stop all faults and wait until the members agree."""
        self.network.cut.clear()
        self.loss = 0
        for _ in range(20):
            for _ in range(self.settings["election_ticks"]):
                self.tick_members()
                self.network.settle(self.all_ids)
            self.report_snapshots()
            if not self.disagreement():
                return

    def tick_members(self) -> None:
        """Advance the clocks of the current members and of leaders.

        A removed member that does not know it would campaign for ever; a real driver learns it from
        its peers. It still votes, because the others may need its vote to commit its removal.
        """
        members = self.network.members.values()
        newest = configuration_of(max(members, key=lambda member: member.raft.applied_index))
        for member in members:
            if member.config.id in newest.members() or member.raft.role is Role.LEADER:
                member.raft.tick()
            else:
                member.raft.forget_leader()

    def report_snapshots(self) -> None:
        """Report the result of sent snapshots to leaders, as drivers always do."""
        for member in self.network.members.values():
            for peer, progress in member.raft.progress.items():
                if progress.state is ProgressState.SNAPSHOT:
                    member.raft.report_snapshot(peer, self.random.random() < 0.5)

    def waits_for_the_removed(self) -> bool:
        """Whether the remaining voters need the vote of a member that was removed.

        They do not know yet that its removal is committed, and its log is longer than theirs.
        Changes that take effect when applied have this gap (etcd#12359), which an operator has to
        close.
        """
        members = self.network.members.values()
        newest = configuration_of(max(members, key=lambda member: member.raft.applied_index))
        left = [member for member in members if member.config.id in newest.voters.ids]
        longest = max(left, key=length)
        return any(length(member) > length(longest) for member in members if member not in left)

    def disagreement(self) -> str | None:
        """Return what is wrong in the end; None if all is well.

        There must be one leader, its members must have all its entries, and no change may be
        incomplete.
        """
        members = self.network.members
        leaders = [m for m in members.values() if m.raft.role is Role.LEADER]
        if not leaders:
            return None if self.waits_for_the_removed() else "there is no leader"
        leader = max(leaders, key=lambda m: m.raft.term)
        configuration = configuration_of(leader)
        if leader.raft.applied_index < leader.raft.log.last_index:
            return f"{leader.config.id} does not commit"
        if configuration.auto_leave:
            return "a joint configuration is not left"
        for member_id in configuration.members():
            if members[member_id].state[:2] != leader.state[:2]:
                return f"{member_id} lags"
            if members[member_id].raft.leader != leader.config.id:
                return f"{member_id} does not follow"
        return None


def length(member: Member) -> tuple[int, int]:
    """Return the last term and index, which decide votes."""
    return member.raft.log.last_term, member.raft.log.last_index


NO_MEMBERS = raftpb.ConfState()
STEPS = {"tick": 0.5, "deliver": 0.8, "save": 0.8, "apply": 0.6}
EVENTS = {
    "propose": 8,
    "read": 4,
    "crash": 1.5,
    "compact": 1,
    "transfer": 1.5,
    "forget": 0.3,
    "unreachable": 0.5,
    "snapshot_lost": 0.5,
    "partition": 1,
}


@pytest.mark.scaled
@pytest.mark.parametrize("seed", range(SEEDS))
def test_raft_is_safe_under_faults(seed: int) -> None:
    chaos = Chaos(seed)
    for _ in range(ROUNDS):
        chaos.round()
    chaos.heal()
    assert not chaos.disagreement()
