"""Host and origin checks that protect the client port from web pages.

Any site can make a visitor's browser send requests to a port that the site itself cannot reach. The
host whitelist stops DNS rebinding, because such requests carry the site's host name. CORS decides
whether the page may read the responses.
"""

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
    """The values of ``--host-whitelist`` and ``--cors``. ``*`` allows everything."""

    hosts: frozenset[str] = frozenset({ANY})
    """The host names allowed without TLS, which verifies the name itself. Empty allows all."""
    pages: frozenset[str] = frozenset({ANY})
    """The origins that may read responses, such as ``https://example.com``. Empty allows none."""

    def allows_host(self, host: str) -> bool:
        """Return whether a Host header, which may include a port, is allowed."""
        if ANY in self.hosts or not self.hosts:
            return True
        name, colon, port = host.rpartition(":")
        without_port = name if colon and port.isdecimal() else host
        return without_port.strip("[]") in self.hosts

    def headers_for(self, request_headers: Mapping[str, str]) -> tuple[tuple[str, str], ...]:
        """Return the CORS headers of a response, or none if the origin is not allowed."""
        origin = ANY if ANY in self.pages else request_headers.get("origin", "")
        if origin != ANY and origin not in self.pages:
            return ()
        return (*_ALLOWED, ("access-control-allow-origin", origin))
