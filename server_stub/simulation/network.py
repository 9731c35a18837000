"""Addresses, names, and the links that carry bytes between hosts."""

import math
import socket
import struct
from collections import deque
from collections.abc import Callable
from ipaddress import IPv4Address, ip_address
from typing import Any, Final, TypeAlias

from ...base.ordered_set import OrderedSet
from .loop import VirtualLoop
from .timeline import Timeline

LOOPBACK: Final = "127.0.0.1"
LATENCY_SECONDS: Final = (0.0001, 0.0003)
"""The range of a healthy link's one-way latency."""
SEND_BUFFER_BYTES: Final = 256 * 1024
RECEIVE_BUFFER_BYTES: Final = 1024 * 1024
_FIRST_ADDRESS: Final = IPv4Address("198.18.0.1")
"""RFC 2544 reserves this range for tests, so no real etcd has a simulated endpoint."""
_MAX_PACKET_BYTES: Final = 64 * 1024
_PACKET_SECONDS: Final = 0.01
"""The time for which one connection occupies a slow link before the next gets a turn."""
_TRACE_RECORD: Final = struct.Struct("<dII")

Signal: TypeAlias = Callable[[], None]
"""A packet without data, such as SYN or FIN. It is called when it arrives."""


class Network:
    """The links between all hosts, and their DNS."""

    def __init__(self, loop: VirtualLoop, timeline: Timeline) -> None:
        self.loop = loop
        self.timeline = timeline
        self.hostnames: dict[str, str] = {}
        """The name of each host, by address."""
        self.records: dict[str, Callable[[], list[str]]] = {"localhost": lambda: [LOOPBACK]}
        """The addresses of each DNS name."""
        self.is_shuffled: dict[str, bool] = {}
        """Whether a name's addresses are in random order, which is the default."""
        self.links: dict[tuple[str, str], Link] = {}
        self._dns_random = loop.new_random("dns")

    def add_host(self, name: str) -> str:
        """Register a host, and return its address."""
        if name.lower() in self.records:
            raise ValueError(f"the name {name!r} is already in use")
        address = str(_FIRST_ADDRESS + len(self.hostnames))
        self.hostnames[address] = name
        self.records[name.lower()] = lambda: [address]
        return address

    def resolve(self, name: str) -> list[str]:
        """Return a name's addresses. Raises ``gaierror``."""
        try:
            return [str(ip_address(name))]
        except ValueError:
            record = name.lower().removesuffix(".")
        addresses = self.records.get(record, list)()
        if not addresses:
            text = "unknown in the simulation; add it with cluster.dns_name()"
            raise socket.gaierror(socket.EAI_NONAME, text)
        if not self.is_shuffled.get(record, True):
            return addresses
        return self._dns_random.sample(addresses, len(addresses))

    def getaddrinfo(self, name: str, port: int) -> list[Any]:
        """Resolve a name like ``socket.getaddrinfo``."""
        return [
            (socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP, "", (address, port))
            for address in self.resolve(name)
        ]

    def link(self, sender: str, receiver: str) -> Link:
        """Return the link from one address to another."""
        if (sender, receiver) not in self.links:
            self.links[sender, receiver] = Link(self, f"{sender} {receiver}")
        return self.links[sender, receiver]


