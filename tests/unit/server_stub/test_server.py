"""The server checks the same ports before it starts as it opens later."""

import socket
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel.server_stub.config import parse
from etcd_pinwheel.server_stub.local import ReservedPorts
from etcd_pinwheel.server_stub.server import Server

NOT_OURS = "2001:db8::1"
"""An address for documentation, which no machine can bind."""


async def test_a_host_name_with_an_unusable_address(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """In many containers, ``localhost`` is also ``::1`` although IPv6 is disabled."""
    look_up = socket.getaddrinfo

    def found(host: Any, port: Any, *args: Any, **kwargs: Any) -> list[Any]:
        unusable = (socket.AF_INET6, socket.SOCK_STREAM, 6, "", (NOT_OURS, port, 0, 0))
        others = look_up("127.0.0.1", port, type=socket.SOCK_STREAM)
        return [unusable, *others] if host == "localhost" else look_up(host, port, *args, **kwargs)

    monkeypatch.setattr(socket, "getaddrinfo", found)
    reserved = ReservedPorts(2)
    client, peer = (f"http://localhost:{port}" for port in reserved.numbers)
    flags = (
        f"--data-dir={tmp_path / 'data'}",
        f"--listen-client-urls={client}",
        f"--advertise-client-urls={client}",
        f"--listen-peer-urls={peer}",
    )
    async with Server(parse(flags, {})) as server:
        assert [host for host, _ in server.client_addresses] == ["127.0.0.1"]
