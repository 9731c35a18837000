"""What the transport needs from its member."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from ...protos.etcdserverpb import LeaseTimeToLiveRequest, LeaseTimeToLiveResponse
from ..cluster.membership import ClusterMember
from ..mvcc.hashing import KVHash
from ..raft.messages import Message


class PeerUnreachable(Exception):
    """No answer: not connected, the connection was lost, or the time is over.

    The request may have been carried out.
    """


class UnusableSnapshot(Exception):
    """A snapshot that cannot be accepted; the text says why."""


@dataclass(frozen=True, slots=True)
class ClusterInfo:
    """A cluster as one member describes it, for a server that is about to join."""

    cluster_id: int
    members: tuple[ClusterMember, ...]
    version: str = ""
    """The cluster's; empty: it has none yet."""
    etcd_version: str = ""
    """Of the member that describes it; empty: it is a bundled one."""


class Receiver(Protocol):
    """The member, as its transport calls it, on the loop's thread.

    Methods that are not coroutines must not block or raise. Those that answer questions raise
    ``Refused``, which travels back.
    """

    def step(self, message: Message) -> None:
        """Handle a message. Its sender has been checked against the connection."""
        ...

    def unreachable(self, member_id: int) -> None:
        """Messages to a member were lost."""
        ...

    def snapshot_status(self, member_id: int, ok: bool) -> None:
        """Sending a snapshot to a member has ended; ``ok``: the member has accepted it."""
        ...

    def needs_snapshot(self, message: Message) -> bool:
        """Return whether the file of this snapshot is needed.

        If not, only the message is passed on, to ``step``. Must be False while an earlier file of
        the same index is in use, because the new file would replace it.
        """
        ...

    async def snapshot_arrived(self, message: Message, path: Path) -> None:
        """Take over a received snapshot: ``path`` is a whole bbolt file.

        Its directory is deleted afterwards, with all that is in it. Returning reports success to
        the sender. Raises ``UnusableSnapshot``, ``OSError``.
        """
        ...

    def is_removed(self, member_id: int) -> bool:
        """Return whether a member was removed from the cluster."""
        ...

    def removed(self) -> None:
        """A peer says that this member was removed from the cluster. Called once."""
        ...

    def cluster_info(self) -> ClusterInfo:
        """Return the cluster's id and members, for a server that is about to join."""
        ...

    # Questions

    async def renew_lease(self, lease_id: int) -> int:
        """Renew a lease as the leader; return its TTL in seconds."""
        ...

    async def renew_leases(self, lease_ids: Sequence[int]) -> Sequence[int]:
        """Renew those leases that need no wait; return their TTLs, and 0 for the others."""
        ...

    async def time_to_live(self, request: LeaseTimeToLiveRequest) -> LeaseTimeToLiveResponse:
        """Return, as the leader, how long a lease has left."""
        ...

    async def hash_kv(self, revision: int, *, anew: bool) -> KVHash:
        """Return the hash at a revision; unless ``anew``, that of a compaction to it."""
        ...

    async def check_root(self, token: str) -> None:
        """Refuse a client that may not change the members."""
        ...

    async def promote(self, learner: int) -> Sequence[ClusterMember]:
        """Make a learner a voter as the leader; return the members after that."""
        ...

    async def is_downgrading(self) -> bool:
        """Return whether a downgrade is in progress."""
        ...
