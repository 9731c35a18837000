"""Tables that map etcd's metric names to the values that they report."""

from collections.abc import Callable
from typing import Final, Literal, NamedTuple

from ..latencies import Latencies
from ..member.member import Member
from ..peers import Traffic
from ..raft.messages import NO_MEMBER
from ..system import soft_limit


class Reading(NamedTuple):
    """A metric and the function that reads its value."""

    name: str
    help: str
    read: Callable[[Member], float]


GAUGES: Final = (
    Reading(
        "etcd_server_has_leader", "Whether a leader exists.", lambda m: m.raft.leader != NO_MEMBER
    ),
    Reading("etcd_server_is_leader", "Whether this member is leader.", lambda m: m.raft.is_leader),
    Reading(
        "etcd_server_is_learner", "Whether this member is a learner.", lambda m: m.raft.is_learner
    ),
    Reading(
        "etcd_server_proposals_committed_total",
        "The total number of consensus proposals committed.",
        lambda m: m.raft.commit_index,
    ),
    Reading(
        "etcd_server_proposals_applied_total",
        "The total number of consensus proposals applied.",
        lambda m: m.applier.index,
    ),
    Reading(
        "etcd_server_proposals_pending",
        "The current number of pending proposals to commit.",
        lambda m: m.proposals.pending,
    ),
    Reading(
        "etcd_server_snapshot_apply_in_progress_total",
        "1 if the server is applying the incoming snapshot. 0 if none.",
        lambda m: m.consensus.is_installing,
    ),
    Reading(
        "etcd_server_quota_backend_bytes",
        "Current backend storage quota size in bytes.",
        lambda m: m.applier.quota.limit_bytes,
    ),
    Reading(
        "etcd_mvcc_db_total_size_in_bytes",
        "Total size of the underlying database physically allocated in bytes.",
        lambda m: m.backend.size_bytes,
    ),
    Reading(
        "etcd_mvcc_db_total_size_in_use_in_bytes",
        "Total size of the underlying database logically in use in bytes.",
        lambda m: m.backend.size_in_use_bytes,
    ),
    Reading(
        "etcd_mvcc_db_open_read_transactions",
        "The number of currently open read transactions.",
        lambda m: m.backend.open_reads,
    ),
    Reading("etcd_debugging_mvcc_keys_total", "Total number of keys.", lambda m: m.store.key_count),
    Reading(
        "etcd_debugging_mvcc_current_revision",
        "The current revision of store.",
        lambda m: m.store.revision,
    ),
    Reading(
        "etcd_debugging_mvcc_compact_revision",
        "The revision of the last compaction in store.",
        lambda m: m.store.compacted_revision,
    ),
    Reading(
        "etcd_debugging_mvcc_watcher_total",
        "Total number of watchers.",
        lambda m: m.store.watcher_count,
    ),
    Reading(
        "etcd_debugging_mvcc_watch_stream_total",
        "Total number of watch streams.",
        lambda m: m.store.stream_count,
    ),
    Reading(
        "etcd_debugging_mvcc_pending_events_total",
        "Total number of pending events to be sent.",
        lambda m: m.store.pending_events,
    ),
    Reading(
        "etcd_debugging_mvcc_slow_watcher_total",
        "Total number of unsynced slow watchers.",
        lambda m: m.store.slow_watcher_count,
    ),
    Reading(
        "etcd_debugging_auth_revision",
        "The current revision of auth store.",
        lambda m: m.applier.auth.revision,
    ),
    Reading(
        "etcd_debugging_mvcc_db_compaction_last",
        "The unix time of the last db compaction. Resets to 0 on start.",
        lambda m: m.compactor.last_at,
    ),
    Reading(
        "etcd_debugging_mvcc_total_put_size_in_bytes",
        "The total size of put kv pairs seen by this member.",
        lambda m: m.store.counters.put_bytes,
    ),
    Reading(
        "etcd_disk_defrag_inflight",
        "Whether or not defrag is active on the member. 1 means active, 0 means not.",
        lambda m: m.backend.is_defragmenting,
    ),
    Reading(
        "process_virtual_memory_max_bytes",
        "Maximum amount of virtual memory available in bytes.",
        lambda m: soft_limit("RLIMIT_AS") % 2**64,  # without a limit it is -1
    ),
    Reading(
        "etcd_disk_wal_write_bytes_total",
        "Total number of bytes written in WAL.",
        lambda m: m.wal.written_bytes,
    ),
    Reading(
        "os_fd_limit",
        "The file descriptor limit.",
        lambda m: soft_limit("RLIMIT_NOFILE"),
    ),
)
COUNTERS: Final = (
    Reading(
        "etcd_server_learner_promote_successes",
        "The total number of successful learner promotions while this member is leader.",
        lambda m: m.promotion.promoted,
    ),
    Reading(
        "etcd_server_proposals_failed_total",
        "The total number of failed proposals seen.",
        lambda m: m.proposals.failed,
    ),
    Reading(
        "etcd_server_leader_changes_seen_total",
        "The number of leader changes seen.",
        lambda m: m.leadership.state.changes,
    ),
    Reading(
        "etcd_server_heartbeat_send_failures_total",
        "The total number of leader heartbeat send failures.",
        lambda m: m.leadership.late_heartbeats,
    ),
    Reading(
        "etcd_server_read_indexes_failed_total",
        "The total number of failed read indexes seen.",
        lambda m: m.reads.timed_out,
    ),
    Reading(
        "etcd_server_slow_read_indexes_total",
        "The total number of pending read indexes not in sync with leader's.",
        lambda m: m.reads.slow,
    ),
    Reading(
        "etcd_server_slow_apply_total",
        "The total number of slow apply requests (likely overloaded from slow disk).",
        lambda m: m.consensus.apply_times.slow,
    ),
    Reading(
        "etcd_debugging_mvcc_db_compaction_keys_total",
        "Total number of db keys compacted.",
        lambda m: m.compactor.deleted,
    ),
    Reading(
        "etcd_mvcc_put_total",
        "Total number of puts seen by this member.",
        lambda m: m.store.counters.puts,
    ),
    Reading(
        "etcd_mvcc_delete_total",
        "Total number of deletes seen by this member.",
        lambda m: m.store.counters.deletes,
    ),
    Reading(
        "etcd_mvcc_range_total",
        "Total number of ranges seen by this member.",
        lambda m: m.store.counters.ranges,
    ),
    Reading(
        "etcd_debugging_mvcc_range_total",
        "Total number of ranges seen by this member.",
        lambda m: m.store.counters.ranges,
    ),
    Reading(
        "etcd_mvcc_txn_total",
        "Total number of txns seen by this member.",
        lambda m: m.store.counters.txns,
    ),
    Reading(
        "etcd_debugging_mvcc_events_total",
        "Total number of events sent by this member.",
        lambda m: m.store.events_sent,
    ),
    Reading(
        "etcd_debugging_lease_granted_total",
        "The total number of granted leases.",
        lambda m: m.lessor.counters.granted,
    ),
    Reading(
        "etcd_debugging_lease_revoked_total",
        "The total number of revoked leases.",
        lambda m: m.lessor.counters.revoked,
    ),
    Reading(
        "etcd_debugging_lease_renewed_total",
        "The number of renewed leases seen by the leader.",
        lambda m: m.lessor.counters.renewed,
    ),
    Reading(
        "etcd_debugging_server_lease_expired_total",
        "The total number of expired leases.",
        lambda m: m.lessor.counters.expired,
    ),
)


