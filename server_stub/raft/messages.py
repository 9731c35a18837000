"""Raft messages."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from ...protos import raftpb

NO_MEMBER: Final = 0
"""The ID that stands for "no vote" or "no leader"."""

LOCAL: Final = frozenset(
    {
        raftpb.MsgHup,
        raftpb.MsgBeat,
        raftpb.MsgUnreachable,
        raftpb.MsgSnapStatus,
        raftpb.MsgCheckQuorum,
        raftpb.MsgStorageAppend,
        raftpb.MsgStorageAppendResp,
        raftpb.MsgStorageApply,
        raftpb.MsgStorageApplyResp,
        raftpb.MsgForgetLeader,
    }
)
"""Local message types, which are invalid from a peer. Most are methods of `Raft` here."""

RESPONSES: Final = frozenset(
    {
        raftpb.MsgAppResp,
        raftpb.MsgVoteResp,
        raftpb.MsgPreVoteResp,
        raftpb.MsgHeartbeatResp,
    }
)
"""Responses that change a leader's or candidate's state. Only members may send them."""

CAMPAIGN_TRANSFER: Final = b"CampaignTransfer"
"""The context of a vote request during a leadership transfer. It overrides the leader's lease."""


@dataclass(slots=True)
class Message:
    """A Raft message.

    Do not modify its entries or snapshot, which are shared with the sender's log.
    """

    type: int
    """A ``raftpb.MessageType``, such as ``raftpb.MsgApp``."""
    to: int
    sender: int
    term: int = 0
    """The sender's term, the proposed term in a pre-vote, or 0 in a request without a term."""
    log_term: int = 0
    """The term of the entry at ``index``, or at ``reject_hint`` in a rejection."""
    index: int = 0
    """A log index, whose meaning depends on the type.

    - MsgApp: the entry that precedes the new ones.
    - MsgAppResp: the last stored entry, or the rejected one.
    - MsgVote and MsgPreVote: the candidate's last entry.
    - MsgReadIndexResp: the read index.
    """
    entries: Sequence[raftpb.Entry] = ()
    commit: int = 0
    reject: bool = False
    reject_hint: int = 0
    """The highest index at which the follower's log may match the leader's."""
    vote: int = NO_MEMBER
    """The transferee, in a MsgTransferLeader."""
    context: bytes = b""
    snapshot: raftpb.Snapshot | None = None
