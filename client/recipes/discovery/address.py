"""Validation and detection of the address that an instance advertises."""

import re
import socket
from collections.abc import Callable, Iterable
from contextlib import suppress
from ipaddress import ip_address
from typing import Final
from urllib.parse import urlsplit

from ....base import environment
from ...arguments import is_text
from ...errors import InvalidArgument

WILDCARDS: Final = frozenset({"", "0.0.0.0", "[::]", "*"})
"""Hosts that a server can listen on but clients cannot connect to."""
EXAMPLE: Final = "10.0.0.7:8080"
_HOST: Final = re.compile(r"[^][\s,/@:]*|\[[0-9A-Fa-f:.]+\]")
_PORT: Final = re.compile(r"[0-9]{1,20}")


def own_host(url: str) -> str | None:
    """Return the local IP address on the route to a URL, or None if there is no route.

    On a multihomed machine this picks the right interface, provided that callers are on the same
    network as etcd. Connecting a UDP socket sends no packets.
    """
    if address := environment.current().address:
        return address
    parts = urlsplit(url)
    with suppress(OSError, UnicodeError):
        found = socket.getaddrinfo(parts.hostname, parts.port or 2379, type=socket.SOCK_DGRAM)
        family, kind, protocol, _, target = found[0]
        with socket.socket(family, kind, protocol) as probe:
            probe.connect(target)
            host: str = probe.getsockname()[0]
            return f"[{host}]" if family == socket.AF_INET6 else host
    return None


def is_for_others(host: str) -> bool:
    """Return whether other machines can connect to this local IP address."""
    address = ip_address(host.strip("[]"))
    return not (address.is_loopback or (address.version == 6 and address.is_link_local))


def host_towards(urls: Iterable[str], find: Callable[[str], str | None]) -> str | None:
    """Return the local IP address on the route to one of the URLs, or None if none is routable.

    Addresses that other machines can reach are preferred, because the route to an etcd member on
    the same machine uses 127.0.0.1. ``find`` is normally :func:`own_host`.
    """
    found = [host for url in urls if (host := find(url))]
    return next(filter(is_for_others, found), found[0] if found else None)


def split_address(address: str) -> tuple[str, str]:
    """Split an instance's address into host and port. Raises InvalidArgument.

    The host is empty for a wildcard address, which stands for this machine.
    """
    if not is_text(address) or not _is_address(address):
        guess = _guess_address(address) if is_text(address) else None
        example = repr(guess) if guess else f"{EXAMPLE!r}, or ':8080' for this machine's address"
        raise InvalidArgument(f"address must be one host:port, such as {example}; got {address!r}")
    host, _, port = address.rpartition(":")
    return "" if host in WILDCARDS else host, port


def _is_address(text: str) -> bool:
    """Return whether the text is a single host:port. The host may be empty."""
    host, colon, _ = text.rpartition(":")
    if not (colon and port_of(text) and _HOST.fullmatch(host)):
        return False
    try:  # Some layouts store the address in a URL.
        return urlsplit(f"//{text}").netloc == text
    except ValueError:
        return False


def port_of(address: str) -> int | None:
    """Return the port at the end of an address, or None if it is not a number up to 65535."""
    digits = address.rpartition(":")[2]
    return int(digits) if _PORT.fullmatch(digits) and int(digits) < 65536 else None


def _guess_address(text: str) -> str | None:
    """Extract the first address from a URL or a list of addresses. Return None if there is none."""
    words = re.split(r"[\s,]+", text.rpartition("://")[2].strip())
    first, last = (word.partition("/")[0] for word in (words[0], words[-1]))
    host = first.rpartition(":")[0] if ":" in first else first
    with suppress(ValueError):
        host = f"[{host}]" if ip_address(host).version == 6 else host
    guess = f"{host}:{last.rpartition(':')[2]}"
    return guess if _is_address(guess) and not host.isdecimal() else None
