"""Polling for background work, and checks for leftover connections."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any

import psutil

from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState


def wait_until(true: Callable[[], bool], seconds: float = 10.0) -> bool:
    """Poll for a condition that no event reports."""
    latest = time.monotonic() + seconds
    while not true():
        if time.monotonic() > latest:
            return False
        time.sleep(0.01)
    return True


def sockets() -> set[Any]:
    """Return this process's network connections, which can include those of other tests."""
    return {(c.fd, c.laddr, c.raddr) for c in psutil.Process().net_connections("all")}


def wait_until_disconnected(client: Any) -> None:
    """Wait until a client has noticed that its connections are gone.

    Before that, a request may still be written to a dead connection and fail with
    ``ConnectionLost`` instead of ``NotSent``.
    """

    def is_disconnected() -> bool:
        return all(view.state is not ConnectivityState.READY for view in client.endpoints.values())

    assert wait_until(is_disconnected, 30), client.endpoints
