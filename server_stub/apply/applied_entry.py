"""The result of applying one log entry."""

from dataclasses import dataclass

from google.protobuf.message import Message

from ...protos import raftpb
from ...protos.errors import Refused
from ...protos.etcdserverpb import InternalRaftRequest


@dataclass(slots=True)
class AppliedEntry:
    """A log entry, the request or membership change in it, and the outcome."""

    entry: raftpb.Entry
    request: InternalRaftRequest | None = None
    """None for a new leader's empty entry and for a membership change."""
    change: raftpb.ConfChange | None = None
    kind: str = ""
    """The name of the request's field, such as ``put``. Empty if there is no request."""
    response: Message | None = None
    refused: Refused | None = None
    """The error, if the request was rejected."""
