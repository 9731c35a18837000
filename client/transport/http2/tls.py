"""Sans-I/O TLS, so that the blocking and asyncio clients encrypt and fail in the same way.

Python's SSLSocket must not be read and written concurrently, and asyncio's TLS does not distinguish
a truncated connection from a cleanly closed one.
"""

import ssl
from typing import Final

_READ_BYTES: Final = 64 * 1024


class Tls:
    """The TLS layer of one connection."""

    def __init__(self, context: ssl.SSLContext, server_name: str) -> None:
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        self._object = context.wrap_bio(self._incoming, self._outgoing, server_hostname=server_name)

    def handshake(self, received: bytes) -> bool:
        """Advance the handshake and return whether it is complete. Raises SSLError."""
        self._incoming.write(received)
        try:
            self._object.do_handshake()
        except ssl.SSLWantReadError:
            return False
        return True

    @property
    def protocol(self) -> str | None:
        """The protocol negotiated with ALPN."""
        return self._object.selected_alpn_protocol()

    def decrypt(self, received: bytes) -> bytes:
        """Decrypt received bytes. Raises SSLError, such as for a rejected client certificate."""
        self._incoming.write(received)
        parts: list[bytes] = []
        try:
            while part := self._object.read(_READ_BYTES):
                parts.append(part)
        except ssl.SSLWantReadError, ssl.SSLZeroReturnError:
            pass
        return b"".join(parts)

    def encrypt(self, data: bytes) -> bytes:
        """Encrypt ``data`` and return all pending output, including handshake messages."""
        view = memoryview(data)
        while view:
            view = view[self._object.write(view) :]
        return self._outgoing.read()
