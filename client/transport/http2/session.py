"""One connection to a member, from its first byte to its last, without a socket."""

from __future__ import annotations

from collections.abc import Callable, Generator
from typing import Final

from ....http2 import frames
from ....http2.client import ClientSide, GoAway
from ....http2.connection import ConnectionFailed
from ....http2.frames import ErrorCode
from .keep_alive import KeepAlive, Pulse
from .proxy import connect_through
from .response_head import ResponseHead, parse
from .setup import ConnectionSetup

_PING: Final = b"pinwheel"


class CannotConnect(Exception):
    """The server is there, but cannot be talked to; the text says why."""


class Http2Session:
    """The bytes of a connection: through a proxy, with TLS, and HTTP/2 within."""

    def __init__(
        self,
        setup: ConnectionSetup,
        clock: Callable[[], float],
        on_goaway: Callable[[GoAway], None],
    ) -> None:
        self.setup: Final = setup
        self.http2: Final[ClientSide[ResponseHead]] = ClientSide(parse, clock, on_goaway)
        self._clock = clock
        self._tls = setup.tls_layer()
        self._keep_alive = KeepAlive(setup.keepalive_seconds, setup.keepalive_timeout_seconds)
        self.heard_at = clock()
        """When the last byte arrived."""

    def opening(self) -> Generator[bytes, bytes, None]:
        """Yield what to write, and be sent what is read, until calls can be sent.

        Raises CannotConnect, and the errors of TLS.
        """
        received = b""
        if self.setup.proxy is not None:
            received = yield from connect_through(self.setup.proxy, self.setup.address)
        if self._tls is not None:
            while not self._tls.shake_hands(received):
                received = yield self._tls.encrypt(b"")
            if self._tls.protocol != "h2":
                raise CannotConnect("the server does not offer HTTP/2 (ALPN), so it is not etcd")
            received = self._tls.decrypt(b"")
        started = received
        try:
            self.http2.receive(received)  # what came together with the end of the above
            while not self.http2.is_ready:
                received = yield self.take()
                started = (started + received)[:8]
                self.receive(received)
        except ConnectionFailed as failed:
            raise CannotConnect(_what_speaks(started)) from failed

    def receive(self, data: bytes) -> None:
        """Handle what was read. Raises ConnectionFailed and SSLError; see :meth:`end`."""
        self.heard_at = self._clock()
        if self._tls is not None:
            data = self._tls.decrypt(data)
        self.http2.receive(data)

    def take(self) -> bytes:
        """Return the bytes to write now."""
        data = self.http2.take()
        return data if self._tls is None else self._tls.encrypt(data)

    def check_alive(self, now: float) -> tuple[bool, float]:
        """Ping the server if that is due; return whether it still counts as there, and when to
        check again."""
        busy_since = self.http2.busy_since if self.http2.streams else None
        pulse, again_at = self._keep_alive.check(
            now, self.heard_at, busy_since, is_free=self.http2.may_ping
        )
        if pulse is Pulse.PING:
            self.http2.outbox.send_frame(frames.ping(_PING))
        return pulse is not Pulse.GONE, again_at

    def last_words(self, error: Exception | None = None) -> bytes:
        """Return what to write before closing the connection, because of an error or on purpose."""
        failed = error if isinstance(error, ConnectionFailed) else None
        code = ErrorCode.NO_ERROR if failed is None else failed.code
        self.http2.outbox.send_frame(frames.goaway(0, code, "" if failed is None else str(failed)))
        return self.take()


def _what_speaks(started: bytes) -> str:
    """Return what is wrong with a server that does not speak HTTP/2."""
    if started.startswith(b"HTTP/"):
        return "the server speaks HTTP/1.1, not HTTP/2, so it is not etcd"
    if started.startswith((b"\x15\x03", b"\x16\x03")):
        return "the server speaks TLS: use https://"
    return f"the server does not speak HTTP/2; it begins with {started!r}"
