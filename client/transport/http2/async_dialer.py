"""The asyncio dialer. The first address that completes all handshakes wins (gRFC A61)."""

import asyncio
import socket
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
    reasons: list[str] = []
    waiting = list(reversed(addresses))
    attempts: set[asyncio.Task[Wire]] = set()
    winner: Wire | None = None
    try:
        while waiting or attempts:
            if waiting:
                attempts.add(asyncio.ensure_future(_connect_to(waiting.pop(), setup)))
            ended, _ = await asyncio.wait(
                attempts,
                timeout=ATTEMPT_DELAY_SECONDS if waiting else None,
                return_when=asyncio.FIRST_COMPLETED,
            )
            for attempt in ended:
                attempts.discard(attempt)
                if (error := attempt.exception()) is None:
                    winner = attempt.result()
                    return winner
                reasons.append(cause(error))
        raise ConnectionError(join_reasons(reasons))
    finally:
        try:
            await _cancel_attempts(attempts)
        except asyncio.CancelledError:
            if winner is not None:
                winner.close()
            raise


async def _cancel_attempts(attempts: set[asyncio.Task[Wire]]) -> None:
    for attempt in attempts:
        attempt.add_done_callback(_close)
        attempt.cancel()
    if attempts:
        await asyncio.wait(attempts)


def _close(attempt: asyncio.Task[Wire]) -> None:
    """Close the connection of a losing attempt that succeeded anyway."""
    if not attempt.cancelled() and attempt.exception() is None:
        attempt.result().close()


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
