"""Limits on what clients may send, and timeouts."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

GRPC_OVERHEAD_BYTES: Final = 512 * 1024
"""etcd accepts gRPC messages of ``--max-request-bytes`` plus this."""


@dataclass(frozen=True, slots=True)
class Limits:
    """The limits of a :class:`.Listener`. The defaults are etcd's, where etcd has the limit.

    Bytes are counted per connection.
    """

    max_message_bytes: int = 1_572_864 + GRPC_OVERHEAD_BYTES
    """Largest gRPC message accepted (``--max-request-bytes`` + 512 KiB)."""
    max_concurrent_streams: int = 2**32 - 1
    """Concurrent calls on one connection (``--max-concurrent-streams``); more are refused."""
    max_header_list_bytes: int = 32 * 1024
    """Headers of one request, counted as in HTTP/2, with 32 bytes added for each."""
    max_buffered_bytes: int = 256 * 1024 * 1024
    """Data received but not consumed yet, of all calls of a connection; above it, the connection is
    closed. The same limit holds for replies that the client does not read: more are refused."""
    keepalive_min_seconds: float = 5.0
    """A client that pings more often is disconnected (``--grpc-keepalive-min-time``)."""
    keepalive_permit_without_stream: bool = False
    """Whether a client without a running call may ping as often."""
    keepalive_interval_seconds: float = 7200.0
    """A client that is silent for so long is pinged (``--grpc-keepalive-interval``)."""
    keepalive_timeout_seconds: float = 20.0
    """How long the client may take to answer that ping (``--grpc-keepalive-timeout``)."""
    head_seconds: float = 10.0
    """Timeout for the first request of a connection, and for the headers of each request."""
    body_seconds: float = 60.0
    """Timeout for the body of an HTTP/1.1 request, and for the client to read the response."""
    idle_seconds: float = 180.0
    """Timeout between two HTTP/1.1 requests on one connection."""
    linger_seconds: float = 1.0
    """How long data is still read from a closed connection, so that the client gets the reason."""

    @property
    def max_body_bytes(self) -> int:
        """Largest HTTP body accepted: JSON takes a third more than what it describes."""
        return 2 * self.max_message_bytes
