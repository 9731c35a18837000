"""Protocol detection for new connections."""

import asyncio
import logging
from typing import Final

from ...http2.frames import PREFACE
from ..system import tune_tcp
from .context import ListenerContext, peer_name
from .http1 import Http1Connection
from .http2_connection import Http2Connection

_log = logging.getLogger(__name__)

_KEEPALIVE_SECONDS: Final = 30
"""etcd's TCP keepalive period."""


class UnknownConnection(asyncio.Protocol):
    """A connection that switches to HTTP/2 or HTTP/1.1, based on ALPN or its first bytes."""

    def __init__(self, context: ListenerContext) -> None:
        self._context = context
        self._seen = b""
        self._transport: asyncio.Transport | None = None
        self._timer: asyncio.TimerHandle | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        self._transport = transport
        _tune(transport)
        if self._context.meter is not None:
            self._context.meter.on_connection(transport)
        tls = transport.get_extra_info("ssl_object")
        if tls is not None and (problem := self._context.callers.problem(tls.getpeercert())):
            fields = {"remote-addr": peer_name(transport), "error": problem}
            _log.warning("rejected connection on client endpoint", extra=fields)
            transport.abort()
            return
        if tls is not None and tls.selected_alpn_protocol() == "h2":
            self._switch_to(Http2Connection(self._context))
            return
        self._context.connections.add(self)
        seconds = self._context.limits.head_seconds
        self._timer = asyncio.get_running_loop().call_later(seconds, transport.abort)

    def data_received(self, data: bytes) -> None:
        self._seen += data
        if self._seen.startswith(PREFACE):
            self._switch_to(Http2Connection(self._context))
        elif not PREFACE.startswith(self._seen):
            self._switch_to(Http1Connection(self._context))

    def connection_lost(self, exc: Exception | None) -> None:
        self._detach()

    async def close(self, grace_seconds: float) -> None:
        """Close immediately, because no request is in flight yet."""
        if self._transport is not None:
            self._transport.abort()

    def abort(self) -> None:
        """Close immediately."""
        if self._transport is not None:
            self._transport.abort()

    def _switch_to(self, protocol: asyncio.Protocol) -> None:
        transport = self._transport
        assert transport is not None
        self._detach()
        if isinstance(protocol, Http2Connection) and not self._context.accepts_http2:
            transport.abort()
            return
        transport.set_protocol(protocol)
        protocol.connection_made(transport)
        if self._seen:
            protocol.data_received(self._seen)

    def _detach(self) -> None:
        self._transport = None
        self._context.connections.discard(self)
        if self._timer is not None:
            self._timer.cancel()


def _tune(transport: asyncio.Transport) -> None:
    """Set TCP_NODELAY and SO_KEEPALIVE.

    TCP_NODELAY keeps small responses from waiting for an acknowledgment. asyncio sets it only if
    the listening socket was created with an explicit protocol number. SO_KEEPALIVE detects dead
    client hosts, which HTTP/1.1 cannot do with pings.
    """
    options = (("TCP_KEEPIDLE", _KEEPALIVE_SECONDS), ("TCP_KEEPINTVL", _KEEPALIVE_SECONDS))
    tune_tcp(transport.get_extra_info("socket"), options)
