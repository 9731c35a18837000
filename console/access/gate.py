"""Host and cross-site checks for every request, and security headers for every response.

Any website can make a visitor's browser send requests to localhost. The headers that the browser
adds are the only way to tell these requests from the console's own.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Final

from starlette.datastructures import Headers, MutableHeaders
from starlette.responses import PlainTextResponse
from starlette.types import ASGIApp, Message, Receive, Scope, Send

LOCAL_HOSTS: Final = frozenset({"localhost", "127.0.0.1", "[::1]"})
READ_METHODS: Final = frozenset({"GET", "HEAD"})
WRITE_METHODS: Final = frozenset({"POST"})

HEADERS: Final = {
    "Content-Security-Policy": (
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
        "connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'"
    ),
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "no-referrer",
    "Cache-Control": "no-store",
}
"""The default headers of every response. The page runs only its own code, and no data is cached."""
CAUSE_HEADER: Final = "Pinwheel-Cause"
"""The header that lets the page tell the gate's 403 from that of a sign-on proxy."""


@dataclass(frozen=True, slots=True)
class Rejection:
    """The response to a rejected request."""

    status: int
    cause: str
    text: str


def check_request(
    method: str, headers: Mapping[str, str], hosts: Collection[str] | None
) -> Rejection | None:
    """Return the rejection of a request, or None if the request is allowed.

    ``hosts`` are the accepted host names without ports, or None to accept any. Checking the name
    prevents DNS rebinding.
    """
    host = headers.get("host", "")
    name = host_name(host)
    if hosts is not None and name not in hosts:
        text = f"The host name {name!r} is not allowed. To allow it, pass --allowed-host {name}"
        return Rejection(403, "host-not-allowed", text)
    if method in READ_METHODS:
        return None
    if method not in WRITE_METHODS:
        return Rejection(405, "invalid-request", f"The method {method} is not allowed")
    site = headers.get("sec-fetch-site")
    if site is None:  # Older browsers, plain HTTP, and clients that are not browsers
        origin = headers.get("origin")
        is_same_origin = origin is None or origin.partition("://")[2] == host
    else:
        is_same_origin = site in ("same-origin", "none")
    if is_same_origin:
        return None
    return Rejection(403, "cross-site", "Cross-site requests are not allowed")


def host_name(host: str) -> str:
    """Return a ``Host`` header in lowercase, without its port."""
    name, _, port = host.rpartition(":")
    return (name if name and port.isdecimal() else host).lower()


class Gate:
    """ASGI middleware that applies :func:`check_request` and adds the security headers."""

    def __init__(self, app: ASGIApp, hosts: Collection[str] | None) -> None:
        self._app = app
        self._hosts = hosts

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http":
            return await self._app(scope, receive, send)

        async def send_with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                headers = MutableHeaders(scope=message)
                for name, value in HEADERS.items():
                    headers.setdefault(name, value)
            await send(message)

        rejection = check_request(scope["method"], Headers(scope=scope), self._hosts)
        if rejection is None:
            return await self._app(scope, receive, send_with_headers)
        headers = {CAUSE_HEADER: rejection.cause}
        response = PlainTextResponse(f"{rejection.text}\n", rejection.status, headers)
        return await response(scope, receive, send_with_headers)
