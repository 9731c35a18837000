"""The server's settings, typed and checked: each with the flag that sets it."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from . import values as read
from .feature_gates import feature_gates
from .flag import (
    AUTH,
    BEYOND_ETCD,
    CLUSTERING,
    LOGGING,
    MEMBER,
    MONITORING,
    SECURITY,
    TUNING,
    UNSAFE,
    Flag,
)
from .security import JwtSettings, PeerTlsSettings, TlsSettings, auth_token
from .values import Url


@dataclass(frozen=True, slots=True, kw_only=True)
class Settings:
    """All settings of the server, with etcd's defaults. Names include the unit."""

    name: str = Flag(MEMBER, "name", "default", read.text, "name of this member").field()
    data_dir: Path = Flag(
        MEMBER, "data-dir", "", read.text, "data directory ('': <name>.etcd)"
    ).field(Path("default.etcd"))
    wal_dir: Path | None = Flag(
        MEMBER,
        "wal-dir",
        "",
        read.path,
        "directory of the write-ahead log ('': <data-dir>/member/wal)",
    ).field()
    snapshot_count: int = Flag(
        MEMBER,
        "snapshot-count",
        "10000",
        read.unsigned,
        "applied entries between snapshots (0: 10000)",
        zero=10_000,
    ).field()
    snapshot_catchup_entries: int = Flag(
        MEMBER,
        "snapshot-catchup-entries",
        "5000",
        read.unsigned,
        "log entries kept after a snapshot for slow members (0: 5000)",
        old_name="experimental-snapshot-catchup-entries",
        zero=5000,
    ).field()
    heartbeat_interval_ms: int = Flag(
        MEMBER,
        "heartbeat-interval",
        "100",
        read.between(1, 50_000),
        "time between the leader's heartbeats, in milliseconds",
    ).field()
    election_timeout_ms: int = Flag(
        MEMBER,
        "election-timeout",
        "1000",
        read.between(1, 50_000),
        "time without a heartbeat before an election, in milliseconds",
    ).field()
    initial_election_tick_advance: bool = Flag(
        MEMBER,
        "initial-election-tick-advance",
        "true",
        read.boolean,
        "shorten the wait for the first election",
    ).field()
    listen_peer_urls: tuple[Url, ...] = Flag(
        MEMBER,
        "listen-peer-urls",
        "http://localhost:2380",
        read.required_bind_urls,
        "URLs to listen on for other members",
    ).field(())
    """Empty: no other members."""
    listen_client_urls: tuple[Url, ...] = Flag(
        MEMBER,
        "listen-client-urls",
        "http://localhost:2379",
        read.required_bind_urls,
        "URLs to listen on for clients",
    ).field()
    listen_client_http_urls: tuple[Url, ...] = Flag(
        MEMBER,
        "listen-client-http-urls",
        "",
        read.bind_urls,
        "URLs for HTTP without gRPC ('': the client URLs serve both)",
    ).field()
    max_snapshots: int = Flag(
        MEMBER,
        "max-snapshots",
        "5",
        read.unsigned,
        "snapshot files to keep (0: all)",
        deprecation="--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8.",
    ).field()
    max_wals: int = Flag(
        MEMBER, "max-wals", "5", read.unsigned, "write-ahead log files to keep (0: all)"
    ).field()
    quota_backend_bytes: int = Flag(
        MEMBER,
        "quota-backend-bytes",
        "0",
        read.quota,
        "size of the store in bytes that raises the NOSPACE alarm (0: 2 GiB, negative: none)",
    ).field()
    """0: no quota."""
    backend_batch_interval_seconds: float = Flag(
        MEMBER,
        "backend-batch-interval",
        "0s",
        read.duration,
        "longest time to a commit (0: 100ms)",
        zero=0.1,
    ).field()
    backend_batch_limit: int = Flag(
        MEMBER,
        "backend-batch-limit",
        "0",
        read.unsigned,
        "most operations in one commit (0: 10000)",
        zero=10_000,
    ).field()
    max_txn_ops: int = Flag(
        MEMBER, "max-txn-ops", "128", read.unsigned, "most operations in one transaction"
    ).field()
    max_request_bytes: int = Flag(
        MEMBER,
        "max-request-bytes",
        "1572864",
        read.unsigned,
        "largest request in bytes; above 63 MiB it must be the same on every member",
    ).field()
    max_concurrent_streams: int = Flag(
        MEMBER,
        "max-concurrent-streams",
        "4294967295",
        read.between(0, 2**32 - 1),
        "maximum number of concurrent streams per client connection (0: unlimited)",
        zero=2**32 - 1,
    ).field()
    grpc_keepalive_min_time_seconds: float = Flag(
        MEMBER,
        "grpc-keepalive-min-time",
        "5s",
        read.duration,
        "least time between a client's pings",
    ).field()
    grpc_keepalive_interval_seconds: float = Flag(
        MEMBER, "grpc-keepalive-interval", "2h", read.duration, "silence before a ping (0: 2h)"
    ).field()
    grpc_keepalive_timeout_seconds: float = Flag(
        MEMBER, "grpc-keepalive-timeout", "20s", read.duration, "time to answer that ping (0: 20s)"
    ).field()
    initial_advertise_peer_urls: tuple[str, ...] = Flag(
        CLUSTERING,
        "initial-advertise-peer-urls",
        "http://localhost:2380",
        read.advertised_urls,
        "this member's peer URLs for the others; its id is derived from them",
    ).field()
    initial_cluster: tuple[tuple[str, tuple[str, ...]], ...] = Flag(
        CLUSTERING, "initial-cluster", "", read.initial_cluster, "first members: name=peer-url,..."
    ).field()
    """Names and peer URLs. Empty: only this member."""
    initial_cluster_state: str = Flag(
        CLUSTERING,
        "initial-cluster-state",
        "new",
        read.one_of("new", "existing"),
        "start a new cluster, or join an existing one",
    ).field()
    """Like ``initial_cluster`` and its token, used on the first start only."""
    initial_cluster_token: str = Flag(
        CLUSTERING,
        "initial-cluster-token",
        "etcd-cluster",
        read.text,
        "makes the ids of this cluster differ from those of others",
    ).field()
    advertise_client_urls: tuple[str, ...] = Flag(
        CLUSTERING,
        "advertise-client-urls",
        "http://localhost:2379",
        read.advertised_urls,
        "this member's URLs for clients",
    ).field()
    strict_reconfig_check: bool = Flag(
        CLUSTERING,
        "strict-reconfig-check",
        "true",
        read.boolean,
        "refuse membership changes that would lose the quorum",
    ).field()
    pre_vote: bool = Flag(
        CLUSTERING, "pre-vote", "true", read.boolean, "start an election only if it can be won"
    ).field()
    max_learners: int = Flag(
        CLUSTERING,
        "max-learners",
        "1",
        read.unsigned,
        "most learners in the cluster; must be the same on every member",
        old_name="experimental-max-learners",
    ).field()
    auto_compaction_mode: str = Flag(
        CLUSTERING,
        "auto-compaction-mode",
        "periodic",
        read.one_of("periodic", "revision"),
        "keep history by time (periodic) or by number of revisions (revision)",
    ).field()
    auto_compaction_period_seconds: float = Flag(
        CLUSTERING,
        "auto-compaction-retention",
        "0",
        read.text,
        "history to keep: a duration or hours (periodic), or revisions; 0: all",
    ).field(0.0)
    """For the mode "periodic"; 0: all history is kept."""
    auto_compaction_revisions: int = 0
    """For the mode "revision"; 0: all history is kept."""
    cors: frozenset[str] = Flag(
        SECURITY, "cors", "*", read.word_set, "origins whose web pages may read answers (*: all)"
    ).field()
    host_whitelist: frozenset[str] = Flag(
        SECURITY,
        "host-whitelist",
        "*",
        read.word_set,
        "host names that HTTP requests without TLS may give this server (*: all)",
    ).field()
    jwt: JwtSettings | None = Flag(
        AUTH,
        "auth-token",
        "simple",
        auth_token,
        "tokens of users: simple, or jwt,sign-method=METHOD,priv-key=FILE,pub-key=FILE,ttl=5m",
    ).field()
    """None: simple tokens, which every member keeps in memory."""
    auth_token_ttl_seconds: float = Flag(
        AUTH,
        "auth-token-ttl",
        "300",
        read.unsigned,
        "idle time before a simple token expires, in seconds (0: 300)",
        zero=300,
    ).field()
    bcrypt_cost: int = Flag(
        AUTH, "bcrypt-cost", "10", read.between(4, 31), "cost of hashing a password"
    ).field()
    measures_calls: bool = Flag(
        MONITORING,
        "metrics",
        "basic",
        read.meaning({"basic": False, "extensive": True}),
        "extensive: also how long calls take",
    ).field()
    """Whether metrics have the durations of calls."""
    listen_metrics_urls: tuple[Url, ...] = Flag(
        MONITORING,
        "listen-metrics-urls",
        "",
        read.bind_urls,
        "additional URLs for /metrics and /health",
    ).field()
    json_gateway: bool = Flag(
        MONITORING,
        "enable-grpc-gateway",
        "true",
        read.boolean,
        "serve all calls as HTTP with JSON, too",
    ).field()
    log_outputs: tuple[str, ...] = Flag(
        LOGGING,
        "log-outputs",
        "default",
        read.log_outputs,
        "default (stderr), stderr, stdout or files, comma-separated",
    ).field()
    log_level: str = Flag(
        LOGGING, "log-level", "info", read.log_level, "least severe level to log"
    ).field()
    log_format: str = Flag(
        LOGGING, "log-format", "json", read.one_of("json", "console"), "format of the logs"
    ).field()
    log_file_bytes: int = 0
    """When the log begins a new file; 0: never."""
    log_backups: int = 0
    """How many full log files are kept; 0: 1000."""
    compaction_sleep_interval_seconds: float = Flag(
        TUNING,
        "compaction-sleep-interval",
        "10ms",
        read.duration,
        "delay between compaction batches (0: 10ms)",
        zero=0.01,
        old_name="experimental-compaction-sleep-interval",
    ).field()
    watch_progress_notify_interval_seconds: float = Flag(
        TUNING,
        "watch-progress-notify-interval",
        "10m",
        read.duration,
        "interval between progress notifications for idle watches (minimum: 100ms; 0: 10m)",
        zero=600.0,
        old_name="experimental-watch-progress-notify-interval",
    ).field()
    slow_apply_seconds: float = Flag(
        TUNING,
        "warning-apply-duration",
        "100ms",
        read.duration,
        "requests that take longer to be applied are logged",
        old_name="experimental-warning-apply-duration",
    ).field()
    slow_request_seconds: float = Flag(
        TUNING,
        "warning-unary-request-duration",
        "300ms",
        read.duration,
        "log unary requests that take longer than this (0: 300ms)",
        zero=0.3,
        old_name="experimental-warning-unary-request-duration",
    ).field()
    """For unary calls, from their first byte to their answer."""
    initial_corrupt_check: bool = Flag(
        TUNING,
        "initial-corrupt-check",
        "false",
        read.boolean,
        "compare the store with the other members' before serving",
        old_name="experimental-initial-corrupt-check",
        gate="InitialCorruptCheck",
    ).field()
    corrupt_check_seconds: float = Flag(
        TUNING,
        "corrupt-check-time",
        "0s",
        read.duration,
        "time between comparisons of all members' stores (0: none)",
        old_name="experimental-corrupt-check-time",
    ).field()
    compact_hash_check: bool = Flag(
        TUNING,
        "compact-hash-check-enabled",
        "false",
        read.boolean,
        "compare what compactions have left, too",
        old_name="experimental-compact-hash-check-enabled",
        gate="CompactHashCheck",
    ).field()
    compact_hash_check_seconds: float = Flag(
        TUNING,
        "compact-hash-check-time",
        "1m",
        read.duration,
        "interval between compaction hash checks (0: 1m)",
        zero=60.0,
        old_name="experimental-compact-hash-check-time",
    ).field()
    downgrade_check_seconds: float = Flag(
        TUNING,
        "downgrade-check-time",
        "5s",
        read.duration,
        "interval between checks of the members' versions (0: 5s)",
        zero=5.0,
        old_name="experimental-downgrade-check-time",
    ).field()
    lease_checkpoints: bool = Flag(
        TUNING,
        "enable-lease-checkpoint",
        "false",
        read.boolean,
        "keep the remaining time of long leases when the leader changes",
        old_name="experimental-enable-lease-checkpoint",
        gate="LeaseCheckpoint",
    ).field()
    bootstrap_defrag_threshold_megabytes: int = Flag(
        TUNING,
        "bootstrap-defrag-threshold-megabytes",
        "0",
        read.unsigned,
        "defragment the store at the start if that frees as much (0: never)",
        old_name="experimental-bootstrap-defrag-threshold-megabytes",
    ).field()
    not_serving_during_defragment: bool = Flag(
        TUNING,
        "stop-grpc-service-on-defrag",
        "false",
        read.boolean,
        "say NOT_SERVING to health checks over gRPC during a defragmentation",
        old_name="experimental-stop-grpc-service-on-defrag",
        gate="StopGRPCServiceOnDefrag",
    ).field()
    feature_gates: tuple[tuple[str, bool], ...] = Flag(
        TUNING,
        "feature-gates",
        "",
        feature_gates,
        "Gate=true,Gate=false for features of etcd 3.7; AllAlpha and AllBeta set all others",
    ).field(())
    """The gates that were set. Those that change something here have a field of their own, too."""
    force_new_cluster: bool = Flag(
        UNSAFE,
        "force-new-cluster",
        "false",
        read.boolean,
        "keep the data and remove all other members, after losing the quorum permanently",
    ).field()
    unsafe_no_fsync: bool = Flag(
        UNSAFE, "unsafe-no-fsync", "false", read.boolean, "do not sync files: may lose data"
    ).field()
    learner_by_default: bool = Flag(
        BEYOND_ETCD,
        "learner-by-default",
        "false",
        read.boolean,
        "add members as learners, also when a voter was requested",
    ).field()
    learner_auto_promote: bool = Flag(
        BEYOND_ETCD,
        "learner-auto-promote",
        "false",
        read.boolean,
        "promote learners that keep up with the leader",
    ).field()
    learner_promote_max_lag: int = Flag(
        BEYOND_ETCD,
        "learner-promote-max-lag",
        "1000",
        read.unsigned,
        "entries that a learner may be behind the leader and still keep up",
    ).field()
    learner_promote_healthy_seconds: float = Flag(
        BEYOND_ETCD,
        "learner-promote-healthy",
        "10s",
        read.duration,
        "time that it must have kept up",
    ).field()
    standby_failover_seconds: float = Flag(
        BEYOND_ETCD,
        "standby-failover",
        "0s",
        read.duration,
        "replace a voter that is unreachable for this time with a learner that keeps up (0: never)",
    ).field()
    divergence_check_seconds: float = Flag(
        BEYOND_ETCD,
        "divergence-check-time",
        "30s",
        read.duration,
        "minimum time between checks that this member's store matches a quorum's (0: no checks)",
    ).field()
    learner_reads: str = Flag(
        BEYOND_ETCD,
        "learner-reads",
        "none",
        read.one_of("none", "stale", "linearizable"),
        "what learners serve beyond etcd's: nothing, their own state, or also linearizable reads",
    ).field()
    """"linearizable" includes "stale"."""

    tls: TlsSettings | None = None
    peer_tls: PeerTlsSettings | None = None
    local_address: str = ""
    """Where connections to other members come from; empty: what the system chooses."""
    notices: tuple[str, ...] = ()
    """Warnings about flags and variables, to be logged at the start."""

    @property
    def wal_path(self) -> Path:
        """The directory of the write-ahead log."""
        return self.wal_dir if self.wal_dir is not None else self.data_dir / "member" / "wal"

    @property
    def snap_path(self) -> Path:
        """The directory of the snapshots and of the store."""
        return self.data_dir / "member" / "snap"

    @property
    def request_timeout_seconds(self) -> float:
        """How long a request may take until it is applied."""
        return 5.0 + 2 * self.election_timeout_ms / 1000
