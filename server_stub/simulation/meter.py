"""The work that a simulated member receives: counted by client, and charged to the member's CPU."""

import asyncio
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from itertools import chain, repeat
from typing import Any

from .capacity import Capacity, Cpu
from .process import HostProcess
from .transport import SimulatedTransport
lazy from ...protos.rpc import Rpc
lazy from ..api.interceptor import is_local


@dataclass
class Received:
    """Counts of the work that clients have caused, including work that they canceled.

    Subtract an earlier reading to get the counts of a period.
    """

    connections: int = 0
    """The accepted connections."""
    rpcs: Counter[str] = field(default_factory=Counter)
    """The requests and opened streams by method name, such as ``Range`` or ``Watch``."""
    messages: int = 0
    """The messages on streams, in both directions."""

    @property
    def logins(self) -> int:
        """The number of ``Authenticate`` requests."""
        return self.rpcs["Authenticate"]

    def __add__(self, other: Received) -> Received:
        connections = self.connections + other.connections
        return Received(connections, self.rpcs + other.rpcs, self.messages + other.messages)

    def __sub__(self, other: Received) -> Received:
        connections = self.connections - other.connections
        return Received(connections, self.rpcs - other.rpcs, self.messages - other.messages)


class MemberMeter:
    """The :class:`..metering.Meter` of one member, across its restarts."""

    def __init__(self, process: HostProcess, capacity: Capacity | None) -> None:
        self.total = Received()
        self.by_address = defaultdict[str, Received](Received)
        self.capacity = capacity
        self.start(process)

    def start(self, process: HostProcess) -> None:
        """Give a new process an idle CPU."""
        self._cpu = Cpu(process, self.capacity or Capacity())

    def set_capacity(self, capacity: Capacity | None) -> None:
        self.capacity = capacity
        self._cpu.capacity = capacity or Capacity()

    def on_connection(self, transport: asyncio.Transport) -> None:
        assert isinstance(transport, SimulatedTransport)
        for each in (self.total, self.by_address[transport.get_extra_info("peername")[0]]):
            each.connections += 1
        # Every read needs a turn on a core, so an overloaded member is slow to respond to pings.
        costs = chain([self.capacity.handshake_seconds] if self.capacity else [], repeat(0.0))
        transport.wait_for_cpu = lambda: self._run(next(costs))

    def on_call(self, rpc: Rpc[Any, Any], request: Any, peer: str) -> asyncio.Future[None] | None:
        for each in self._counts_of(peer):
            each.rpcs[rpc.name] += 1
        if self.capacity is None:
            return None
        if rpc.client_streaming:
            return self._cpu.run(self.capacity.stream_seconds)
        if is_local(rpc, request):
            return self._cpu.run(self.capacity.local_request_seconds)
        # The second turn stands for reading the peers' responses
        return self._cpu.run(self.capacity.request_seconds, turns=2)

    def on_messages(self, count: int, peer: str) -> None:
        for each in self._counts_of(peer):
            each.messages += count
        if self.capacity:  # nothing waits for this, because one turn serves many messages
            self._run(count * self.capacity.message_seconds)

    def on_password(self) -> asyncio.Future[None] | None:
        return self._run(self.capacity.login_seconds) if self.capacity else None

    def _counts_of(self, peer: str) -> tuple[Received, Received]:
        return self.total, self.by_address[peer.rpartition(":")[0]]

    def _run(self, seconds: float) -> asyncio.Future[None] | None:
        return self._cpu.run(seconds) if self.capacity else None
