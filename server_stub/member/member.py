"""The components of a member, and their wiring."""

import asyncio
from functools import partial

from ...base import environment
from ..auth.jwt_tokens import SignedTokens
from ..config import Settings
from ..lease.clock import LeaseClock
from ..peers import PeerLimits, Peers
from ..replication.consensus import Consensus
from ..replication.periodic_snapshots import PeriodicSnapshots
from ..replication.raft_events import RaftEvents
from ..replication.state_transfer import StateTransfer
from ..services.authentication import Authenticator
from ..services.automatic_promotion import AutomaticPromotion
from ..services.corruption import CorruptionChecks
from ..services.divergence import DivergenceMonitor, StoreComparison
from ..services.etcd_compat import check_proposal
from ..services.fence import Fence
from ..services.hashing import Hashing
from ..services.leader_transfer import LeaderTransfer
from ..services.leadership import Leadership
from ..services.learner_promotion import LearnerPromotion
from ..services.lease_expiry import LeaseExpiry
from ..services.lease_renewal import LeaseRenewal
from ..services.member_kinds import MemberKinds
from ..services.passwords import Passwords
from ..services.peer_addresses import PeerAddresses
from ..services.proposals import Proposals
from ..services.reads import Reads
from ..services.reconfiguration import Reconfiguration
from ..services.removal import Removal
from ..services.request_ids import RequestIds
from ..services.stream_cutoff import StreamCutoff
from ..services.timeouts import Timeouts
from ..services.watcher_sync import WatcherSync
from ..storage.data_dir import DataDir
from ..tls import PeerTls
from ..version import SERVER_VERSION
from .background_tasks import BackgroundTasks
from .boot import Booted
from .compactor import Compactor
from .peer_messages import PeerMessages
from .versions import Versions


