"""The fields of the startup log line, which lists all settings under etcd's field names."""

from collections.abc import Iterable
from dataclasses import fields
from pathlib import Path
from typing import Any, Final

from ...base.text.go_syntax import duration_text
from .security import JwtSettings, PeerTlsSettings, TlsSettings
from .settings import Settings

_ETCD_FIELDS: Final = frozenset(
    {
        "name",
        "data_dir",
        "wal_dir",
        "force_new_cluster",
        "heartbeat_interval_ms",
        "election_timeout_ms",
        "initial_election_tick_advance",
        "snapshot_count",
        "max_wals",
        "max_snapshots",
        "snapshot_catchup_entries",
        "initial_advertise_peer_urls",
        "listen_peer_urls",
        "advertise_client_urls",
        "listen_client_urls",
        "listen_metrics_urls",
        "local_address",
        "cors",
        "host_whitelist",
        "initial_cluster",
        "initial_cluster_state",
        "initial_cluster_token",
        "quota_backend_bytes",
        "max_request_bytes",
        "max_concurrent_streams",
        "pre_vote",
        "feature_gates",
        "initial_corrupt_check",
        "corrupt_check_seconds",
        "compact_hash_check_seconds",
        "auto_compaction_mode",
        "auto_compaction_period_seconds",
        "auto_compaction_revisions",
        "downgrade_check_seconds",
        "max_learners",
        "notices",
    }
)
"""The settings that appear in etcd's line or are logged separately."""


def start_line(settings: Settings) -> dict[str, Any]:
    """Return the log line's fields. They hold no secrets, only paths to keys and certificates."""
    retention = duration_text(settings.auto_compaction_period_seconds)
    if settings.auto_compaction_mode == "revision":
        retention = str(settings.auto_compaction_revisions)
    return {
        "member-initialized": settings.wal_path.is_dir(),
        "name": settings.name,
        "data-dir": str(settings.data_dir),
        "wal-dir": str(settings.wal_dir or ""),
        "wal-dir-dedicated": str(settings.wal_dir or ""),
        "member-dir": str(settings.data_dir / "member"),
        "force-new-cluster": settings.force_new_cluster,
        "heartbeat-interval": duration_text(settings.heartbeat_interval_ms / 1000),
        "election-timeout": duration_text(settings.election_timeout_ms / 1000),
        "initial-election-tick-advance": settings.initial_election_tick_advance,
        "snapshot-count": settings.snapshot_count,
        "max-wals": settings.max_wals,
        "max-snapshots": settings.max_snapshots,
        "snapshot-catchup-entries": settings.snapshot_catchup_entries,
        "initial-advertise-peer-urls": settings.initial_advertise_peer_urls,
        "listen-peer-urls": _texts(settings.listen_peer_urls),
        "advertise-client-urls": settings.advertise_client_urls,
        "listen-client-urls": _texts(settings.listen_client_urls),
        "listen-metrics-urls": _texts(settings.listen_metrics_urls),
        "local-address": settings.local_address,
        "cors": sorted(settings.cors),
        "host-whitelist": sorted(settings.host_whitelist),
        "initial-cluster": ",".join(
            f"{name}={url}" for name, urls in settings.initial_cluster for url in urls
        ),
        "initial-cluster-state": settings.initial_cluster_state,
        "initial-cluster-token": settings.initial_cluster_token,
        "quota-backend-bytes": settings.quota_backend_bytes,
        "max-request-bytes": settings.max_request_bytes,
        "max-concurrent-streams": settings.max_concurrent_streams,
        "pre-vote": settings.pre_vote,
        "feature-gates": ",".join(
            f"{gate}={str(is_on).lower()}" for gate, is_on in settings.feature_gates
        ),
        "initial-corrupt-check": settings.initial_corrupt_check,
        "corrupt-check-time-interval": duration_text(settings.corrupt_check_seconds),
        "compact-check-time-interval": duration_text(settings.compact_hash_check_seconds),
        "auto-compaction-mode": settings.auto_compaction_mode,
        "auto-compaction-retention": retention,
        "auto-compaction-interval": retention,
        "downgrade-check-interval": duration_text(settings.downgrade_check_seconds),
        "max-learners": settings.max_learners,
        **_others(settings),
    }


def _others(settings: Settings) -> dict[str, Any]:
    """Return the settings that etcd's line does not include, by field name."""
    return {
        field.name.replace("_", "-"): _plain(getattr(settings, field.name))
        for field in fields(settings)
        if field.name not in _ETCD_FIELDS
    }


def _plain(value: Any) -> Any:
    """Convert a value to a JSON-compatible type."""
    if isinstance(value, TlsSettings | PeerTlsSettings | JwtSettings):
        return {
            each.name.replace("_", "-"): _plain(getattr(value, each.name)) for each in fields(value)
        }
    if isinstance(value, tuple):
        return _texts(value)
    return str(value) if isinstance(value, Path) else value


def _texts(urls: Iterable[object]) -> list[str]:
    return [str(url) for url in urls]
