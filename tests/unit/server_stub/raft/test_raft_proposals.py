"""Proposals: forwarded, dropped, limited, and returned for applying once committed."""

import random

import pytest

from etcd_pinwheel.protos import raftpb
from etcd_pinwheel.server_stub.raft.core import ProposalDropped, Role
from etcd_pinwheel.server_stub.raft.messages import Message
from tests.support.server_stub.raft_group import Group, ack, core, elected, only, run


def test_a_follower_forwards_proposals_in_one_message() -> None:
    group = Group.of()
    group.elect(1)
    group.sent.clear()
    for data in (b"a", b"b", b"c"):
        group[2].propose(data)
    group.settle()
    assert len(only(group.sent, raftpb.MsgProp)) == 1
    assert group.data == {1: [b"a", b"b", b"c"], 2: [b"a", b"b", b"c"], 3: [b"a", b"b", b"c"]}


def batch_sizes(messages: list[Message]) -> list[list[int]]:
    """Return the sizes of the proposals in each message."""
    forwarded = only(messages, raftpb.MsgProp)
    return [[len(entry.Data) for entry in message.entries] for message in forwarded]


def test_no_message_of_proposals_is_larger_than_an_append() -> None:
    """A larger message might exceed the transport's limit and be lost as a whole."""
    raft = core(max_message_bytes=100)
    raft.step(Message(raftpb.MsgHeartbeat, 1, 2, 1))
    run(raft)
    sizes = [60, 40, 1, 0, 250, 99, 1, 100, 100]
    for size in sizes:
        raft.propose(bytes(size))
    forwarded = raft.messages()
    assert batch_sizes(forwarded) == [[60, 40], [1, 0], [250], [99, 1], [100], [100]]
    entries = [entry for message in forwarded for entry in message.entries]
    raft.step(Message(raftpb.MsgProp, 1, 3, entries=entries))
    assert batch_sizes(raft.messages()) == batch_sizes(forwarded), "also when forwarded again"


def test_a_proposal_to_a_former_leader_is_forwarded() -> None:
    group = Group.of()
    group.elect(1)
    group[2].propose(b"a")
    (late,) = group[2].messages()
    group[1].transfer_leader(3)
    group.settle()
    assert group[3].role is Role.LEADER
    group.deliver([late])
    group.settle()
    assert group.data[2] == [b"a"]


def test_a_duplicated_message_shares_no_entry_with_the_log() -> None:
    raft = elected(core())
    message = Message(raftpb.MsgProp, 1, 2, entries=[raftpb.Entry(Data=b"a")])
    raft.step(message)
    raft.step(message)
    assert [entry.Index for entry in raft.log.slice(2, 4)] == [2, 3]
    assert message.entries[0].Index == 0


def test_without_a_leader_proposals_are_dropped() -> None:
    raft = core()
    with pytest.raises(ProposalDropped, match="there is no leader"):
        raft.propose(b"a")
    raft.campaign()
    with pytest.raises(ProposalDropped, match="there is no leader"):
        raft.propose(b"a")


def test_the_size_of_uncommitted_proposals_is_limited() -> None:
    raft = elected(core(max_uncommitted_bytes=100))
    ack(raft, 2, 1)
    for _ in range(10):
        raft.propose(b"x" * 10)
    with pytest.raises(ProposalDropped, match="100 bytes"):
        raft.propose(b"x")
    raft.propose(b"")  # a proposal without payload is never refused
    raft.step(Message(raftpb.MsgProp, 1, 2, entries=[raftpb.Entry(Data=b"y")]))
    assert raft.dropped == 1
    run(raft)
    ack(raft, 2, 12)
    raft.propose(b"x" * 1000)  # nor is the first one, however large
    raft.propose(b"")


def test_committed_proposals_do_not_count_toward_the_limit():
    raft = elected(core(max_uncommitted_bytes=100))
    raft.propose(b"x" * 100)
    run(raft)
    ack(raft, 2, 2)
    raft.propose(b"y" * 50)
    raft.propose(b"z" * 50)
    with pytest.raises(ProposalDropped, match="100 bytes"):
        raft.propose(b"!")


def test_committed_entries_are_returned_once_in_order_and_in_batches() -> None:
    raft = core(voters=[1], terms=[1] * 7, committed=7)
    batch_sizes = []
    while entries := raft.committed(3):
        batch_sizes.append([entry.Index for entry in entries])
        raft.check()
    assert batch_sizes == [[1, 2, 3], [4, 5, 6], [7]]


@pytest.mark.parametrize("seed", range(5))
def test_logs_converge_although_messages_are_lost(seed: int) -> None:
    chance = random.Random(seed)
    group = Group.of()
    group.elect(1)
    group.lose = lambda message: chance.random() < 0.3
    for place in range(20):
        group[1].propose(b"%d" % place)
        group.settle()
        group.tick(1)
        group.settle()
    group.lose = lambda message: False
    for _ in range(4):
        group.tick(1)
        group.settle()
    expected = [b"%d" % place for place in range(20)]
    assert group.data == {1: expected, 2: expected, 3: expected}
