"""Simulated TCP sockets, with the methods of ``socket.socket`` that asyncio code calls itself.

Like a kernel, this module keeps working while the process that owns a socket is paused.
"""

import errno
import socket
from collections import deque
from collections.abc import Callable
from itertools import cycle
from typing import Final, TypeAlias

from ...base.ordered_set import OrderedSet
from .loop import Process
from .network import LOOPBACK, SEND_BUFFER_BYTES, Link, Network, Pipe

Address: TypeAlias = tuple[str, int]
_EPHEMERAL_PORTS: Final = range(32768, 61000)


class Tcp:
    """The open sockets of all hosts."""

    def __init__(self, network: Network) -> None:
        self.network = network
        self.sockets: OrderedSet[Socket] = OrderedSet()
        self.listeners: dict[Address, ListeningSocket] = {}
        self.forwarded_ports: dict[int, Callable[[], str]] = {}
        """The host that a loopback port leads to, as with ``kubectl port-forward``."""
        self.ports = cycle(_EPHEMERAL_PORTS)

    def route(self, source: str, target: Address) -> Address:
        """Return the address that a connection reaches. Raises ``OSError`` if there is none."""
        host, port = target
        if host == LOOPBACK and (source, port) in self.listeners:
            host = source
        elif host == LOOPBACK:
            host = self.forwarded_ports.get(port, lambda: source)()
        if host not in self.network.hostnames:
            text = "no simulated host has this address; use cluster.endpoints"
            raise OSError(errno.EHOSTUNREACH, text)
        return host, port

    def reset(self, matches: Callable[[str, str], bool]) -> None:
        """Reset the connections whose two hosts match, in either order, at both ends at once."""
        for each in list(self.sockets):
            if isinstance(each, StreamSocket) and each.remote is not None:
                one, other = each.local[0], each.remote[0]
                if matches(one, other) or matches(other, one):
                    each.on_reset()

    def drop(self, address: str) -> None:
        """Move both directions of a host's established connections to a link that never heals."""
        nowhere = Link(self.network, "nowhere")
        nowhere.cuts["dropped"] = False
        for each in self.sockets:
            if isinstance(each, StreamSocket) and each._peer and each.local[0] == address:
                each.outgoing.link = each._peer.outgoing.link = nowhere


class Socket:
    """The base class of listening and connected sockets."""

    family = socket.AF_INET
    type = socket.SOCK_STREAM

    def __init__(self, tcp: Tcp, process: Process, port: int = 0) -> None:
        assert process.address is not None
        self.process = process
        self.local: Address = process.address, port or next(tcp.ports)
        self.on_event: Callable[[], object] | None = None
        """Called when the socket has something new for its process."""
        self.is_closed = False
        self._tcp = tcp
        tcp.sockets.add(self)

    def getsockname(self) -> Address:
        return self.local

    def fileno(self) -> int:
        return -1

    def setblocking(self, flag: bool) -> None:
        """Do nothing, because no method blocks."""

    def setsockopt(self, *_: object) -> None:
        """Do nothing, because no option is simulated."""

    def close(self) -> None:
        self.is_closed = True
        self._tcp.sockets.discard(self)

    def notify(self) -> None:
        if self.on_event is not None:
            self.on_event()


class ListeningSocket(Socket):
    """A socket that queues new connections until its process accepts them."""

    def __init__(self, tcp: Tcp, process: Process, port: int) -> None:
        if (process.address, port) in tcp.listeners:
            raise OSError(errno.EADDRINUSE, "Address already in use")
        super().__init__(tcp, process, port)
        self.backlog: deque[StreamSocket] = deque()
        tcp.listeners[self.local] = self

    def accept(self) -> tuple[StreamSocket, Address | None]:
        if not self.backlog:
            raise BlockingIOError
        accepted = self.backlog.popleft()
        return accepted, accepted.remote

    def close(self) -> None:
        if not self.is_closed:
            super().close()
            del self._tcp.listeners[self.local]
            while self.backlog:
                self.backlog.popleft().close()


class StreamSocket(Socket):
    """One end of a connection."""

    outgoing: Pipe

    def __init__(self, tcp: Tcp, process: Process, port: int = 0) -> None:
        super().__init__(tcp, process, port)
        self.remote: Address | None = None
        self.error: OSError | None = None
        self.at_eof = False
        self._peer: StreamSocket | None = None
        self._received: list[bytes] = []
        self._has_sent_reset = False

    def getpeername(self) -> Address | None:
        return self.remote

    def connect(self, target: Address) -> None:
        """Begin the handshake. ``on_event`` reports its end, and ``error`` its failure."""
        self.remote = remote = self._tcp.route(self.local[0], target)
        syn = self._pipe(self.local, remote)
        if any(syn.link.cuts.values()):
            self._pipe(self.local, self.local).signal(self.on_reset)
        else:
            syn.signal(lambda: self._on_syn(remote))

    def _pipe(self, sender: Address, receiver: Address) -> Pipe:
        """Create a pipe whose data arrives at this socket."""
        return Pipe(self._tcp.network.link(sender[0], receiver[0]), self._on_data)

    def _on_syn(self, remote: Address) -> None:
        if self.is_closed or self.error:
            return
        incoming, listener = self._pipe(remote, self.local), self._tcp.listeners.get(remote)
        if listener is None:
            refused = ConnectionRefusedError(errno.ECONNREFUSED, "Connection refused")
            incoming.signal(lambda: self._fail(refused))
            return
        self._peer = peer = StreamSocket(self._tcp, listener.process, remote[1])
        self.outgoing = peer._pipe(self.local, remote)
        peer._peer, peer.remote, peer.outgoing = self, self.local, incoming
        incoming.signal(self.notify)
        listener.backlog.append(peer)
        listener.notify()

    def send(self, data: bytes) -> None:
        if data and self.error is None:
            self.outgoing.send(data)

    def send_eof(self) -> None:
        if self._peer is not None and self.error is None:
            self.outgoing.signal(self._peer._on_eof)

    @property
    def is_readable(self) -> bool:
        return bool(self._received or self.at_eof or self.error)

    def read(self) -> bytes:
        """Return everything that has arrived."""
        data = b"".join(self._received)
        if data and self._peer is not None:
            self._received.clear()
            self._peer.outgoing.acknowledge(len(data))
        return data

    def shutdown(self, how: int) -> None:
        self.close()

    def close(self) -> None:
        """Close the socket. Data in the send buffer is still delivered, even after a partition."""
        if self.is_closed:
            return
        super().close()
        if self.read():
            self._send_reset()
        elif self._peer is not None:
            self.outgoing.truncate(SEND_BUFFER_BYTES)
            self.send_eof()
        self._fail(ConnectionAbortedError(errno.ECONNABORTED, "The socket was closed"))

    def on_reset(self) -> None:
        if self._peer is not None:
            self.outgoing.truncate(0)
        self._fail(ConnectionResetError(errno.ECONNRESET, "Connection reset by peer"))

    def _send_reset(self) -> None:
        if self._peer is not None and not self._has_sent_reset:
            self._has_sent_reset = True
            self.outgoing.truncate(0)
            self.outgoing.signal(self._peer.on_reset)

    def _on_data(self, data: bytes) -> None:
        if self.error is None:
            self._received.append(data)
            self.notify()
        else:
            self._send_reset()

    def _on_eof(self) -> None:
        if self.error is None:
            self.at_eof = True
            self.notify()

    def _fail(self, error: OSError) -> None:
        if self.error is None:
            self.error = error
            self.notify()
