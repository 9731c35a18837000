"""The table of all flags: etcd's, plus a few more.

Most flags are declared next to their settings, in ``settings`` and ``security``. This module
declares the rest, which have no dedicated field, are ignored, or are rejected. Setting an
ignored flag always logs a warning.
"""

from typing import Any, Final

from . import values as read
from .flag import (
    CLUSTERING,
    CONFIG_FILE,
    LEGACY,
    LOGGING,
    MEMBER,
    MONITORING,
    SECTIONS,
    SECURITY,
    TUNING,
    Flag,
    flags_of,
    ignored,
    rejected,
)
from .security import TLS_FLAGS
from .settings import Settings

NO_DISCOVERY: Final = "discovery is not implemented; list the members in --initial-cluster"
_NO_V2 = "the v2 API is not supported"
_NO_TRACING = "the server does not export traces, but it logs its clients' trace IDs"
_NO_SELF_CONNECTIONS = "the server never connects to itself"
_OWN_TIMEOUTS = "peer connections use their own timeouts"
_GO_ONLY = "it only applies to the Go implementation"

_SUPPORTED: Final = (
    Flag(
        LOGGING,
        "logger",
        "zap",
        read.one_of("zap"),
        "accepted for compatibility; the server logs with structlog",
    ),
    Flag(
        LOGGING,
        "enable-log-rotation",
        "false",
        read.boolean,
        "rotate the log file when it reaches its maximum size",
    ),
    Flag(
        LOGGING,
        "log-rotation-config-json",
        '{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}',
        read.log_rotation,
        "maxsize in MB and maxbackups (0: 1000) for log rotation; other keys have no effect",
    ),
    Flag(
        CONFIG_FILE,
        "config-file",
        "",
        read.text,
        "YAML configuration file; if set, other flags and environment variables are ignored",
    ),
)

