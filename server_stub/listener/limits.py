"""Size limits and timeouts for client connections."""

from dataclasses import dataclass
from typing import Final

GRPC_OVERHEAD_BYTES: Final = 512 * 1024
"""etcd accepts gRPC messages of ``--max-request-bytes`` plus this."""


@dataclass(frozen=True, slots=True)
class Limits:
    """The limits of a :class:`.Listener`. The defaults are etcd's, where etcd has the limit.

    Byte limits apply per connection.
    """

    max_message_bytes: int = 1_572_864 + GRPC_OVERHEAD_BYTES
    """The maximum size of a gRPC message (``--max-request-bytes`` + 512 KiB)."""
    max_concurrent_streams: int = 2**32 - 1
    """The maximum number of concurrent calls per connection (``--max-concurrent-streams``)."""
    max_header_list_bytes: int = 32 * 1024
    """The maximum size of a request's headers. HTTP/1.1 counts the bytes on the wire, including the
    request line. HTTP/2 counts each name and value, plus 32 bytes per header."""
    max_buffered_bytes: int = 256 * 1024 * 1024
    """The maximum amount of unconsumed request data, above which the connection is closed. The same
    limit applies to responses that the client has not read, above which calls are rejected."""
    keepalive_min_seconds: float = 5.0
    """A client that pings more often is disconnected (``--grpc-keepalive-min-time``)."""
    keepalive_permit_without_stream: bool = False
    """Whether a client may send keepalive pings while it has no call in flight."""
    keepalive_interval_seconds: float = 7200.0
    """The idle time after which the server pings a client (``--grpc-keepalive-interval``)."""
    keepalive_timeout_seconds: float = 20.0
    """The timeout for the response to that ping (``--grpc-keepalive-timeout``)."""
    head_seconds: float = 10.0
    """Timeout for the first request of a connection, and for the headers of each request."""
    body_seconds: float = 60.0
    """Timeout for the body of an HTTP/1.1 request, and for the client to read the response."""
    idle_seconds: float = 180.0
    """Timeout between two HTTP/1.1 requests on one connection."""
    linger_seconds: float = 1.0
    """How long a closing connection is drained, so that the client can read the last response."""

    @property
    def max_body_bytes(self) -> int:
        """The maximum size of an HTTP body, which allows for Base64 adding a third to the data."""
        return 2 * self.max_message_bytes
