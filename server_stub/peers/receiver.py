"""The interface through which the peer transport calls its member."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from ...protos.etcdserverpb import LeaseTimeToLiveRequest, LeaseTimeToLiveResponse
from ..cluster.membership import ClusterMember
from ..mvcc.hashing import KVHash
from ..raft.messages import Message


class PeerUnreachable(Exception):
    """A peer request failed because of a missing or lost connection, or a timeout.

    The peer may still have executed the request.
    """


class UnusableSnapshot(Exception):
    """A received snapshot cannot be accepted. The message gives the reason."""


@dataclass(frozen=True, slots=True)
class ClusterInfo:
    """One member's description of its cluster, for a server that is about to join."""

    cluster_id: int
    members: tuple[ClusterMember, ...]
    version: str = ""
    """The cluster version, or empty if it is not decided yet."""
    etcd_version: str = ""
    """The etcd version of the responding member, or empty for a bundled member."""


class Receiver(Protocol):
    """The member's callbacks, which the transport calls on the event loop thread.

    Synchronous methods must not block or raise. Request handlers may raise ``Refused``, which is
    returned to the peer.
    """

    def step(self, message: Message) -> None:
        """Handle a Raft message, whose sender was already checked against the connection."""
        ...

    def unreachable(self, member_id: int) -> None:
        """Report that messages to a member were lost."""
        ...

    def snapshot_status(self, member_id: int, ok: bool) -> None:
        """Report that a snapshot transfer ended. ``ok`` means that the member accepted it."""
        ...

    def needs_snapshot(self, message: Message) -> bool:
        """Return whether this snapshot's database file is needed.

        If not, the file is discarded and the message goes to ``step``. Return False while an
        earlier file with the same index is in use, because the new file would replace it.
        """
        ...

    async def snapshot_arrived(self, message: Message, path: Path) -> None:
        """Take over a received snapshot. ``path`` is a complete bbolt file.

        The file's directory and all its contents are deleted afterward. Return to report success to
        the sender, or raise ``UnusableSnapshot`` or ``OSError``.
        """
        ...

    def is_removed(self, member_id: int) -> bool:
        """Return whether a member was removed from the cluster."""
        ...

    def removed(self) -> None:
        """Handle a peer's report that this member was removed. Called at most once."""
        ...

    def cluster_info(self) -> ClusterInfo:
        """Return the cluster ID and the members, for a server that is about to join."""
        ...

    # Request handlers

    async def renew_lease(self, lease_id: int) -> int:
        """Renew a lease as the leader, and return its TTL in seconds."""
        ...

    async def renew_leases(self, lease_ids: Sequence[int]) -> Sequence[int]:
        """Renew the leases that can be renewed at once. Return their TTLs, and 0 for the others."""
        ...

    async def time_to_live(self, request: LeaseTimeToLiveRequest) -> LeaseTimeToLiveResponse:
        """Return a lease's remaining TTL, as the leader."""
        ...

    async def hash_kv(self, revision: int, *, recompute: bool) -> KVHash:
        """Return the KV hash at a revision, reusing a compaction's unless ``recompute`` is set."""
        ...

    async def check_root(self, token: str) -> None:
        """Raise ``Refused`` unless the token permits membership changes."""
        ...

    async def promote(self, learner: int) -> Sequence[ClusterMember]:
        """Promote a learner as the leader, and return the resulting members."""
        ...

    async def is_downgrading(self) -> bool:
        """Return whether a downgrade is in progress."""
        ...
