"""The interface between the services and the front that carries them.

A service is a class with one ``async`` method per RPC. The front knows only what is in this module:
it runs a :class:`Method` with a :class:`Call`, and sends back the reply or :class:`Refused`. Rules:

- a unary method takes ``(request, call)`` and returns a reply, or raises ``Refused``;
- a server-streaming method takes ``(request, call)`` and is an async generator of replies;
- a bidirectional method takes ``(requests, call)``, where ``requests`` is an async iterator that
  ends when the client half-closes, and is an async generator of replies;
- replies are pulled, never pushed: a generator is resumed only once the client has taken its last
  reply, so a slow client holds back its own producer and nothing else;
- a reply that is too large to be made in one go may come as :class:`Pieces`;
- when the client goes away or its deadline passes, the front cancels the task that runs the method.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from ...protos.errors import Code
from ...protos.rpc import Rpc
from ..auth.user import ANYBODY, User
from ..latencies import Latencies

MAX_VERSIONS: Final = 100
"""Versions of clients that are counted apart, for each RPC."""
OTHER_VERSION: Final = "other"


@dataclass(slots=True)
class Call:
    """What a service knows about the call that it serves."""

    metadata: Mapping[str, str | bytes]
    """The client's own metadata, lower-case keys; ``-bin`` values are decoded bytes."""
    peer: str = ""
    """Where the client called from, for logs."""
    deadline: float | None = None
    """On the clock of ``time.monotonic()``; None: the client set none."""
    common_name: str = ""
    """In the client's certificate, if it has one that was verified."""
    user: User = ANYBODY
    """Who calls; the guard finds out while authentication is on."""

    @property
    def requires_leader(self) -> bool:
        """Whether the client wants "no leader" at once, instead of waiting for one."""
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
    """What the front counts about the calls of one RPC, for metrics."""

    started: int = 0
    received: int = 0
    """Messages of clients."""
    sent: int = 0
    """Messages to clients."""
    ended: dict[Code, int] = field(default_factory=dict)
    """Calls by the code that they ended with."""
    by_version: dict[str, int] = field(default_factory=dict)
    """Calls by the version of the API that their client has named."""
    durations: Latencies | None = None
    """None: they are not measured."""

    def count_version(self, version: str) -> None:
        """Count a call; from some number on, new versions count as one: a client may name any."""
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
    """Raises ``Refused`` for invalid arguments, and may be async. As in etcd, that error takes
    precedence over an authentication error."""
    is_light: bool = False
    """Whether it can run as a :class:`..light_tasks.LightTask`, which rules out
    ``asyncio.timeout`` and ``asyncio.wait_for`` in everything that it awaits."""
    counts: Counts = field(default_factory=Counts, compare=False)
    parse: Callable[[bytes], Any] | None = None
    """Replaces the request type's ``FromString``."""


@dataclass(frozen=True, slots=True)
class HttpRequest:
    """A request on the client port that is not gRPC."""

    method: str
    path: str
    """Without the query."""
    query: Mapping[str, list[str]] = field(default_factory=dict)
    body: bytes = b""
    headers: Mapping[str, str] = field(default_factory=dict)
    """With lower-case names."""
    peer: str = ""
    """Where the client called from, for logs."""
    common_name: str = ""
    """In the client's certificate, if it has one that was verified."""
    is_secure: bool = False
    """Whether it came over TLS."""


@dataclass(frozen=True, slots=True)
class HttpResponse:
    """Its answer; the front adds length and connection headers."""

    status: int
    body: bytes
    content_type: str = "application/json"
    more: AsyncGenerator[bytes, None] | None = None
    """What follows the body, in pieces of a length that is not known yet. The front takes the next
    piece once the client has taken the last one, and closes the generator."""


HttpHandler = Callable[[HttpRequest], Awaitable[HttpResponse]]
"""Serves one path, or what else is in a folder like ``/v3/``; 404 when there is none."""
