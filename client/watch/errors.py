"""The errors that end a watch."""

import re
from typing import Final

from ...protos import errors as table
from ...protos.errors import Code
from ...protos.etcdserverpb import ResponseHeader, WatchResponse
from ...protos.rpcs import WATCH_WATCH
from ..error_handler.classification import classify, error_class
from ..errors import (
    CallError,
    Compacted,
    HistoryLost,
    OutcomeUnknown,
    Refused,
    WatchCanceled,
    WatchInterrupted,
)
from ..runtime.flow import AttemptFailed
from .watcher import Watcher

_STATUS_PREFIX: Final = re.compile(r"rpc error: code = \w+ desc = ")
"""Authorization failures arrive as the text of a complete gRPC status (etcd's watch.go)."""


def cancellation_error(response: WatchResponse) -> CallError:
    """Convert a response that has ``canceled`` set into an exception."""
    if response.compact_revision:
        compacted = Compacted(
            table.COMPACTED.text, code=table.COMPACTED.code, rpc=WATCH_WATCH.path, attempts=1
        )
        compacted.compact_revision = response.compact_revision
        return compacted
    text = _STATUS_PREFIX.sub("", response.cancel_reason, count=1) or table.WATCH_CANCELED.text
    attempt_error = classify(AttemptFailed(Code.UNKNOWN, text), time_left=True)
    kind = error_class(attempt_error)
    if kind in (Refused, OutcomeUnknown):
        kind = WatchCanceled
    return kind(text, code=attempt_error.code, rpc=WATCH_WATCH.path, attempts=1)


def interrupted(watcher: Watcher, cause: Exception | None) -> WatchInterrupted:
    """Return the error for a watch whose outage exceeded ``max_outage``."""
    error = WatchInterrupted(
        f"no member served this watch for {watcher.max_outage_seconds} s",
        next_revision=watcher.next_revision,
    )
    error.__cause__ = cause
    return error


def stalled(watcher: Watcher) -> WatchInterrupted:
    """Return the error for a watch whose events do not pass through grpc-proxy."""
    return WatchInterrupted(
        f"etcd's grpc-proxy does not deliver the events from revision {watcher.next_revision};"
        " they may be too large for its --max-recv-bytes or for the network, or the cluster was"
        " restored; read the keys again",
        next_revision=watcher.next_revision,
    )


def is_other_cluster(watcher: Watcher, header: ResponseHeader) -> bool:
    """Return whether a response comes from a different cluster than the watch was created on."""
    known = watcher.cluster_id
    return bool(known and header.cluster_id and known != header.cluster_id)


def history_diverged(watcher: Watcher, header: ResponseHeader) -> HistoryLost:
    """Return the error for a watch whose replay differs from the events that it has seen."""
    error = history_lost(watcher, watcher.known_revision, header)
    error.args = (
        f"the cluster's history up to revision {watcher.next_revision - 1} differs from what the"
        " watch saw; it was probably restored from a snapshot",
    )
    return error


def history_lost(watcher: Watcher, known_revision: int, header: ResponseHeader) -> HistoryLost:
    """Return the error for a watch whose cluster was rolled back or replaced."""
    return HistoryLost(
        known_revision=known_revision,
        revision=header.revision,
        same_cluster=not is_other_cluster(watcher, header),
    )
