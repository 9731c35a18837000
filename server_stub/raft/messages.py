"""Messages between the members of a cluster."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from ...protos import raftpb

NO_MEMBER: Final = 0
"""The id of no member: "no vote", "no leader"."""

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
"""Types that are never valid from the network. Most of them are methods of the core here."""

RESPONSES: Final = frozenset(
    {
        raftpb.MsgAppResp,
        raftpb.MsgVoteResp,
        raftpb.MsgPreVoteResp,
        raftpb.MsgHeartbeatResp,
    }
)
"""Responses that change the leader's or a candidate's state: accepted from members only."""

CAMPAIGN_TRANSFER: Final = b"CampaignTransfer"
"""Context of a vote request in a leadership transfer: voters ignore the leader's lease."""


@dataclass(slots=True)
class Message:
    """One message from one member to another.

    Its entries and its snapshot are shared with the sender's log. Do not modify them.
    """

    type: int
    """A ``raftpb.MessageType``, such as ``raftpb.MsgApp``."""
    to: int
    sender: int
    term: int = 0
    """The sender's term. Pre-vote: the term of the intended election. 0: a request without a
    term."""
    log_term: int = 0
    """Term of the entry at ``index`` (MsgApp), of the last entry (votes), of the hint
    (rejections)."""
    index: int = 0
    """MsgApp: the entry before the new ones. MsgAppResp: the last stored or the rejected one.
    Votes: the candidate's last one. MsgReadIndexResp: the one to apply before reading."""
    entries: Sequence[raftpb.Entry] = ()
    commit: int = 0
    reject: bool = False
    reject_hint: int = 0
    """The highest index at which the rejecting log may match the leader's."""
    vote: int = NO_MEMBER
    """MsgTransferLeader: the new leader."""
    context: bytes = b""
    snapshot: raftpb.Snapshot | None = None
