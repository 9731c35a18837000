"""The server's typed settings, each declared with the flag that sets it."""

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
    """The server's settings, with etcd's defaults. Field names include their units."""

    name: str = Flag(MEMBER, "name", "default", read.utf_8, "name of this member").field()
    data_dir: Path = Flag(
        MEMBER, "data-dir", "", read.text, "data directory ('': <name>.etcd)"
    ).field(Path("default.etcd"))
    wal_dir: Path | None = Flag(
        MEMBER,
        "wal-dir",
        "",
        read.path,
        "write-ahead log directory ('': <data-dir>/member/wal)",
    ).field()
    snapshot_count: int = Flag(
        MEMBER,
        "snapshot-count",
        "10000",
        read.unsigned,
        "number of applied entries between snapshots (0: 10000)",
        zero=10_000,
    ).field()
    snapshot_catchup_entries: int = Flag(
        MEMBER,
        "snapshot-catchup-entries",
        "5000",
        read.unsigned,
        "number of log entries to keep after a snapshot, for slow followers (0: 5000)",
        old_name="experimental-snapshot-catchup-entries",
        zero=5000,
    ).field()
    heartbeat_interval_ms: int = Flag(
        MEMBER,
        "heartbeat-interval",
        "100",
        read.between(1, 50_000),
        "heartbeat interval, in milliseconds",
    ).field()
    election_timeout_ms: int = Flag(
        MEMBER,
        "election-timeout",
        "1000",
        read.between(1, 50_000),
        "time without a heartbeat before a follower starts an election, in milliseconds",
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
        "URLs to listen on for peer traffic",
    ).field(())
    """Empty for a member that has no peers."""
    listen_client_urls: tuple[Url, ...] = Flag(
        MEMBER,
        "listen-client-urls",
        "http://localhost:2379",
        read.required_bind_urls,
        "URLs to listen on for client traffic",
    ).field()
    listen_client_http_urls: tuple[Url, ...] = Flag(
        MEMBER,
        "listen-client-http-urls",
        "",
        read.bind_urls,
        "URLs to listen on for HTTP only ('': the client URLs serve both HTTP and gRPC)",
    ).field()
    max_snapshots: int = Flag(
        MEMBER,
        "max-snapshots",
        "5",
        read.unsigned,
        "number of snapshot files to keep (0: all)",
        deprecation="--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8.",
    ).field()
    max_wals: int = Flag(
        MEMBER, "max-wals", "5", read.unsigned, "number of WAL files to keep (0: all)"
    ).field()
    quota_backend_bytes: int = Flag(
        MEMBER,
        "quota-backend-bytes",
        "0",
        read.quota,
        "store size in bytes that raises the NOSPACE alarm (0: 2 GiB; negative: no quota)",
    ).field()
    """0 means no quota."""
    backend_batch_interval_seconds: float = Flag(
        MEMBER,
        "backend-batch-interval",
        "0s",
        read.duration,
        "maximum time between backend commits (0: 100ms)",
        zero=0.1,
    ).field()
    backend_batch_limit: int = Flag(
        MEMBER,
        "backend-batch-limit",
        "0",
        read.unsigned,
        "maximum number of operations per backend commit (0: 10000)",
        zero=10_000,
    ).field()
    max_txn_ops: int = Flag(
        MEMBER, "max-txn-ops", "128", read.unsigned, "maximum number of operations per transaction"
    ).field()
    max_request_bytes: int = Flag(
        MEMBER,
        "max-request-bytes",
        "1572864",
        read.unsigned,
        "maximum request size in bytes; above 63 MiB, it must match on all members",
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
        "minimum interval between a client's keepalive pings",
    ).field()
    grpc_keepalive_interval_seconds: float = Flag(
        MEMBER,
        "grpc-keepalive-interval",
        "2h",
        read.duration,
        "idle time before the server pings a client (0: 2h)",
    ).field()
    grpc_keepalive_timeout_seconds: float = Flag(
        MEMBER,
        "grpc-keepalive-timeout",
        "20s",
        read.duration,
        "timeout for the response to a keepalive ping (0: 20s)",
    ).field()
    initial_advertise_peer_urls: tuple[str, ...] = Flag(
        CLUSTERING,
        "initial-advertise-peer-urls",
        "http://localhost:2380",
        read.advertised_urls,
        "peer URLs to advertise to other members; the member ID is derived from them",
    ).field()
    initial_cluster: tuple[tuple[str, tuple[str, ...]], ...] = Flag(
        CLUSTERING,
        "initial-cluster",
        "",
        read.initial_cluster,
        "initial members, as comma-separated name=peer-url pairs",
    ).field()
    """The members' names and peer URLs. Empty for a single-member cluster."""
    initial_cluster_state: str = Flag(
        CLUSTERING,
        "initial-cluster-state",
        "new",
        read.one_of("new", "existing"),
        "whether to start a new cluster (new) or join one (existing)",
    ).field()
    """Used only on the first start, like ``initial_cluster`` and ``initial_cluster_token``."""
    initial_cluster_token: str = Flag(
        CLUSTERING,
        "initial-cluster-token",
        "etcd-cluster",
        read.utf_8,
        "token that makes the cluster and member IDs unique",
    ).field()
    advertise_client_urls: tuple[str, ...] = Flag(
        CLUSTERING,
        "advertise-client-urls",
        "http://localhost:2379",
        read.advertised_urls,
        "client URLs to advertise",
    ).field()
    strict_reconfig_check: bool = Flag(
        CLUSTERING,
        "strict-reconfig-check",
        "true",
        read.boolean,
        "reject membership changes that would cause a loss of quorum",
    ).field()
    pre_vote: bool = Flag(
        CLUSTERING,
        "pre-vote",
        "true",
        read.boolean,
        "start an election only if this member can win it",
    ).field()
    max_learners: int = Flag(
        CLUSTERING,
        "max-learners",
        "1",
        read.unsigned,
        "maximum number of learners; must match on all members",
        old_name="experimental-max-learners",
    ).field()
    auto_compaction_mode: str = Flag(
        CLUSTERING,
        "auto-compaction-mode",
        "periodic",
        read.one_of("periodic", "revision"),
        "retain history by age (periodic) or by number of revisions (revision)",
    ).field()
    auto_compaction_period_seconds: float = Flag(
        CLUSTERING,
        "auto-compaction-retention",
        "0",
        read.text,
        "history to retain: a duration or a number of hours, or in revision mode a count (0: all)",
    ).field(0.0)
    """The retention in periodic mode. 0 disables automatic compaction."""
    auto_compaction_revisions: int = 0
    """The retention in revision mode. 0 disables automatic compaction."""
    cors: frozenset[str] = Flag(
        SECURITY, "cors", "*", read.word_set, "origins allowed by CORS (*: all)"
    ).field()
    host_whitelist: frozenset[str] = Flag(
        SECURITY,
        "host-whitelist",
        "*",
        read.word_set,
        "allowed Host headers for plaintext HTTP requests (*: all)",
    ).field()
    jwt: JwtSettings | None = Flag(
        AUTH,
        "auth-token",
        "simple",
        auth_token,
        "token type: simple, or jwt,sign-method=METHOD,priv-key=FILE,pub-key=FILE,ttl=5m",
    ).field()
    """None selects simple tokens, which every member keeps in memory."""
    auth_token_ttl_seconds: float = Flag(
        AUTH,
        "auth-token-ttl",
        "300",
        read.unsigned,
        "idle time before a simple token expires, in seconds (0: 300)",
        zero=300,
    ).field()
    bcrypt_cost: int = Flag(
        AUTH, "bcrypt-cost", "10", read.between(4, 31), "bcrypt cost factor for password hashes"
    ).field()
    measures_calls: bool = Flag(
        MONITORING,
        "metrics",
        "basic",
        read.meaning({"basic": False, "extensive": True}),
        "basic, or extensive to add gRPC latency histograms",
    ).field()
    """Whether the metrics include gRPC latency histograms."""
    listen_metrics_urls: tuple[Url, ...] = Flag(
        MONITORING,
        "listen-metrics-urls",
        "",
        read.bind_urls,
        "additional URLs to listen on for /metrics, /health, /livez and /readyz",
    ).field()
    json_gateway: bool = Flag(
        MONITORING,
        "enable-grpc-gateway",
        "true",
        read.boolean,
        "enable the JSON gateway",
    ).field()
    log_outputs: tuple[str, ...] = Flag(
        LOGGING,
        "log-outputs",
        "default",
        read.log_outputs,
        "comma-separated log destinations: default (stderr), stderr, stdout or file paths",
    ).field()
    log_level: str = Flag(
        LOGGING,
        "log-level",
        "info",
        read.log_level,
        "minimum log level: debug, info, warn, error, panic or fatal",
    ).field()
    log_format: str = Flag(
        LOGGING, "log-format", "json", read.one_of("json", "console"), "log format: json or console"
    ).field()
    log_file_bytes: int = 0
    """The size at which the log file is rotated. 0 disables rotation."""
    log_backups: int = 0
    """The number of rotated log files to keep. 0 means 1000."""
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
        "log requests that take longer than this to apply",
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
    """Measured from a unary request's first byte to its response."""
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
        "interval between corruption checks across members (0: disabled)",
        old_name="experimental-corrupt-check-time",
    ).field()
    compact_hash_check: bool = Flag(
        TUNING,
        "compact-hash-check-enabled",
        "false",
        read.boolean,
        "compare the members' hashes after compactions",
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
        "preserve the remaining TTL of long leases across leader changes",
        old_name="experimental-enable-lease-checkpoint",
        gate="LeaseCheckpoint",
    ).field()
    bootstrap_defrag_threshold_megabytes: int = Flag(
        TUNING,
        "bootstrap-defrag-threshold-megabytes",
        "0",
        read.unsigned,
        "defragment at startup if that frees at least this many megabytes (0: never)",
        old_name="experimental-bootstrap-defrag-threshold-megabytes",
    ).field()
    not_serving_during_defragment: bool = Flag(
        TUNING,
        "stop-grpc-service-on-defrag",
        "false",
        read.boolean,
        "report NOT_SERVING to gRPC health checks during defragmentation",
        old_name="experimental-stop-grpc-service-on-defrag",
        gate="StopGRPCServiceOnDefrag",
    ).field()
    feature_gates: tuple[tuple[str, bool], ...] = Flag(
        TUNING,
        "feature-gates",
        "",
        feature_gates,
        "etcd 3.7 feature gates, as Gate=true,Gate=false; AllAlpha and AllBeta set the rest",
    ).field(())
    """The gates that were set explicitly. Each gate that has an effect also has its own field."""
    force_new_cluster: bool = Flag(
        UNSAFE,
        "force-new-cluster",
        "false",
        read.boolean,
        "keep the data and remove all other members, to recover from a permanent loss of quorum",
    ).field()
    unsafe_no_fsync: bool = Flag(
        UNSAFE, "unsafe-no-fsync", "false", read.boolean, "disable fsync, which can lose data"
    ).field()
    learner_by_default: bool = Flag(
        BEYOND_ETCD,
        "learner-by-default",
        "false",
        read.boolean,
        "add every member as a learner, even if a voter was requested",
    ).field()
    learner_auto_promote: bool = Flag(
        BEYOND_ETCD,
        "learner-auto-promote",
        "false",
        read.boolean,
        "automatically promote learners that have caught up",
    ).field()
    learner_promote_max_lag: int = Flag(
        BEYOND_ETCD,
        "learner-promote-max-lag",
        "1000",
        read.unsigned,
        "maximum lag, in entries, at which a learner counts as caught up",
    ).field()
    learner_promote_healthy_seconds: float = Flag(
        BEYOND_ETCD,
        "learner-promote-healthy",
        "10s",
        read.duration,
        "how long a learner must stay caught up before it is promoted",
    ).field()
    standby_failover_seconds: float = Flag(
        BEYOND_ETCD,
        "standby-failover",
        "0s",
        read.duration,
        "replace a voter with a caught-up learner after it is unreachable this long (0: never)",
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
        "reads that learners serve in addition to etcd's: none, stale or linearizable",
    ).field()
    """``linearizable`` includes ``stale``."""

    tls: TlsSettings | None = None
    peer_tls: PeerTlsSettings | None = None
    local_address: str = ""
    """The source address of peer connections. If empty, the operating system chooses."""
    notices: tuple[str, ...] = ()
    """Configuration warnings to log at startup."""

    @property
    def wal_path(self) -> Path:
        """The directory of the write-ahead log."""
        return self.wal_dir if self.wal_dir is not None else self.data_dir / "member" / "wal"

    @property
    def snap_path(self) -> Path:
        """The directory that holds the store and the Raft snapshot files."""
        return self.data_dir / "member" / "snap"

    @property
    def request_timeout_seconds(self) -> float:
        """The time that a request may take to be committed and applied."""
        return 5.0 + 2 * self.election_timeout_ms / 1000