class HistogramReading(NamedTuple):
    """A histogram and the function that returns its latencies."""

    name: str
    help: str
    read: Callable[[Member], Latencies]


HISTOGRAMS: Final = (
    HistogramReading(
        "etcd_disk_wal_write_duration_seconds",
        "The latency distributions of write called by WAL.",
        lambda m: m.wal.write_durations,
    ),
    HistogramReading(
        "etcd_debugging_lease_ttl_total",
        "Bucketed histogram of lease TTLs.",
        lambda m: m.lessor.ttls,
    ),
    HistogramReading(
        "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds",
        "Bucketed histogram of db compaction pause duration.",
        lambda m: m.compactor.pauses_ms,
    ),
    HistogramReading(
        "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
        "Bucketed histogram of db compaction total duration.",
        lambda m: m.compactor.durations_ms,
    ),
    HistogramReading(
        "etcd_disk_backend_defrag_duration_seconds",
        "The latency distribution of backend defragmentation.",
        lambda m: m.backend.defragment_durations,
    ),
    HistogramReading(
        "etcd_disk_backend_snapshot_duration_seconds",
        "The latency distribution of backend snapshots.",
        lambda m: m.state_transfer.copy_durations,
    ),
    HistogramReading(
        "etcd_mvcc_hash_duration_seconds",
        "The latency distribution of storage hash operation.",
        lambda m: m.state_transfer.hash_durations,
    ),
    HistogramReading(
        "etcd_mvcc_hash_rev_duration_seconds",
        "The latency distribution of storage hash by revision operation.",
        lambda m: m.hashing.durations,
    ),
    HistogramReading(
        "etcd_snap_fsync_duration_seconds",
        "The latency distributions of fsync called by snap.",
        lambda m: m.snapshots.durations,
    ),
)


