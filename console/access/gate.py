"""The gate that every request passes.

Any web page can have the browser of somebody who reads it send requests to this machine. What
tells them apart is what the browser itself adds.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Final

from starlette.datastructures import Headers, MutableHeaders
from starlette.responses import PlainTextResponse
from starlette.types import ASGIApp, Message, Receive, Scope, Send

LOCAL_HOSTS: Final = frozenset({"localhost", "127.0.0.1", "[::1]"})
READING: Final = frozenset({"GET", "HEAD"})
WRITING: Final = frozenset({"POST"})

HEADERS: Final = {
    "Content-Security-Policy": (
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
        "connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'"
    ),
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "no-referrer",
    "Cache-Control": "no-store",
}
"""What every answer has: the page runs only its own code, and nothing is left in caches."""


@dataclass(frozen=True, slots=True)
class Rejection:
    """Why a request is not served."""

    status: int
    text: str


def refusal(
    method: str, headers: Mapping[str, str], hosts: Collection[str] | None
) -> Rejection | None:
    """Return why a request is refused; None: it is not.

    ``hosts``: the names that this console is reached by, without ports; None: any. A name that an
    attacker's DNS leads here is none of them.
    """
    host = headers.get("host", "")
    name = host_name(host)
    if hosts is not None and name not in hosts:
        text = f"This console does not answer for {name!r}. If it should: --allowed-host {name}"
        return Rejection(403, text)
    if method in READING:
        return None
    if method not in WRITING:
        return Rejection(405, f"{method} is not served")
    site = headers.get("sec-fetch-site")
    if site is None:  # older browsers, and programs, which have no other site's page to serve
        origin = headers.get("origin")
        is_own = origin is None or origin.partition("://")[2] == host
    else:
        is_own = site in ("same-origin", "none")
    return None if is_own else Rejection(403, "The request comes from another site's page")


def host_name(host: str) -> str:
    """Return a ``Host`` header without its port, in small letters."""
    name, _, port = host.rpartition(":")
    return (name if name and port.isdecimal() else host).lower()


class Gate:
    """Refuses what has no business here, and adds what protects the page to every answer."""

    def __init__(self, app: ASGIApp, hosts: Collection[str] | None) -> None:
        self._app = app
        self._hosts = hosts

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http":
            return await self._app(scope, receive, send)

        async def send_protected(message: Message) -> None:
            if message["type"] == "http.response.start":
                headers = MutableHeaders(scope=message)
                for name, value in HEADERS.items():
                    headers.setdefault(name, value)
            await send(message)

        refused = refusal(scope["method"], Headers(scope=scope), self._hosts)
        if refused is None:
            return await self._app(scope, receive, send_protected)
        answer = PlainTextResponse(f"{refused.text}\n", refused.status)
        return await answer(scope, receive, send_protected)
