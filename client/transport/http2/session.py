"""The sans-I/O state of one connection to a member, from handshake to shutdown."""

from collections.abc import Callable, Generator
from enum import Enum, auto
from math import inf
from typing import Any, Final

from ....http2 import frames
from ....http2.client import ClientSide, GoAway
from ....http2.connection import ConnectionFailed
from ....http2.frames import ErrorCode
from ...channel.failure_reason import (
    IF_PEER_PORT,
    NOT_HTTP2,
    TLS_REQUIRED,
    ConnectCause,
    ConnectFailed,
)
from .calls import UnaryCall
from .keep_alive import KeepAlive, KeepAliveAction
from .proxy import connect_through
from .response_head import ResponseHead, parse
from .setup import ConnectionSetup

_PING: Final = b"pinwheel"


class Stage(Enum):
    """The handshake that a new connection has reached."""

    TCP = auto()
    PROXY = auto()
    TLS = auto()
    HTTP2 = auto()


class Http2Session:
    """The protocol stack of a connection: an optional proxy tunnel, optional TLS, and HTTP/2."""

    def __init__(
        self,
        setup: ConnectionSetup,
        clock: Callable[[], float],
        on_goaway: Callable[[GoAway], None],
    ) -> None:
        self.setup: Final = setup
        self.http2: Final[ClientSide[ResponseHead]] = ClientSide(parse, clock, on_goaway)
        self.stage = Stage.TCP
        self._clock = clock
        self._tls = setup.tls_layer()
        self._keep_alive = KeepAlive(
            setup.keepalive_seconds, setup.keepalive_timeout_seconds, setup.may_close
        )
        self.received_at = clock()
        """When the last byte arrived."""
        self.preface_sent_at = inf
        self.early_call: Any = None
        """The call that :meth:`send_early` has started, if any."""

    def send_early(self, new_call: Callable[[bytes, int, bytes], UnaryCall]) -> None:
        """Queue the setup's early request, if there is one, behind the preface.

        ``new_call`` takes the header block, the size limit of the response, and the message.
        """
        if (request := self.setup.early_request) is not None:
            block = self.setup.heads(request.rpc).block(None, request.metadata)
            self.early_call = new_call(block, self.setup.max_receive_bytes, request.message)
            self.http2.start(self.early_call)

    def opening(self) -> Generator[bytes, bytes]:
        """Run all handshakes as a generator that yields output and is sent input.

        Raises ConnectFailed, ProxyRefused or SSLError.
        """
        received = b""
        if self.setup.proxy is not None:
            self.stage = Stage.PROXY
            received = yield from connect_through(self.setup.proxy, self.setup.address)
        if self._tls is not None:
            self.stage = Stage.TLS
            while not self._tls.handshake(received):
                received = yield self._tls.encrypt(b"")
            if self._tls.protocol != "h2":
                raise ConnectFailed(f"{NOT_HTTP2} (ALPN); {IF_PEER_PORT}", ConnectCause.NOT_HTTP2)
            received = self._tls.decrypt(b"")
        self.stage = Stage.HTTP2
        started, self.preface_sent_at = received, self._clock()
        try:
            self.http2.receive(received)  # bytes that arrived with the end of the last handshake
            while not self.http2.is_ready:
                received = yield self.take()
                self.received_at = self._clock()
                if self._tls is not None:
                    received = self._tls.decrypt(received)
                started = (started + received)[:8]
                self.http2.receive(received)
        except ConnectionFailed as failed:
            raise _wrong_protocol(started) from failed

    def receive(self, data: bytes) -> None:
        """Process input. Raises ConnectionFailed or SSLError; see :meth:`closing_bytes`."""
        self.received_at = self._clock()
        if self._tls is not None:
            data = self._tls.decrypt(data)
        self.http2.receive(data)

    def take(self) -> bytes:
        """Return the bytes to write now."""
        data = self.http2.take()
        return data if self._tls is None else self._tls.encrypt(data)

    def check_alive(self, now: float) -> tuple[bool, float]:
        """Queue a ping if one is due. Return whether the server is alive and when to recheck."""
        busy_since = self.http2.busy_since if self.http2.streams else None
        action, next_check_at = self._keep_alive.check(
            now, self.received_at, busy_since, is_free=self.http2.may_ping
        )
        if action is KeepAliveAction.PING:
            self.http2.ping(_PING)
        return action is not KeepAliveAction.DEAD, next_check_at

    def closing_bytes(self, error: Exception | None = None) -> bytes:
        """Return the final output, including a GOAWAY that reports ``error`` if HTTP/2 failed."""
        failed = error if isinstance(error, ConnectionFailed) else None
        code = ErrorCode.NO_ERROR if failed is None else failed.code
        self.http2.outbox.send_frame(frames.goaway(0, code, "" if failed is None else str(failed)))
        return self.take()


def _wrong_protocol(started: bytes) -> ConnectFailed:
    """Return the failure for a server that does not speak HTTP/2, based on its first bytes."""
    if started.startswith((b"\x15\x03", b"\x16\x03")):
        return ConnectFailed(TLS_REQUIRED, ConnectCause.TLS_REQUIRED)
    hint = IF_PEER_PORT if started.startswith(b"HTTP/") else f"its first bytes are {started!r}"
    return ConnectFailed(f"{NOT_HTTP2}; {hint}", ConnectCause.NOT_HTTP2)
