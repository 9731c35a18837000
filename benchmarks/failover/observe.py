"""Samplers for a worker's sockets, endpoint states and log events."""

import asyncio
import os
import socket
import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, MutableMapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any
from unittest import mock

import structlog

from ...base import environment
from ...client.aio.client import AsyncClient
from ...client.channel.endpoint_view import ConnectivityState
from ...client.endpoints import address_url
from ...client.platforms import HAS_DEV_FD
from ...client.runtime import events
from .recording import ClientEvent, EndpointState, Sample


class Sockets:
    """Counts this process's TCP connections to each endpoint.

    Windows lists only the connections of the whole machine, which can take long enough to disturb
    the load. There and in a simulation, each endpoint that the client reports as connected counts
    as one connection.
    """

    def __init__(
        self, etcd: AsyncClient, endpoints: Sequence[str], now: Callable[[], float]
    ) -> None:
        self.samples: list[Sample] = []
        self._etcd = etcd
        self._now = now
        self._ports = {_port_of(each): each for each in endpoints}

    def sample(self) -> None:
        """Count the connections, and record the counts if they changed."""
        counts = self._count()
        if not self.samples or self.samples[-1].counts != counts:
            self.samples.append(Sample(self._now(), counts))

    def _count(self) -> dict[str, int]:
        if HAS_DEV_FD and not environment.current().is_simulated:
            return dict(Counter(self._ports[port] for port in _peer_ports() if port in self._ports))
        views = self._etcd.endpoints.items()
        return {url: 1 for url, view in views if view.state is ConnectivityState.READY}


def _port_of(endpoint: str) -> int:
    return int(endpoint.rpartition(":")[2])


def _peer_ports() -> Iterator[int]:
    """Yield the remote port of each of this process's TCP connections."""
    for name in os.listdir("/dev/fd"):
        with suppress(OSError):  # not a socket, not connected, or closed meanwhile
            borrowed = socket.socket(fileno=int(name))
            try:
                if borrowed.family in (socket.AF_INET, socket.AF_INET6):
                    yield borrowed.getpeername()[1]
            finally:
                borrowed.detach()


class EndpointStates:
    """Records the state of each endpoint whenever it changes."""

    def __init__(self, etcd: AsyncClient, now: Callable[[], float]) -> None:
        self.changes: list[EndpointState] = []
        self._etcd = etcd
        self._now = now
        self._last: dict[str, tuple[bool, bool, str]] = {}

    def sample(self) -> None:
        for url, view in self._etcd.endpoints.items():
            status = view.status
            reason = status.reason if not status.eligible or status.ejected_until else ""
            seen = status.pinned, status.eligible, reason
            if self._last.get(url) != seen:
                self._last[url] = seen
                self.changes.append(EndpointState(self._now(), url, *seen))


def client_event(at: float, name: str, fields: Mapping[str, object]) -> ClientEvent:
    field = "endpoint" if fields.get("endpoint") else "to"
    url, address = str(fields.get(field) or ""), fields.get(f"{field}_address")
    return ClientEvent(at, name, address_url(url, str(address)) if address else url)


@contextmanager
def established_connections(endpoints: Sequence[str]) -> Iterator[list[float]]:
    """Collect the times at which the running loop connects to these ``ip:port`` addresses."""
    loop, times = asyncio.get_running_loop(), list[float]()
    connect = loop.sock_connect

    async def sock_connect(sock: socket.socket, address: Any) -> None:
        await connect(sock, address)
        if f"{address[0]}:{address[1]}" in endpoints:
            times.append(environment.monotonic())

    with mock.patch.object(loop, "sock_connect", sock_connect):
        yield times


def discard_events() -> None:
    """Drop the client's events, whose formatting would take a fleet's CPU time."""

    def drop(*_: object) -> Any:
        raise structlog.DropEvent

    structlog.configure(processors=[drop])


def collect_events() -> list[ClientEvent]:
    """Collect all events of the client in a list; their times are on the monotonic clock."""
    collected: list[ClientEvent] = []

    def keep(_logger: Any, _method: str, facts: MutableMapping[str, Any]) -> Any:
        collected.append(client_event(time.monotonic(), str(facts["event"]), facts))
        raise structlog.DropEvent

    structlog.configure(processors=[keep])
    events.report_repetitions()
    return collected
