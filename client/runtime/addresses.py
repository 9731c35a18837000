"""Host name lookups, and address ordering for Happy Eyeballs (RFC 8305)."""

import encodings.idna  # noqa: F401, getaddrinfo imports it lazily and never retries a failed import
import socket
from collections.abc import Iterable
from itertools import chain, zip_longest
from typing import Any, Final, TypeAlias

from ...base import environment

ATTEMPT_DELAY_SECONDS: Final = 0.25
"""The delay before the next address is tried in parallel (the Connection Attempt Delay)."""

Address: TypeAlias = tuple[int, Any]
"""An address family and a socket address."""


def numeric_addresses(host: str, port: int) -> list[Address]:
    """Return the address of an IP literal, or an empty list for a host name."""
    try:
        found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_NUMERICHOST)
    except OSError:
        return []
    return interleaved(found)


def resolve(host: str, port: int) -> list[Address]:
    """Return the addresses of a name, which may block indefinitely. Raises OSError."""
    return interleaved(environment.current().getaddrinfo(host, port))


def interleaved(found: Iterable[tuple[Any, ...]]) -> list[Address]:
    """Deduplicate getaddrinfo results and alternate between address families."""
    addresses = list(dict.fromkeys((int(each[0]), each[4]) for each in found))
    first = [each for each in addresses if each[0] == addresses[0][0]]
    other = [each for each in addresses if each[0] != addresses[0][0]]
    return [each for each in chain(*zip_longest(first, other)) if each is not None]


def format_address(address: Address) -> str:
    """Format an address as ``host:port`` or a path."""
    family, where = address
    if family not in (socket.AF_INET, socket.AF_INET6):
        return str(where)
    host, port = where[:2]
    if any(where[3:]):  # the interface of a link-local address
        host = f"{host}%{where[3]}"
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def join_reasons(reasons: list[str]) -> str:
    """Combine the failure reasons of all addresses into one message."""
    return "; ".join(dict.fromkeys(reasons)) or "the name has no addresses"