class Member:
    """The container of a member's components, created by :func:`.lifecycle.start`.

    All components belong to one event loop. Callers use them directly.
    """

    def __init__(
        self,
        settings: Settings,
        data_dir: DataDir,
        booted: Booted,
        compactor: Compactor,
        tls: PeerTls,
    ) -> None:
        self.settings = settings
        self.data_dir = data_dir
        self.cluster_id = booted.cluster_id
        self.backend = booted.backend
        self.backend_file = asyncio.Lock()
        """Held while the backend's file is copied, rebuilt or replaced."""
        self.wal = booted.wal
        self.log_thread = environment.current().new_executor(1, "wal")
        """The thread that runs every operation on ``wal``."""
        self.store = booted.store
        self.lessor = booted.lessor
        self.replica = booted.replica
        self.raft = booted.replica.raft
        self.applier = booted.replica.applier
        self.membership = booted.replica.applier.membership
        self.compactor = compactor
        self.version = self.membership.downgrade_target or SERVER_VERSION
        """The etcd version that this member reports; see :mod:`.versions`."""
        self.id: int = self.raft.id
        self.ids = RequestIds(self.id, int(environment.wall_time() * 1000))
        self.clock = environment.monotonic
        self._heartbeat_seconds = settings.heartbeat_interval_ms / 1000
        self._election_seconds = settings.election_timeout_ms / 1000
        self._lease_clock = LeaseClock(self.clock, self._heartbeat_seconds)
        self._make_replication(tls)
        self._make_services()
        self._make_lease_services()
        self._make_cluster_services()
        self._make_divergence_services()
        self._make_listeners()
        self.background = BackgroundTasks(self.consensus)

    def _make_replication(self, tls: PeerTls) -> None:
        """Create the components that persist the log and replicate it."""
        settings, directory = self.settings, self.settings.snap_path
        replica, backend, wal, thread = self.replica, self.backend, self.wal, self.log_thread
        self.peers = Peers(
            self.id,
            self.cluster_id,
            snapshot_dir=directory,
            election_timeout_seconds=self._election_seconds,
            tls_server=tls.server,
            tls_client=tls.client,
            callers=tls.callers,
            server_version=self.version,
            limits=PeerLimits.for_requests(settings.max_request_bytes, settings.local_address),
        )
        self.state_transfer = StateTransfer(
            replica, backend, self.backend_file, wal, thread, self.peers, directory
        )
        self.consensus = Consensus(
            replica,
            wal,
            thread,
            self.state_transfer,
            self.peers,
            self.clock,
            lease_clock=self._lease_clock,
            tick_seconds=self._heartbeat_seconds,
            slow_apply_seconds=settings.slow_apply_seconds,
        )
        self.snapshots = PeriodicSnapshots(
            replica,
            backend,
            wal,
            thread,
            directory,
            max_snapshots=settings.max_snapshots,
            max_wals=settings.max_wals,
        )

    def _make_services(self) -> None:
        """Create the services that handle reads and writes."""
        raft, applier, clock, wake = self.raft, self.applier, self.clock, self.consensus.wake
        timeout_seconds = self.settings.request_timeout_seconds
        first_id = environment.current().random.getrandbits(64)
        self.reads = Reads(
            raft, applier, clock, first_id, timeout_seconds=timeout_seconds, wake=wake
        )
        self.stream_cutoff = StreamCutoff(self._election_seconds)
        self.leadership = Leadership(
            self.lessor,
            raft,
            applier,
            self.reads,
            self.stream_cutoff,
            clock,
            lease_clock=self._lease_clock,
            election_timeout_seconds=self._election_seconds,
            heartbeat_seconds=self._heartbeat_seconds,
        )
        self.proposals = Proposals(
            raft,
            applier,
            self.ids,
            clock,
            Timeouts(raft, self.membership, self.peers, self.leadership, self._election_seconds),
            timeout_seconds=timeout_seconds,
            max_request_bytes=self.settings.max_request_bytes,
            wake=wake,
        )
        self.watcher_sync = WatcherSync(self.store, clock)
        self.hashing = Hashing(self.store)
        self.passwords = Passwords(self.settings.bcrypt_cost)
        tls = self.settings.tls
        self.authenticator = Authenticator(
            applier,
            self.reads,
            self.proposals,
            self.passwords,
            None if self.settings.jwt is None else SignedTokens(self.settings.jwt),
            self._lease_clock,
            by_certificate=tls is not None and tls.client_cert_auth,
            may_have_etcd_3_7=lambda: self.kinds.may_have_etcd((3, 7)),
        )

    def _make_lease_services(self) -> None:
        self.lease_renewal = LeaseRenewal(
            self.lessor,
            self.leadership,
            self.reads,
            self.applier,
            self.proposals,
            self.peers,
            self.clock,
            lease_clock=self._lease_clock,
            timeout_seconds=self.settings.request_timeout_seconds,
        )
        self.lease_expiry = LeaseExpiry(
            self.lessor,
            self.leadership,
            self.lease_renewal,
            self.proposals,
            lease_clock=self._lease_clock,
        )

    def _make_cluster_services(self) -> None:
        """Create the services that deal with other members."""
        settings, clock = self.settings, self.clock
        raft, membership, peers = self.raft, self.membership, self.peers
        self.peer_addresses = PeerAddresses(self.id, membership, peers)
        self.kinds = MemberKinds(self.id, membership, peers)
        self.proposals.check = partial(check_proposal, self.applier, self.kinds)
        self.applier.rules.has_etcd = self.kinds.has_etcd
        self.removal = Removal(self.id)
        self.leader_transfer = LeaderTransfer(
            raft,
            membership,
            self.leadership,
            peers,
            wake=self.consensus.wake,
            election_timeout_seconds=self._election_seconds,
        )
        self.reconfiguration = Reconfiguration(
            self.id, membership, self.proposals, peers, settings, clock
        )
        self.corruption_checks = CorruptionChecks(
            raft,
            membership,
            self.hashing,
            peers,
            self.reads,
            self.proposals,
            timeout_seconds=settings.request_timeout_seconds,
        )
        self.promotion = LearnerPromotion(
            raft,
            membership,
            self.reconfiguration,
            peers,
            self.kinds,
            clock,
            timeout_seconds=settings.request_timeout_seconds,
        )
        self.versions = Versions(self.version, raft, self.applier, peers, self.proposals)
        self.automatic_promotion = AutomaticPromotion(
            raft, membership, self.promotion, settings, clock
        )

    def _make_divergence_services(self) -> None:
        self.fence = Fence(self.settings.snap_path, self.id)
        self.fence.subscribe(self.proposals.fence)
        comparison = StoreComparison(
            self.id,
            self.membership,
            self.backend,
            self.store,
            self.hashing,
            self.peers,
            self.reads,
            self.proposals,
            timeout_seconds=self.settings.request_timeout_seconds,
        )
        self.divergence = DivergenceMonitor(
            self.raft,
            self.applier,
            self.backend,
            self.peers,
            comparison,
            self.fence,
            self.leader_transfer,
            self.settings,
            self.clock,
        )
        self.applier.on_auth_revision_exceeded = self.divergence.auth_revision_exceeded
        self.corruption_checks.on_own_mismatch = self.divergence.suspect

    def _make_listeners(self) -> None:
        """Create the event handlers that :attr:`consensus` and :attr:`peers` are started with."""
        self.raft_events = RaftEvents(
            self.id,
            self.backend,
            self.membership,
            proposals=self.proposals,
            reads=self.reads,
            leadership=self.leadership,
            lease_renewal=self.lease_renewal,
            peer_addresses=self.peer_addresses,
            removal=self.removal,
            snapshots=self.snapshots,
            watcher_sync=self.watcher_sync,
        )
        self.peer_messages = PeerMessages(
            self.raft,
            self.consensus,
            self.membership,
            self.state_transfer,
            self.lease_renewal,
            self.promotion,
            self.hashing,
            self.removal,
            self.reads,
            self.authenticator,
        )

    async def failed(self) -> None:
        """Wait until the member stops by itself.

        Returns if the member was removed from the cluster. Otherwise, raises the fatal error.
        """
        failure = self.consensus.failure
        await asyncio.wait({failure, self.removal.must_stop}, return_when=asyncio.FIRST_COMPLETED)
        if failure.done():
            failure.result()
