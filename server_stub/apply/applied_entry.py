"""What applying one entry of the log resulted in."""

from __future__ import annotations

from dataclasses import dataclass

from google.protobuf.message import Message

from ...protos import raftpb
from ...protos.errors import Refused
from ...protos.etcdserverpb import InternalRaftRequest


@dataclass(slots=True)
class AppliedEntry:
    """An entry, the request or change that it carried, and the answer."""

    entry: raftpb.Entry
    request: InternalRaftRequest | None = None
    """None for a leader's first entry, and for a change of the membership."""
    change: raftpb.ConfChange | None = None
    kind: str = ""
    """The field of the request; empty without one."""
    reply: Message | None = None
    refused: Refused | None = None
    """Why it was not carried out; every member refuses it alike."""
