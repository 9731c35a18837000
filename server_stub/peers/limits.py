"""Size limits, concurrency limits and timeouts of the peer transport."""

from dataclasses import dataclass, replace
from typing import Final, Self

_OVERHEAD_BYTES: Final = 1 << 20
"""An upper bound on what the entry and message encodings add to a client request."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerLimits:
    """The peer transport's limits and timeouts, and its source address."""

    local_address: str = ""
    """The source address of outgoing connections. If empty, the operating system chooses."""

    max_frame_bytes: int = 64 << 20
    """The largest accepted message. It must exceed the largest proposal by a kilobyte."""
    max_queued_messages: int = 4096
    """The send queue limit per peer and stream. Further messages are dropped and Raft is told."""
    max_queued_bytes: int = 64 << 20
    max_posted_messages: int = 64
    """The send queue limit of the pipeline, which is used while a peer has no stream."""
    max_write_bytes: int = 1 << 20
    """The high-water mark of a socket's write buffer, above which messages are queued."""
    max_pending: int = 64
    """Accepted connections that have not sent a request yet. A new one evicts the oldest."""
    max_callers: int = 256
    """Accepted connections, counted separately for Raft and other requests. More are rejected."""
    max_unknown_members: int = 16
    """Concurrent senders that have the right cluster ID but are not in the member list yet."""
    max_calls: int = 32
    """Concurrent non-Raft requests to one peer. Further requests wait."""
    max_request_bytes: int = 64 << 10
    """The body size limit of a non-Raft request, as in etcd."""
    max_response_bytes: int = 100 << 20
    """The body size limit of a response, which may list all keys of a lease."""
    max_snapshots: int = 16
    """Concurrent transfers, counted separately for sending and receiving. As in etcd."""
    chunk_bytes: int = 256 << 10

    handshake_seconds: float = 5.0
    """The timeout for the TLS handshake and the first request's headers together."""
    connect_seconds: float = 2.0
    """The timeout per URL for connecting, the TLS handshake and a stream's response headers."""
    min_backoff_seconds: float = 0.01
    max_backoff_seconds: float = 0.5
    """The backoff between attempts to open a stream doubles up to this value."""
    silent_ticks: int = 6
    """A stream that is silent for more ticks than this is closed."""
    etcd_silent_seconds: float = 5.0
    """The minimum read timeout of a stream from etcd, which sends a link heartbeat every 5/3 s."""
    reuse_seconds: float = 3.0
    """How long an idle outgoing connection stays in the pool. etcd closes it after 5 s."""
    idle_seconds: float = 10.0
    """How long an accepted connection may stay idle between requests."""
    stalled_seconds: float = 10.0
    """A request or snapshot transfer that makes no progress for this long is aborted."""
    rejection_delay_seconds: float = 2.0
    """The delay before rejecting a snapshot, which slows down the leader's retries."""
    close_seconds: float = 1.0
    """How long a closing connection may take to flush its write buffer."""
    log_interval_seconds: float = 30.0
    """The minimum interval between repeats of the same warning."""

    @classmethod
    def for_requests(cls, max_client_request_bytes: int, local_address: str = "") -> Self:
        """Return limits that accommodate client requests of up to this size.

        A log entry that is too large to send would block all later entries.
        """
        limits = cls(local_address=local_address)
        needed = max_client_request_bytes + _OVERHEAD_BYTES
        return replace(
            limits,
            max_frame_bytes=max(limits.max_frame_bytes, needed),
            max_queued_bytes=max(limits.max_queued_bytes, needed),
        )
