"""A DNS name for a local cluster."""

import socket
from collections.abc import Sequence
from contextlib import AbstractContextManager
from itertools import zip_longest
from typing import Any
from unittest import mock


def dns_record(
    name: str, hosts: Sequence[str], ports: Sequence[str] = ()
) -> AbstractContextManager[object]:
    """Make a name resolve to the current IP addresses in ``hosts``, in this process only.

    ``ports`` replaces the requested port for each host, so that members can share an address.
    macOS has only one loopback address.
    """
    real = socket.getaddrinfo

    def getaddrinfo(host: Any, port: Any, *args: Any, **options: Any) -> list[Any]:
        if host != name or options.get("flags", 0) & socket.AI_NUMERICHOST:
            return real(host, port, *args, **options)
        addresses = zip_longest(hosts, ports, fillvalue=port)
        return [found for ip, own in addresses for found in real(ip, own, *args, **options)]

    return mock.patch.object(socket, "getaddrinfo", getaddrinfo)
