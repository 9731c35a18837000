"""Per-member invariants, which tests and the simulator check after every step."""

from typing import Final

from ...protos import raftpb
from .messages import NO_MEMBER
from .node import Node, Role

_SENT_AFTER_SAVE: Final = (
    raftpb.MsgAppResp,
    raftpb.MsgVoteResp,
    raftpb.MsgPreVoteResp,
    raftpb.MsgVote,
)
"""The message types that may be held until a save completes."""


def check(node: Node, saved_state: tuple[int, int]) -> None:
    """Check all invariants, given the durable (term, vote) in ``saved_state``.

    Raises:
        AssertionError: An invariant is violated. The message names it and the member.
    """
    try:
        node.log.check()
        _check_state(node, saved_state)
        _check_configuration(node)
        if node.role is Role.LEADER:
            _check_leader(node, saved_state)
        else:
            assert not node.progress, "only a leader tracks progress"
            assert not node.pending_reads, "only a leader serves read index requests"
            assert not node.waiting_reads, "only a leader serves read index requests"
            assert node.transferee == NO_MEMBER, "only a leader can transfer leadership"
    except AssertionError as broken:
        raise AssertionError(
            f"member {node.id:x}, {node.role.value} in term {node.term}: {broken}"
        ) from broken


def _check_state(node: Node, saved_state: tuple[int, int]) -> None:
    saved_term, saved_vote = saved_state
    assert node.term >= saved_term, f"the term is lower than the saved term {saved_term}"
    if node.term == saved_term and saved_vote != NO_MEMBER:
        assert node.vote == saved_vote, f"voted for {saved_vote:x} and {node.vote:x}"
    assert node.log.last_term <= node.term, f"the log ends in term {node.log.last_term}"
    assert node.election_timeout >= node.config.election_ticks, "election timeout too short"
    for message in node.messages_after_save:
        assert message.type in _SENT_AFTER_SAVE, f"message of type {message.type} waits for a save"
    if node.role is Role.CANDIDATE:
        assert node.vote == node.id, f"a candidate voted for {node.vote:x}"
        if node.votes.get(node.id):
            assert saved_state == (node.term, node.id), "counted its vote before saving it"
    if node.role in (Role.CANDIDATE, Role.PRE_CANDIDATE):
        assert node.leader == NO_MEMBER, f"campaigns although {node.leader:x} is leader"


def _check_configuration(node: Node) -> None:
    configuration = node.configuration
    assert configuration.violation() is None, f"configuration: {configuration.violation()}"
    assert node.members == configuration.members(), "members differ from the configuration's"


def _check_leader(node: Node, saved_state: tuple[int, int]) -> None:
    assert node.leader == node.id, f"is leader, but follows {node.leader:x}"
    assert saved_state[0] == node.term, f"is leader, but the saved term is {saved_state[0]}"
    assert set(node.progress) == node.members, f"progress of {sorted(node.progress)}"
    for member, progress in node.progress.items():
        try:
            progress.check(node.log.last_index)
        except AssertionError as broken:
            raise AssertionError(f"progress of {member:x}: {broken}") from broken
        is_learner = member in node.configuration.learners
        assert progress.is_learner == is_learner, f"is_learner of {member:x} is out of date"
    own = node.progress.get(node.id)
    if own is not None:
        assert own.match <= node.log.saved, f"acknowledged {own.match} itself before saving it"
    if node.transferee != NO_MEMBER:
        assert node.transferee in node.configuration.voters, f"{node.transferee:x} is not a voter"
