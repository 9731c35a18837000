"""The address that an instance registers: one that others can reach."""

from __future__ import annotations

import re
import socket
from collections.abc import Callable, Iterable
from contextlib import suppress
from ipaddress import ip_address
from typing import Final
from urllib.parse import urlsplit

from ...arguments import is_text
from ...errors import InvalidArgument

WILDCARDS: Final = frozenset({"", "0.0.0.0", "[::]", "*"})
"""What a server listens on, and what no other machine can connect to."""
EXAMPLE: Final = "10.0.0.7:8080"
_HOST: Final = re.compile(r"[^][\s,/@:]*|\[[0-9A-Fa-f:.]+\]")


def own_host(url: str) -> str | None:
    """Return the address from which this machine reaches a URL; None: it has no route there.

    Of several network interfaces that is the right one, if callers are where etcd is. Connecting a
    UDP socket sends nothing.
    """
    parts = urlsplit(url)
    with suppress(OSError):
        found = socket.getaddrinfo(parts.hostname, parts.port or 2379, type=socket.SOCK_DGRAM)
        family, kind, protocol, _, target = found[0]
        with socket.socket(family, kind, protocol) as probe:
            probe.connect(target)
            host: str = probe.getsockname()[0]
            return f"[{host}]" if family == socket.AF_INET6 else host
    return None


def is_for_others(host: str) -> bool:
    """Return whether other machines can connect to an IP address of this one."""
    address = ip_address(host.strip("[]"))
    return not (address.is_loopback or (address.version == 6 and address.is_link_local))


def host_towards(urls: Iterable[str], find: Callable[[str], str | None]) -> str | None:
    """Return this machine's address towards one of these URLs; None: it has a route to none.

    One that others can connect to comes first: a member of etcd on this machine is reached from
    127.0.0.1, which every machine has. ``find``: :func:`own_host`.
    """
    found = [host for url in urls if (host := find(url))]
    return next(filter(is_for_others, found), found[0] if found else None)


def split_address(address: str) -> tuple[str, str]:
    """Return the host and the port of an address, as an instance may register it.

    The host is empty if the address stands for this machine. Raises InvalidArgument.
    """
    if not is_text(address) or not _is_address(address):
        meant = _meant(address) if is_text(address) else None
        advice = repr(meant) if meant else f"{EXAMPLE!r}, or ':8080' for this machine's own address"
        raise InvalidArgument(f"address: write one host:port, as {advice}, not {address!r}")
    host, _, port = address.rpartition(":")
    return "" if host in WILDCARDS else host, port


def _is_address(text: str) -> bool:
    """Return whether it is one host, which may be empty, and one port."""
    host, colon, port = text.rpartition(":")
    is_port = port.isascii() and port.isdecimal() and 0 < int(port) < 65536
    return bool(colon) and is_port and _HOST.fullmatch(host) is not None


def _meant(text: str) -> str | None:
    """Return the first address in a text with several, a scheme or a path; None: there is none."""
    words = re.split(r"[\s,]+", text.rpartition("://")[2].strip())
    first, last = (word.partition("/")[0] for word in (words[0], words[-1]))
    host = first.rpartition(":")[0] if ":" in first else first
    with suppress(ValueError):
        host = f"[{host}]" if ip_address(host).version == 6 else host
    meant = f"{host}:{last.rpartition(':')[2]}"
    return meant if _is_address(meant) and not host.isdecimal() else None
