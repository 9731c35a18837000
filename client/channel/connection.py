"""The connection interface that every transport implements.

Each transport has a blocking and an asyncio implementation. In the first, calls block and streams
are iterators. In the second, calls are awaited and streams are asynchronous iterators. Both raise
:class:`.AttemptFailed` for every failure.
"""

from collections.abc import Callable, Mapping
from typing import Any, Final, NamedTuple, Protocol

from ...protos.rpc import Rpc
from ...protos.rpcs import KV_RANGE_STREAM
from ..runtime.flow import Metadata

MAX_RESPONSE_BYTES: Final[Mapping[Rpc[Any, Any], int]] = {KV_RANGE_STREAM: 6 << 20}
"""The streams whose messages a transport limits further than ``max_receive_bytes``.

etcd aims at 1.5 MiB for a RangeStream's message, but picks its number of keys by the previous one.
Large values after many small ones can make it a gigabyte. A scan then continues with plain reads.
"""


class EarlyRequest(NamedTuple):
    """A unary request to send along with the connection preface, which saves a round trip.

    A transport may ignore it, or send it to several addresses of the endpoint.
    """

    rpc: Rpc[Any, Any]
    message: bytes
    metadata: Metadata


class EarlyCall(NamedTuple):
    """An :class:`EarlyRequest` that was sent. A :class:`.Send` to it waits for the response."""

    url: str
    callables: Mapping[Rpc[Any, Any], Callable[..., Any]]
    sent_at: float
    has_proxy: bool = False


class MessageStream(Protocol):
    """An open stream. Iterating over it yields the responses."""

    @property
    def missing_bytes(self) -> int:
        """The rest of a message that has begun to arrive, or 0 if the transport cannot tell."""
        ...

    def send(self, message: Any) -> None:
        """Send a request without blocking."""

    def cancel(self) -> None:
        """Cancel the stream, which also ends the iteration. Thread-safe."""


class Connection(Protocol):
    """A connection to one endpoint."""

    @property
    def is_settled(self) -> bool:
        """Whether connecting has succeeded or failed. Unary calls wait for that; streams do not."""
        ...

    def unary(self, rpc: Rpc[Any, Any]) -> Callable[..., Any]:
        """Return the callable for a unary RPC: ``call(request, timeout_seconds, metadata)``.

        An optional fourth argument is :attr:`.Send.overdue_after`.
        """
        ...

    def stream(
        self,
        rpc: Rpc[Any, Any],
        metadata: Metadata,
        timeout_seconds: float | None = None,
        *,
        only: Any = None,
    ) -> Any:
        """Open a :class:`MessageStream`.

        ``only`` is the single request of a server-streaming RPC, or None for a bidirectional one.
        """
        ...
