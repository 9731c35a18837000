"""The interface between the services and the listener.

A service is a class with one ``async`` method per RPC. The listener runs a :class:`Method` with a
:class:`Call`, and sends back the response or the :class:`Refused` error.

- A unary method takes ``(request, call)`` and returns a response, or raises ``Refused``.
- A server-streaming method takes ``(request, call)`` and is an async generator of responses.
- A bidirectional method takes ``(requests, call)`` and is an async generator of responses.
  ``requests`` is an async iterator that ends when the client half-closes.
- A generator resumes only when flow control has let its last response through, so a slow client
  delays only its own call.
- A method may return a response that is already serialized, as :class:`Pieces`.
- The listener cancels the method when the client disconnects or the deadline passes.
"""

from collections.abc import AsyncGenerator, Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from ...protos.errors import Code
from ...protos.rpc import Rpc
from ..auth.user import ANONYMOUS, User
from ..latencies import Latencies

MAX_VERSIONS: Final = 100
"""The maximum number of distinct client versions that are counted per RPC."""
OTHER_VERSION: Final = "other"


@dataclass(slots=True)
class Call:
    """The context of a call, as a service sees it."""

    metadata: Mapping[str, str | bytes]
    """The client's metadata, with lowercase keys. ``-bin`` values are decoded to bytes."""
    peer: str = ""
    """The client's address, for logs."""
    deadline: float | None = None
    """The deadline in ``environment.monotonic()`` seconds, or None if the client set none."""
    common_name: str = ""
    """The common name of the client's verified certificate, if any."""
    user: User = ANONYMOUS
    """The caller. The interceptor sets it if authentication is enabled."""

    @property
    def requires_leader(self) -> bool:
        """Whether the call should fail with "no leader" instead of waiting for a leader."""
        return self.metadata.get("hasleader") == "true"


@dataclass(slots=True)
class Pieces:
    """A serialized response, in one or more parts that make up the message when joined."""

    parts: Sequence[bytes]

    @property
    def size_bytes(self) -> int:
        """The size of the whole message."""
        return sum(map(len, self.parts))

    def joined(self) -> bytes:
        """Return the whole message."""
        return b"".join(self.parts)


@dataclass(slots=True)
class Counts:
    """The metrics of one RPC."""

    started: int = 0
    received: int = 0
    """Messages received from clients."""
    sent: int = 0
    """Messages sent to clients."""
    ended: dict[Code, int] = field(default_factory=dict)
    """Finished calls by status code."""
    by_version: dict[str, int] = field(default_factory=dict)
    """Calls by the API version that the client reported."""
    durations: Latencies | None = None
    """The histogram of call durations, or None if it is disabled."""

    def count_version(self, version: str) -> None:
        """Count a call. Clients choose the label, so versions beyond the limit share one."""
        if version not in self.by_version and len(self.by_version) >= MAX_VERSIONS:
            version = OTHER_VERSION
        self.by_version[version] = self.by_version.get(version, 0) + 1


@dataclass(slots=True)
class ClientBytes:
    """The traffic of all gRPC clients, for metrics."""

    received: int = 0
    sent: int = 0


@dataclass(frozen=True, slots=True)
class Method:
    """One RPC and the bound method that serves it."""

    rpc: Rpc[Any, Any]
    serve: Callable[[Any, Call], Any]
    check: Callable[[Any], object] | None = None
    """The steps whose errors take precedence over an authentication error in etcd, such as
    validating the arguments. It raises ``Refused``, and may be async."""
    is_light: bool = False
    """Whether it can run as a :class:`..light_tasks.LightTask`, which rules out
    ``asyncio.timeout`` and ``asyncio.wait_for`` in everything that it awaits."""
    counts: Counts = field(default_factory=Counts, compare=False)
    parse: Callable[[bytes], Any] | None = None
    """Replaces the request type's ``FromString``."""


@dataclass(frozen=True, slots=True)
class HttpRequest:
    """A non-gRPC request on the client port."""

    method: str
    path: str
    """The path, without the query."""
    query: Mapping[str, list[str]] = field(default_factory=dict)
    body: bytes = b""
    headers: Mapping[str, str] = field(default_factory=dict)
    """The headers, with lowercase names."""
    peer: str = ""
    """The client's address, for logs."""
    common_name: str = ""
    """The common name of the client's verified certificate, if any."""
    is_secure: bool = False
    """Whether the request arrived over TLS."""


@dataclass(frozen=True, slots=True)
class HttpResponse:
    """The response to an :class:`HttpRequest`. The listener adds length and connection headers."""

    status: int
    body: bytes
    content_type: str = "application/json"
    more: AsyncGenerator[bytes] | None = None
    """Chunks that follow the body, for a response of unknown length. The listener pulls the next
    chunk when the client has accepted the last one, and closes the generator."""


HttpHandler = Callable[[HttpRequest], Awaitable[HttpResponse]]
"""The handler of one path, or of all unrouted paths under a prefix such as ``/v3/``."""
