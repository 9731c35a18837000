"""Tunneling through an HTTP proxy with CONNECT (RFC 9110, 9.3.6)."""

from collections.abc import Generator
from typing import Final

lazy from ...config_sources.proxy import Proxy

_MAX_BYTES: Final = 16 * 1024
_END: Final = b"\r\n\r\n"


class ProxyRefused(Exception):
    """The proxy did not open a tunnel to the member."""


def connect_through(proxy: Proxy, address: str) -> Generator[bytes, bytes, bytes]:
    """Run the CONNECT handshake as a generator that yields output and is sent input.

    Returns any bytes that followed the proxy's response. Raises ProxyRefused.
    """
    lines = [f"CONNECT {address} HTTP/1.1", f"Host: {address}"]
    if proxy.authorization:
        lines.append(f"Proxy-Authorization: Basic {proxy.authorization}")
    received = yield "\r\n".join(lines).encode() + _END
    while _END not in received:
        if len(received) > _MAX_BYTES:
            raise ProxyRefused(f"the proxy's response headers exceed {_MAX_BYTES} bytes")
        received += yield b""
    head, _, rest = received.partition(_END)
    status = head.partition(b"\r\n")[0].decode("latin-1")
    if not status.startswith("HTTP/1.") or status.split(" ")[1:2] != ["200"]:
        raise ProxyRefused(f"the proxy rejected the CONNECT request: {status[:100]}")
    return rest