class Link:
    """One direction between two hosts. All their connections share its bandwidth."""

    def __init__(self, network: Network, name: str) -> None:
        self.loop = network.loop
        self.delay_seconds = 0.0
        self.bytes_per_second: float | None = None
        self.sent_bytes = 0
        self.cuts: dict[object, bool] = {}
        """The partitions that block this link, and whether each rejects new connections."""
        self.stalled: OrderedSet[Pipe] = OrderedSet()
        self._number = len(network.links)
        self._timeline = network.timeline
        self._random = self.loop.new_random(f"link {name}")
        self._free_at = 0.0

    @property
    def packet_bytes(self) -> int:
        if self.bytes_per_second is None:
            return _MAX_PACKET_BYTES
        return min(math.ceil(self.bytes_per_second * _PACKET_SECONDS), _MAX_PACKET_BYTES)

    def carry(self, size_bytes: int) -> tuple[float, float]:
        """Account for a packet, and return when it has left and when it arrives."""
        left_at = self.loop.now
        self.sent_bytes += size_bytes
        self._timeline._trace(_TRACE_RECORD.pack(left_at, self._number, size_bytes))
        if self.bytes_per_second is not None:
            left_at = max(left_at, self._free_at) + size_bytes / self.bytes_per_second
            self._free_at = left_at
        return left_at, left_at + self.delay_seconds + self._random.uniform(*LATENCY_SECONDS)

    def heal(self, *partitions: object) -> None:
        """End these partitions, and send what was held back unless another one remains."""
        for partition in partitions:
            self.cuts.pop(partition, None)
        stalled, self.stalled = self.stalled, OrderedSet()
        for pipe in stalled:
            pipe.transmit()


class Pipe:
    """One direction of a TCP connection: reliable, ordered and flow-controlled."""

    def __init__(self, link: Link, deliver: Callable[[bytes], None]) -> None:
        self.link = link
        self.on_progress: Signal | None = None
        """Called when a packet has left the queue."""
        self._deliver = deliver
        self._queue: deque[memoryview | Signal] = deque()
        self._queued_bytes = 0
        self._unread_bytes = 0
        self._last_arrival = 0.0
        self._is_transmitting = False

    @property
    def excess_bytes(self) -> int:
        """The queued bytes that a kernel would not have accepted from the process yet."""
        return max(0, self._queued_bytes - SEND_BUFFER_BYTES)

    @property
    def free_bytes(self) -> int:
        """The space in the send buffer."""
        return max(0, SEND_BUFFER_BYTES - self._queued_bytes)

    def send(self, data: bytes) -> None:
        self._queue.append(memoryview(data))
        self._queued_bytes += len(data)
        self.transmit()

    def signal(self, on_arrival: Signal) -> None:
        self._queue.append(on_arrival)
        self.transmit()

    def truncate(self, size_bytes: int) -> None:
        """Drop what is queued after the first ``size_bytes``."""
        while (excess := self._queued_bytes - size_bytes) > 0:
            last = self._queue.pop()
            if isinstance(last, memoryview):
                self._queued_bytes -= min(excess, len(last))
                if excess < len(last):
                    self._queue.append(last[:-excess])

    def acknowledge(self, size_bytes: int) -> None:
        """Free space in the receive buffer."""
        self._unread_bytes -= size_bytes
        if self._queue:
            self.transmit()

    def transmit(self) -> None:
        """Send as much as the link and the receiver allow."""
        queue, link = self._queue, self.link
        while queue and not self._is_transmitting:
            if link.cuts:
                link.stalled.add(self)
                return
            first = queue[0]
            if not isinstance(first, memoryview):
                queue.popleft()
                self._dispatch(0, first)
                continue
            if self._unread_bytes >= RECEIVE_BUFFER_BYTES:
                return
            packet = bytes(first[: link.packet_bytes])
            if len(packet) < len(first):
                queue[0] = first[len(packet) :]
            else:
                queue.popleft()
            self._queued_bytes -= len(packet)
            self._unread_bytes += len(packet)
            self._dispatch(len(packet), self._deliver, packet)
            if self.on_progress is not None:
                self.on_progress()

    def _dispatch(self, size_bytes: int, on_arrival: Callable[..., None], *args: bytes) -> None:
        loop = self.link.loop
        left_at, arrives_at = self.link.carry(size_bytes)
        self._last_arrival = max(self._last_arrival, arrives_at)
        loop.call_at(self._last_arrival, on_arrival, *args, context=loop.kernel_context)
        if left_at > loop.now:
            self._is_transmitting = True
            loop.call_at(left_at, self._transmitted, context=loop.kernel_context)

    def _transmitted(self) -> None:
        self._is_transmitting = False
        self.transmit()