_UNSUPPORTED: Final = (
    ignored(
        MEMBER,
        "backend-bbolt-freelist-type",
        "map",
        read.text,
        "bbolt freelist type",
        _GO_ONLY,
        old_name="experimental-backend-bbolt-freelist-type",
    ),
    ignored(
        MEMBER,
        "socket-reuse-port",
        "false",
        read.boolean,
        "SO_REUSEPORT",
        "ports are never shared",
    ),
    ignored(
        MEMBER,
        "socket-reuse-address",
        "false",
        read.boolean,
        "SO_REUSEADDR",
        "it is always set",
    ),
    ignored(
        MEMBER,
        "memory-mlock",
        "false",
        read.boolean,
        "lock the store's pages in memory",
        "pages are not locked",
        old_name="experimental-memory-mlock",
    ),
    rejected(CLUSTERING, "discovery", "", read.text, NO_DISCOVERY),
    ignored(
        CLUSTERING,
        "discovery-fallback",
        "exit",
        read.one_of("exit", "proxy"),
        "action if discovery fails",
        NO_DISCOVERY,
    ),
    rejected(CLUSTERING, "discovery-proxy", "", read.text, NO_DISCOVERY),
    rejected(CLUSTERING, "discovery-srv", "", read.text, NO_DISCOVERY),
    rejected(CLUSTERING, "discovery-srv-name", "", read.text, NO_DISCOVERY),
    rejected(CLUSTERING, "discovery-token", "", read.text, NO_DISCOVERY),
    rejected(CLUSTERING, "discovery-endpoints", "", read.words, NO_DISCOVERY),
    rejected(CLUSTERING, "discovery-dial-timeout", "2s", read.duration, NO_DISCOVERY),
    rejected(CLUSTERING, "discovery-request-timeout", "5s", read.duration, NO_DISCOVERY),
    rejected(CLUSTERING, "discovery-keepalive-time", "2s", read.duration, NO_DISCOVERY),
    rejected(CLUSTERING, "discovery-keepalive-timeout", "6s", read.duration, NO_DISCOVERY),
    rejected(CLUSTERING, "discovery-insecure-transport", "true", read.boolean, NO_DISCOVERY),
    rejected(CLUSTERING, "discovery-insecure-skip-tls-verify", "false", read.boolean, NO_DISCOVERY),
    rejected(CLUSTERING, "discovery-cert", "", read.text, NO_DISCOVERY),
    rejected(CLUSTERING, "discovery-key", "", read.text, NO_DISCOVERY),
    rejected(CLUSTERING, "discovery-cacert", "", read.text, NO_DISCOVERY),
    rejected(CLUSTERING, "discovery-user", "", read.text, NO_DISCOVERY),
    rejected(CLUSTERING, "discovery-password", "", read.text, NO_DISCOVERY),
    ignored(CLUSTERING, "enable-v2", "false", read.boolean, "etcd's v2 API", _NO_V2),
    ignored(
        CLUSTERING,
        "experimental-enable-v2v3",
        "",
        read.text,
        "serve v2 from the v3 store",
        _NO_V2,
    ),
    ignored(
        CLUSTERING,
        "v2-deprecation",
        "not-yet",
        read.text,
        "deprecation phase of the v2 store",
        _NO_V2,
        deprecation="--v2-deprecation is deprecated and scheduled for removal in v3.8."
        " The default value is enforced, ignoring user input.",
    ),
    rejected(CLUSTERING, "proxy", "off", read.text, "the v2 proxy is not supported"),
    ignored(CLUSTERING, "proxy-failure-wait", "5000", read.unsigned, "v2 proxy", _NO_V2),
    ignored(CLUSTERING, "proxy-refresh-interval", "30000", read.unsigned, "v2 proxy", _NO_V2),
    ignored(CLUSTERING, "proxy-dial-timeout", "1000", read.unsigned, "v2 proxy", _NO_V2),
    ignored(CLUSTERING, "proxy-write-timeout", "5000", read.unsigned, "v2 proxy", _NO_V2),
    ignored(CLUSTERING, "proxy-read-timeout", "0", read.unsigned, "v2 proxy", _NO_V2),
    ignored(
        SECURITY,
        "client-cert-file",
        "",
        read.text,
        "certificate for the server's connections to itself",
        _NO_SELF_CONNECTIONS,
    ),
    ignored(
        SECURITY,
        "client-key-file",
        "",
        read.text,
        "private key for --client-cert-file",
        _NO_SELF_CONNECTIONS,
    ),
    ignored(
        SECURITY,
        "peer-skip-client-san-verification",
        "false",
        read.boolean,
        "skip checking a peer's address against its certificate",
        "peer addresses are never checked",
        old_name="experimental-peer-skip-client-san-verification",
    ),
    ignored(MONITORING, "enable-pprof", "false", read.boolean, "Go's profiler", _GO_ONLY),
    ignored(
        MONITORING,
        "enable-distributed-tracing",
        "false",
        read.boolean,
        "send traces to a collector",
        _NO_TRACING,
        old_name="experimental-enable-distributed-tracing",
    ),
    ignored(
        MONITORING,
        "distributed-tracing-address",
        "localhost:4317",
        read.text,
        "collector address",
        _NO_TRACING,
        old_name="experimental-distributed-tracing-address",
    ),
    ignored(
        MONITORING,
        "distributed-tracing-service-name",
        "etcd",
        read.text,
        "service name",
        _NO_TRACING,
        old_name="experimental-distributed-tracing-service-name",
    ),
    ignored(
        MONITORING,
        "distributed-tracing-instance-id",
        "",
        read.text,
        "instance ID",
        _NO_TRACING,
        old_name="experimental-distributed-tracing-instance-id",
    ),
    ignored(
        MONITORING,
        "distributed-tracing-sampling-rate",
        "0",
        read.unsigned,
        "samples per million",
        _NO_TRACING,
        old_name="experimental-distributed-tracing-sampling-rate",
    ),
    ignored(
        LOGGING,
        "disable-log-sampling",
        "false",
        read.boolean,
        "disable log sampling",
        "logs are never sampled",
    ),
    ignored(
        TUNING,
        "compaction-batch-limit",
        "1000",
        read.unsigned,
        "number of revisions deleted per compaction batch",
        "a batch always has 1000 revisions",
        old_name="experimental-compaction-batch-limit",
    ),
    ignored(
        TUNING,
        "enable-lease-checkpoint-persist",
        "false",
        read.boolean,
        "persist lease checkpoints across restarts",
        "checkpoints are always persisted",
        old_name="experimental-enable-lease-checkpoint-persist",
        gate="LeaseCheckpointPersist",
    ),
    ignored(
        TUNING,
        "txn-mode-write-with-shared-buffer",
        "true",
        read.boolean,
        "use a shared read buffer in write transactions",
        _GO_ONLY,
        old_name="experimental-txn-mode-write-with-shared-buffer",
        gate="TxnModeWriteWithSharedBuffer",
    ),
    ignored(LEGACY, "debug", "false", read.boolean, "debug logs", "use --log-level=debug"),
    ignored(
        LEGACY, "log-package-levels", "", read.text, "log levels per package", "use --log-level"
    ),
    ignored(LEGACY, "log-output", "default", read.text, "log destination", "use --log-outputs"),
    ignored(LEGACY, "raft-read-timeout", "5s", read.duration, "peer read timeout", _OWN_TIMEOUTS),
    ignored(LEGACY, "raft-write-timeout", "5s", read.duration, "peer write timeout", _OWN_TIMEOUTS),
    *(
        ignored(LEGACY, name, "", read.text, "etcd 2 flag", "etcd also ignores it")
        for name in (
            "cluster-active-size",
            "cluster-remove-delay",
            "cluster-sync-interval",
            "config",
            "force",
            "max-result-buffer",
            "max-retry-attempts",
            "peer-heartbeat-interval",
            "peer-election-timeout",
            "retry-interval",
            "snapshot",
            "v",
            "vv",
        )
    ),
)

_ALL: Final[tuple[Flag[Any], ...]] = (
    *TLS_FLAGS,
    *flags_of(Settings).values(),
    *_SUPPORTED,
    *_UNSUPPORTED,
)
FLAGS: Final = {
    flag.name: flag for flag in sorted(_ALL, key=lambda flag: SECTIONS.index(flag.section))
}
BY_ANY_NAME: Final = {name: flag for flag in FLAGS.values() for name in flag.names}
