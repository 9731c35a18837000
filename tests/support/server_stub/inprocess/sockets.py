"""Client sockets, and a check that every socket was closed."""

import asyncio
import gc
import socket
import warnings
from collections.abc import Iterator
from contextlib import contextmanager

from .served import WAIT_SECONDS


@contextmanager
def nothing_left_open() -> Iterator[None]:
    """Fail if a socket is left to the garbage collector."""
    gc.collect()  # ignore what other tests left
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", ResourceWarning)
        yield
        gc.collect()
    assert not [str(each.message) for each in caught]


def caller(address: tuple[str, int]) -> socket.socket:
    """Return a connection that the kernel has accepted, and asyncio has not seen yet."""
    connected = socket.create_connection(address)
    connected.setblocking(False)
    return connected


async def is_over(connected: socket.socket) -> bool:
    """Wait until the other side closes the connection."""
    loop = asyncio.get_running_loop()
    try:
        return not await asyncio.wait_for(loop.sock_recv(connected, 1), WAIT_SECONDS)
    except ConnectionError:
        return True
