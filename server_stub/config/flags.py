"""The table of flags: all of etcd's, and a few more.

Most are beside the setting that they set, in ``settings`` and ``security``. Here are the others:
those that work together, and those that are ignored (with a warning when they are set) or refused.
No flag is ignored silently.
"""

from __future__ import annotations

from typing import Any, Final

from . import values as read
from .flag import (
    CLUSTERING,
    CONFIG_FILE,
    FORMER,
    LOGGING,
    MEMBER,
    MONITORING,
    SECTIONS,
    SECURITY,
    TUNING,
    Flag,
    flags_of,
    ignored,
    refused,
)
from .security import TLS_FLAGS
from .settings import Settings

NO_DISCOVERY: Final = "discovery is not implemented; list the members in --initial-cluster"
_NO_V2 = "the v2 API is not supported"
_NO_TRACING = "the server sends no traces; its log names those of its callers"
_NO_OWN_CALLS = "the server does not call itself"
_OWN_TIMEOUTS = "connections between members have their own timeouts"
_GO_ONLY = "it only applies to the Go implementation"

_SUPPORTED: Final = (
    Flag(
        LOGGING,
        "logger",
        "zap",
        read.one_of("zap"),
        "accepts etcd's only value; logs with structlog",
    ),
    Flag(
        LOGGING,
        "enable-log-rotation",
        "false",
        read.boolean,
        "begin a new log file when one is full",
    ),
    Flag(
        LOGGING,
        "log-rotation-config-json",
        '{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}',
        read.log_rotation,
        "size of a log file in MB, and how many old ones to keep (0: 1000); the rest has no effect",
    ),
    Flag(
        CONFIG_FILE,
        "config-file",
        "",
        read.text,
        "YAML file with all settings; no flag or variable counts then",
    ),
)

_UNSUPPORTED: Final = (
    ignored(
        MEMBER,
        "backend-bbolt-freelist-type",
        "map",
        read.text,
        "bbolt's freelist",
        _GO_ONLY,
        old_name="experimental-backend-bbolt-freelist-type",
    ),
    ignored(
        MEMBER,
        "socket-reuse-port",
        "false",
        read.boolean,
        "SO_REUSEPORT",
        "a port is never shared",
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
    refused(CLUSTERING, "discovery", "", read.text, NO_DISCOVERY),
    ignored(
        CLUSTERING,
        "discovery-fallback",
        "exit",
        read.one_of("exit", "proxy"),
        "what to do if discovery fails",
        NO_DISCOVERY,
    ),
    refused(CLUSTERING, "discovery-proxy", "", read.text, NO_DISCOVERY),
    refused(CLUSTERING, "discovery-srv", "", read.text, NO_DISCOVERY),
    refused(CLUSTERING, "discovery-srv-name", "", read.text, NO_DISCOVERY),
    refused(CLUSTERING, "discovery-token", "", read.text, NO_DISCOVERY),
    refused(CLUSTERING, "discovery-endpoints", "", read.words, NO_DISCOVERY),
    refused(CLUSTERING, "discovery-dial-timeout", "2s", read.duration, NO_DISCOVERY),
    refused(CLUSTERING, "discovery-request-timeout", "5s", read.duration, NO_DISCOVERY),
    refused(CLUSTERING, "discovery-keepalive-time", "2s", read.duration, NO_DISCOVERY),
    refused(CLUSTERING, "discovery-keepalive-timeout", "6s", read.duration, NO_DISCOVERY),
    refused(CLUSTERING, "discovery-insecure-transport", "true", read.boolean, NO_DISCOVERY),
    refused(CLUSTERING, "discovery-insecure-skip-tls-verify", "false", read.boolean, NO_DISCOVERY),
    refused(CLUSTERING, "discovery-cert", "", read.text, NO_DISCOVERY),
    refused(CLUSTERING, "discovery-key", "", read.text, NO_DISCOVERY),
    refused(CLUSTERING, "discovery-cacert", "", read.text, NO_DISCOVERY),
    refused(CLUSTERING, "discovery-user", "", read.text, NO_DISCOVERY),
    refused(CLUSTERING, "discovery-password", "", read.text, NO_DISCOVERY),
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
        "phase of the v2 store",
        _NO_V2,
        deprecation="--v2-deprecation is deprecated and scheduled for removal in v3.8."
        " The default value is enforced, ignoring user input.",
    ),
    refused(CLUSTERING, "proxy", "off", read.text, "the v2 proxy is not supported"),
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
        "certificate of the server's calls",
        _NO_OWN_CALLS,
    ),
    ignored(SECURITY, "client-key-file", "", read.text, "its private key", _NO_OWN_CALLS),
    ignored(
        SECURITY,
        "peer-skip-client-san-verification",
        "false",
        read.boolean,
        "do not compare peers' addresses with their certificates",
        "they are never compared",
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
        "collector",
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
        "instance id",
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
        LOGGING, "disable-log-sampling", "false", read.boolean, "log all", "nothing is left out"
    ),
    ignored(
        TUNING,
        "compaction-batch-limit",
        "1000",
        read.unsigned,
        "revisions deleted in one batch of a compaction",
        "a batch always has 1000 revisions",
        old_name="experimental-compaction-batch-limit",
    ),
    ignored(
        TUNING,
        "enable-lease-checkpoint-persist",
        "false",
        read.boolean,
        "keep lease checkpoints after a restart",
        "they are always kept",
        old_name="experimental-enable-lease-checkpoint-persist",
        gate="LeaseCheckpointPersist",
    ),
    ignored(
        TUNING,
        "txn-mode-write-with-shared-buffer",
        "true",
        read.boolean,
        "how transactions read",
        _GO_ONLY,
        old_name="experimental-txn-mode-write-with-shared-buffer",
        gate="TxnModeWriteWithSharedBuffer",
    ),
    ignored(FORMER, "debug", "false", read.boolean, "debug logs", "use --log-level=debug"),
    ignored(FORMER, "log-package-levels", "", read.text, "levels by package", "use --log-level"),
    ignored(FORMER, "log-output", "default", read.text, "where logs go", "use --log-outputs"),
    ignored(FORMER, "raft-read-timeout", "5s", read.duration, "timeout of peers", _OWN_TIMEOUTS),
    ignored(FORMER, "raft-write-timeout", "5s", read.duration, "timeout of peers", _OWN_TIMEOUTS),
    *(
        ignored(FORMER, name, "", read.text, "a flag of etcd 2", "etcd ignores it, too")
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
