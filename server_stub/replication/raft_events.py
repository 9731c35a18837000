"""Dispatch of Raft events to a member's services."""

from ...protos import raftpb
from ..apply.applied_entry import AppliedEntry
from ..apply.membership import Membership
from ..raft.core import ReadState
from ..services.leadership import Leadership
from ..services.lease_renewal import LeaseRenewal
from ..services.peer_addresses import PeerAddresses
from ..services.proposals import Proposals
from ..services.reads import Reads
from ..services.removal import Removal
from ..services.watcher_sync import WatcherSync
from ..storage.backend import LmdbBackend
from .change_log import log_changes
from .periodic_snapshots import PeriodicSnapshots


class RaftEvents:
    """The fan-out of :class:`.consensus.Consensus` events to the services, in a fixed order.

    Only :meth:`applied` may raise.
    """

    def __init__(
        self,
        own_id: int,
        backend: LmdbBackend,
        membership: Membership,
        *,
        proposals: Proposals,
        reads: Reads,
        leadership: Leadership,
        lease_renewal: LeaseRenewal,
        peer_addresses: PeerAddresses,
        removal: Removal,
        snapshots: PeriodicSnapshots,
        watcher_sync: WatcherSync,
    ) -> None:
        self._own_id = own_id
        self._backend = backend
        self._membership = membership
        self.proposals = proposals
        self._reads = reads
        self._leadership = leadership
        self._lease_renewal = lease_renewal
        self._peer_addresses = peer_addresses
        self._removal = removal
        self._snapshots = snapshots
        self._watcher_sync = watcher_sync

    def turn_begins(self) -> None:
        """Pass the queued proposals and ReadIndex requests to Raft."""
        self.proposals.submit()
        self._reads.ask_leader()

    def ticked(self) -> None:
        """Record that a tick has passed."""
        self._leadership.ticked()

    def state_changed(self) -> None:
        """Handle a new term, role or leader. This comes before any result is reported."""
        self._leadership.refresh()

    def applied(self, done: list[AppliedEntry]) -> None:
        """Notify everything that waits for these applied entries, which are in log order."""
        self.proposals.applied(done)
        log_changes(self._own_id, done)
        for applied in done:
            if applied.change is not None and applied.refused is None:
                self._membership_changed(applied.change)
        self._leadership.applied()
        self._reads.applied()
        self._lease_renewal.applied()
        self._snapshots.applied()

    def read_indexes(self, answers: list[ReadState]) -> None:
        """Deliver the results of ``raft.read_index``."""
        self._reads.answered(answers)

    def installed(self) -> None:
        """Update the services after a snapshot from another member was installed."""
        self._peer_addresses.update()
        if self._own_id in self._membership.removed:
            self._removal.removed()
        self._leadership.applied()
        self._reads.applied()
        self._lease_renewal.applied()
        self._watcher_sync.soon()

    def failed(self) -> None:
        """Fail all callers after a fatal error. This is called once, before any other cleanup.

        The backend is abandoned, because a partly applied entry must not reach the disk.
        """
        self._backend.abandon()
        self.proposals.abort()
        self._reads.stop()

    def _membership_changed(self, change: raftpb.ConfChange) -> None:
        self._peer_addresses.update()
        if change.type == raftpb.ConfChangeRemoveNode and change.node_id == self._own_id:
            self._removal.removed()
