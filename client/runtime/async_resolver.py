"""Host name lookups for the asyncio client."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from ...base import environment
from . import addresses
from .addresses import Address, interleaved
from .threads import ClientThread, allows_daemon_threads


async def resolve(host: str, port: int) -> list[Address]:
    """Return the addresses of a name. Raises OSError.

    The lookup runs on a daemon thread. In the loop's executor, it would queue behind the
    application's work, and a hung lookup would keep ``asyncio.run`` from returning.
    """
    loop = asyncio.get_running_loop()
    if environment.current().is_simulated or not allows_daemon_threads():
        return interleaved(await loop.getaddrinfo(host, port, type=socket.SOCK_STREAM))
    found: asyncio.Future[list[Address]] = loop.create_future()

    def finish(settle: Callable[[], None]) -> None:
        if not found.cancelled():
            settle()

    def look_up() -> None:
        try:
            settle = partial(found.set_result, addresses.resolve(host, port))
        except Exception as error:
            settle = partial(found.set_exception, error)
        with suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(finish, settle)

    ClientThread(look_up, "resolver").start()
    return await found
