"""The hook through which a simulation counts and charges a member's work for clients."""

import asyncio
from collections.abc import Awaitable
from contextvars import ContextVar
from typing import Any, Final, Protocol

from ..protos.rpc import Rpc


class Meter(Protocol):
    """An observer of a member's work. The member awaits a result before it does that work."""

    def on_connection(self, transport: asyncio.Transport) -> None:
        """Account for an accepted connection."""

    def on_call(self, rpc: Rpc[Any, Any], request: Any, peer: str) -> Awaitable[None] | None:
        """Account for the start of a call from the address ``peer``."""

    def on_messages(self, count: int, peer: str) -> None:
        """Account for messages on a stream, in either direction."""

    def on_password(self) -> Awaitable[None] | None:
        """Account for hashing a password."""


METER: Final[ContextVar[Meter | None]] = ContextVar("meter", default=None)
"""The meter of a server that starts in this context. Only a simulated member has one."""
