"""The blocking dialer. The first address that completes all handshakes wins (gRFC A61).

A single thread tries all addresses, using non-blocking sockets.
"""

import os
import selectors
import socket
from collections.abc import Callable
from typing import Any, Final, cast

from ....base import environment
from ...channel.failure_reason import SERVER_CLOSED, ConnectCause, ConnectFailed, lookup_failed
from ...process.clock import monotonic
from ...runtime.addresses import (
    ATTEMPT_DELAY_SECONDS,
    Address,
    resolve,
)
from .reasons import failure_at, failure_of_all
from .session import Http2Session
from .setup import ConnectionSetup

READ_BYTES: Final = 64 * 1024

_POLL_SECONDS: Final = 0.1
"""The interval for checking whether the connection is still wanted."""


def addresses_of(setup: ConnectionSetup) -> list[Address]:
    """Resolve the addresses to dial, which may block indefinitely. Raises ConnectFailed."""
    if known := setup.known_addresses():
        return known
    host, port = setup.host_and_port
    try:
        return resolve(host, port)
    except OSError as error:
        raise ConnectFailed(lookup_failed(host, error), ConnectCause.UNRESOLVED) from error


class DialAttempt:
    """An attempt to connect to one address."""

    def __init__(self, address: Address, session: Http2Session) -> None:
        self.address = address
        self.session, setup = session, session.setup
        self._started_at = monotonic()
        self.until = self._started_at + setup.connect_seconds
        self.events = selectors.EVENT_WRITE
        """The selector events to wait for."""
        self._steps = self.session.opening()
        self.is_connected = False
        self._unsent = b""
        family, where = address
        self.socket = environment.current().new_socket(family)
        self.socket.setblocking(False)
        if not setup.is_unix:
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        try:
            self.socket.connect(where)
        except BlockingIOError:
            pass
        except BaseException:
            self.socket.close()
            raise

    def advance(self) -> bool:
        """Advance the handshakes and return whether all are complete. Raises on failure."""
        received: Any = None
        if not self.is_connected:
            if code := self.socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
                raise OSError(code, os.strerror(code))
            self.is_connected = True
            self.until = self._started_at + self.session.setup.accepted_seconds
            self.session.setup.on_accepted()
        elif self.events == selectors.EVENT_READ:
            received = self.socket.recv(READ_BYTES)
            if not received:
                raise ConnectionError(SERVER_CLOSED)
        if not self._unsent:
            try:
                self._unsent = self._steps.send(received)
            except StopIteration:
                return True
        sent = self.socket.send(self._unsent) if self._unsent else 0
        self._unsent = self._unsent[sent:]
        self.events = selectors.EVENT_WRITE if self._unsent else selectors.EVENT_READ
        return False


def connect(
    addresses: list[Address],
    new_session: Callable[[], Http2Session],
    is_wanted: Callable[[], bool],
) -> DialAttempt:
    """Return the first successful attempt. Raises ConnectFailed with each address's reason."""
    waiting = list(reversed(addresses))
    failures: list[ConnectFailed] = []
    next_at = 0.0
    with environment.current().new_selector() as selector:
        attempts: dict[DialAttempt, None] = {}

        def fail(attempt: DialAttempt, error: BaseException) -> None:
            failures.append(failure_at(attempt.address, error, attempt.session))
            selector.unregister(attempt.socket)
            attempt.socket.close()
            del attempts[attempt]

        try:
            while (waiting or attempts) and is_wanted():
                now = monotonic()
                if waiting and (now >= next_at or not attempts):
                    address, session = waiting.pop(), new_session()
                    next_at = now + ATTEMPT_DELAY_SECONDS
                    try:
                        attempt = DialAttempt(address, session)
                    except OSError as error:
                        failures.append(failure_at(address, error, session))
                        continue
                    attempts[attempt] = None
                    selector.register(attempt.socket, attempt.events, attempt)
                for key, _ in selector.select(_POLL_SECONDS):
                    attempt = cast("DialAttempt", key.data)
                    try:
                        if attempt.advance():
                            selector.unregister(attempt.socket)
                            del attempts[attempt]
                            return attempt
                        selector.modify(attempt.socket, attempt.events, attempt)
                    except Exception as error:
                        fail(attempt, error)
                for attempt in [each for each in attempts if each.until <= monotonic()]:
                    fail(attempt, TimeoutError())
            raise failure_of_all(failures)
        finally:
            for attempt in attempts:
                attempt.socket.close()
