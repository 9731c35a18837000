"""DNS lookups for the asyncio client.

A lookup runs on a daemon thread. In the loop's executor, it would queue behind the application's
work, and a hung lookup would keep ``asyncio.run`` from returning.
"""

import asyncio
import socket
from collections.abc import Callable
from concurrent.futures import Future
from contextvars import copy_context
from functools import partial

from ...base import environment
from ..process.daemon import Daemon
from ..process.threads import allows_daemon_threads
from . import addresses
from .addresses import Address, interleaved


async def resolve(host: str, port: int) -> list[Address]:
    """Return the addresses of a name. Raises OSError."""
    if _can_use_thread():
        return await _on_thread(partial(addresses.resolve, host, port))
    loop = asyncio.get_running_loop()
    return interleaved(await loop.getaddrinfo(host, port, type=socket.SOCK_STREAM))


async def look_up[T](resolver: Callable[[str], T], name: str) -> T:
    """Call a blocking resolver, which may be the application's."""
    function = partial(resolver, name)
    return await (_on_thread(function) if _can_use_thread() else asyncio.to_thread(function))


def _can_use_thread() -> bool:
    return not environment.current().is_simulated and allows_daemon_threads()


async def _on_thread[T](function: Callable[[], T]) -> T:
    found: Future[T] = Future()
    found.set_running_or_notify_cancel()  # a lookup cannot be canceled, only its wait

    def run() -> None:
        try:
            found.set_result(function())
        except BaseException as error:  # or else the caller would wait forever
            found.set_exception(error)

    Daemon(partial(copy_context().run, run), "resolver").start()
    return await asyncio.wrap_future(found)
