"""What the client needs of a connection, whichever transport carries it.

There are two kinds of each: for threads, where ``call`` blocks and streams are iterators, and for
asyncio, where ``call`` is awaited and streams are asynchronous iterators. Every failure is raised
as :class:`.CallFailed`.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Protocol

from ...protos.rpc import Rpc
from ..runtime.flow import Metadata


class MessageStream(Protocol):
    """An open stream. Iterating over it yields the replies."""

    def send(self, message: Any) -> None:
        """Send a request, without waiting."""

    def cancel(self) -> None:
        """End the stream, which ends the iteration too. Thread-safe."""


class Connection(Protocol):
    """A connection to one endpoint."""

    @property
    def is_settled(self) -> bool:
        """Whether a stream can be opened, or never will be. Unary calls wait for that."""
        ...

    def unary(self, rpc: Rpc[Any, Any]) -> Callable[..., Any]:
        """Return what sends a request: ``call(request, timeout_seconds, metadata)``."""
        ...

    def stream(
        self,
        rpc: Rpc[Any, Any],
        metadata: Metadata,
        timeout_seconds: float | None = None,
        *,
        only: Any = None,
    ) -> Any:
        """Open a :class:`MessageStream`. ``only``: its one request; None: there may be many."""
        ...