class PeerReading(NamedTuple):
    """A metric with one value per peer, labeled with the peer's ID."""

    name: str
    help: str
    label: str
    read: Callable[[Traffic], float]
    kind: Literal["counter", "gauge"] = "counter"


PEER_READINGS: Final = (
    PeerReading(
        "etcd_network_peer_sent_bytes_total",
        "The total number of bytes sent to peers.",
        "To",
        lambda t: t.sent_bytes,
    ),
    PeerReading(
        "etcd_network_peer_received_bytes_total",
        "The total number of bytes received from peers.",
        "From",
        lambda t: t.received_bytes,
    ),
    PeerReading(
        "etcd_network_peer_sent_failures_total",
        "The total number of send failures from peers.",
        "To",
        lambda t: t.dropped_messages + t.connection_failures,
    ),
    PeerReading(
        "etcd_network_peer_received_failures_total",
        "The total number of receive failures from peers.",
        "From",
        lambda t: t.receive_failures,
    ),
    PeerReading(
        "etcd_network_snapshot_send_success",
        "Total number of successful snapshot sends.",
        "To",
        lambda t: t.sent_snapshots,
    ),
    PeerReading(
        "etcd_network_snapshot_send_failures",
        "Total number of snapshot send failures.",
        "To",
        lambda t: t.snapshot_send_failures,
    ),
    PeerReading(
        "etcd_network_snapshot_send_inflights_total",
        "Total number of inflight snapshot sends.",
        "To",
        lambda t: t.sending_snapshots,
        "gauge",
    ),
    PeerReading(
        "etcd_network_snapshot_receive_success",
        "Total number of successful snapshot receives.",
        "From",
        lambda t: t.received_snapshots,
    ),
    PeerReading(
        "etcd_network_snapshot_receive_failures",
        "Total number of snapshot receive failures.",
        "From",
        lambda t: t.snapshot_receive_failures,
    ),
    PeerReading(
        "etcd_network_snapshot_receive_inflights_total",
        "Total number of inflight snapshot receives.",
        "From",
        lambda t: t.receiving_snapshots,
        "gauge",
    ),
)


class PeerHistogramReading(NamedTuple):
    """A histogram per peer, labeled with the peer's ID."""

    name: str
    help: str
    label: str
    read: Callable[[Traffic], Latencies]


PEER_HISTOGRAMS: Final = (
    PeerHistogramReading(
        "etcd_network_peer_round_trip_time_seconds",
        "Round-Trip-Time histogram between peers.",
        "To",
        lambda t: t.round_trips,
    ),
    PeerHistogramReading(
        "etcd_network_snapshot_send_total_duration_seconds",
        "Total latency distributions of v3 snapshot sends.",
        "To",
        lambda t: t.snapshot_sends,
    ),
    PeerHistogramReading(
        "etcd_network_snapshot_receive_total_duration_seconds",
        "Total latency distributions of v3 snapshot receives.",
        "From",
        lambda t: t.snapshot_receipts,
    ),
)
