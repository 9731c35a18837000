"""Limits of the transport between members, in bytes, counts and seconds."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Final, Self

_OVERHEAD_BYTES: Final = 1 << 20
"""More than an entry and a message add to a client's request."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerLimits:
    """Bounds on memory, connections and waiting times, and where connections come from."""

    local_address: str = ""
    """Of own connections; empty: what the system chooses."""

    max_frame_bytes: int = 64 << 20
    """The largest message accepted; must exceed the largest proposal by a kilobyte."""
    max_queued_messages: int = 4096
    """Per peer and stream; further messages are dropped, and Raft is notified."""
    max_queued_bytes: int = 64 << 20
    max_posted_messages: int = 64
    """The same for a peer without a stream."""
    max_write_bytes: int = 1 << 20
    """With more in a socket's write buffer, messages are queued."""
    max_pending: int = 64
    """Accepted connections without a request yet; a further one replaces the oldest."""
    max_callers: int = 256
    """Accepted connections with questions; further ones are refused. Raft has as many again."""
    max_unknown_members: int = 16
    """Callers of this cluster that are not in the member list yet, served at the same time."""
    max_calls: int = 32
    """Questions to one peer at the same time; further ones wait."""
    max_request_bytes: int = 64 << 10
    """Of a question, as in etcd."""
    max_answer_bytes: int = 100 << 20
    """It may have all keys of a lease."""
    max_snapshots: int = 16
    """Concurrent transfers, counted separately for sending and receiving. As in etcd."""
    chunk_bytes: int = 256 << 10

    handshake_seconds: float = 5.0
    """For TLS and the head of the first request together."""
    connect_seconds: float = 2.0
    """For one URL: connection and TLS, and for a stream its beginning."""
    first_pause_seconds: float = 0.01
    longest_pause_seconds: float = 0.5
    """The pause between attempts to open a stream doubles from the first up to this."""
    silent_ticks: int = 6
    """A stream that carries nothing for more ticks than this is closed."""
    etcd_silent_seconds: float = 5.0
    """A stream of etcd gets no less: its signs of life come every 5/3 s."""
    reuse_seconds: float = 3.0
    """How long a connection is kept for another request; etcd closes it after 5 s."""
    idle_seconds: float = 10.0
    """How long an accepted connection waits for another request."""
    stalled_seconds: float = 10.0
    """A request or a snapshot that makes no progress for so long is aborted."""
    refusal_seconds: float = 2.0
    """How long the refusal of a snapshot is held back."""
    close_seconds: float = 1.0
    """How long closing a connection may take to send what is buffered."""
    log_interval_seconds: float = 30.0
    """The same warning is logged at most once in this time."""

    @classmethod
    def for_requests(cls, max_client_request_bytes: int, local_address: str = "") -> Self:
        """Return limits that fit clients' requests of up to this size.

        An entry of the log that is too large to send blocks all entries after it.
        """
        limits = cls(local_address=local_address)
        needed = max_client_request_bytes + _OVERHEAD_BYTES
        return replace(
            limits,
            max_frame_bytes=max(limits.max_frame_bytes, needed),
            max_queued_bytes=max(limits.max_queued_bytes, needed),
        )
