"""The asyncio dialer. The first address that completes all handshakes wins (gRFC A61)."""

import asyncio
import socket
from asyncio.staggered import staggered_race
from functools import partial

from ....base import environment
from ...channel.failure_reason import cause, lookup_failed
from ...runtime.addresses import (
    ATTEMPT_DELAY_SECONDS,
    Address,
    format_address,
    join_reasons,
)
from ...runtime.async_resolver import resolve
from .async_socket import Wire
from .awaited_call import AwaitedCall
from .reasons import failure_at
from .setup import ConnectionSetup


async def connect(setup: ConnectionSetup) -> Wire:
    """Return an open connection. Raises ConnectionError with the reason for each address."""
    addresses = await _addresses(setup)
    if len(addresses) == 1:
        return await _connect_to(addresses[0], setup)
    opened: list[Wire] = []

    async def attempt(address: Address) -> None:
        opened.append(await _connect_to(address, setup))

    attempts = [partial(attempt, address) for address in addresses]
    try:
        _, _, errors = await staggered_race(attempts, ATTEMPT_DELAY_SECONDS)
    except asyncio.CancelledError:
        for wire in opened:  # it won, and the race was waiting for the losers to end
            wire.close()
        raise
    if not opened:
        raise ConnectionError(join_reasons([cause(error) for error in errors if error]))
    return opened[0]


async def _addresses(setup: ConnectionSetup) -> list[Address]:
    if known := setup.known_addresses():
        return known
    host, port = setup.host_and_port
    try:
        async with asyncio.timeout(setup.connect_seconds):
            return await resolve(host, port)
    except TimeoutError:
        raise ConnectionError(f"the name {host!r} was not resolved in time") from None
    except OSError as error:
        raise ConnectionError(lookup_failed(host, error)) from error


async def _connect_to(address: Address, setup: ConnectionSetup) -> Wire:
    """Connect to one address. Raises ConnectionError with the address in its message."""
    family, where = address
    try:
        connecting = environment.current().new_socket(family)
    except OSError as error:
        raise ConnectionError(f"{format_address(address)}: {cause(error)}") from None
    wire = Wire(setup, connecting)
    try:
        wire.session.send_early(partial(AwaitedCall, wire, parse=bytes))
        loop = asyncio.get_running_loop()
        started_at = loop.time()
        async with asyncio.timeout(setup.connect_seconds) as limit:
            connecting.setblocking(False)
            if not setup.is_unix:
                connecting.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            await loop.sock_connect(connecting, where)
            limit.reschedule(started_at + setup.accepted_seconds)
            setup.on_accepted()
            if setup.is_unix:
                await loop.create_unix_connection(lambda: wire, sock=connecting)
            else:
                await loop.create_connection(lambda: wire, sock=connecting)
            await wire.opened
            return wire
    except BaseException as error:
        wire.opened.cancel()  # nothing awaits it now, so asyncio would log its exception
        if wire.is_connected:
            wire.close()
        else:
            connecting.close()
        if not isinstance(error, Exception):
            raise
        raise failure_at(address, error, wire.session) from None
