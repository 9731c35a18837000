"""Which web pages may use the client port: those of some hosts, and of some origins.

A page of any site can make its visitor's browser send requests here, where the browser may reach
but the site may not. Its requests name the site's host (which is how DNS rebinding shows), and the
browser asks whether the page may read the answers (CORS).
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

ANY: Final = "*"
_ALLOWED: Final = (
    ("access-control-allow-methods", "POST, GET, OPTIONS, PUT, DELETE"),
    ("access-control-allow-headers", "accept, content-type, authorization"),
)


@dataclass(frozen=True, slots=True)
class Origins:
    """``--host-whitelist`` and ``--cors``; an empty set allows none, ``*`` allows all."""

    hosts: frozenset[str] = frozenset({ANY})
    """Names that requests without TLS may give this server; TLS checks the name itself."""
    pages: frozenset[str] = frozenset({ANY})
    """Origins whose pages may read the answers, such as ``https://example.com``."""

    def allows_host(self, host: str) -> bool:
        """Return whether a request may give this server such a name, perhaps with a port."""
        if ANY in self.hosts or not self.hosts:
            return True
        name, colon, port = host.rpartition(":")
        without_port = name if colon and port.isdecimal() else host
        return without_port.strip("[]") in self.hosts

    def headers_for(self, request_headers: Mapping[str, str]) -> tuple[tuple[str, str], ...]:
        """Return the headers that let a page read the answer; none if it may not."""
        origin = ANY if ANY in self.pages else request_headers.get("origin", "")
        if origin != ANY and origin not in self.pages:
            return ()
        return (*_ALLOWED, ("access-control-allow-origin", origin))
