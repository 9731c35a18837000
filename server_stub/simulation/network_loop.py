"""asyncio's networking API on the simulated network."""

import asyncio
import socket
import sys
from collections.abc import Callable
from concurrent.futures import Executor
from contextvars import copy_context
from typing import Any, Final, NoReturn
from weakref import WeakKeyDictionary

from ...base.environment import SimulationError
from .disk import Worker
from .loop import VirtualLoop
from .network import LOOPBACK, Network
from .real_threads import RealThreads
from .sockets import ListeningSocket, Socket, StreamSocket, Tcp
from .threads import Scheduler
from .timeline import Timeline
from .transport import SimulatedTransport
from .watchdog import STUCK_SECONDS

_START_SECONDS: Final = 1000.0
"""A real monotonic clock is never near zero, so code may use zero for "long ago"."""
_WRAP_FUTURE: Final = asyncio.wrap_future.__code__


def _unsupported(feature: str) -> Any:
    def reject(*_: object, **__: object) -> NoReturn:
        raise SimulationError(f"{feature} cannot be simulated; test in real time with LocalCluster")

    return reject


class NetworkLoop(VirtualLoop):
    """The event loop of a simulation. It supports DNS and plaintext TCP over IPv4."""

    def __init__(self, seed: int, stuck_seconds: float = STUCK_SECONDS) -> None:
        super().__init__(seed, _START_SECONDS)
        self.timeline = Timeline(lambda: self.elapsed_seconds)
        self.network = Network(self, self.timeline)
        self.tcp = Tcp(self.network)
        self.scheduler = Scheduler(self, stuck_seconds)
        self._real_threads = RealThreads(self.scheduler)

    set_task_factory = _unsupported("a task factory")
    start_tls = _unsupported("TLS")
    create_datagram_endpoint = _unsupported("UDP")
    create_unix_connection = create_unix_server = _unsupported("a Unix socket")
    subprocess_exec = subprocess_shell = _unsupported("a subprocess")
    connect_read_pipe = connect_write_pipe = _unsupported("a pipe")
    add_writer = sock_accept = sock_recv = sock_sendall = _unsupported("a real socket")

    # Threads

    def _can_advance_to(self, moment: float) -> bool:
        self._real_threads.hold_clock(moment)
        return not self.ready

    def _on_real_thread(self) -> None:
        super()._on_real_thread()
        self._real_threads.on_callback()

    def create_future(self) -> asyncio.Future[Any]:
        future, caller = super().create_future(), sys._getframe(1)
        if caller.f_code is _WRAP_FUTURE:  # asyncio tells its loop in no other way
            self._real_threads.add(caller.f_locals["future"], future)
        return future

    def run_in_executor[*Ts](
        self, executor: Executor | None, func: Callable[[*Ts], object], *args: *Ts
    ) -> Any:
        if isinstance(executor, Worker):
            return asyncio.wrap_future(executor.submit(func, *args), loop=self)
        return super().run_in_executor(executor, func, *args)

    # Connecting

    async def getaddrinfo(self, host: Any, port: Any, **_: Any) -> list[Any]:
        await asyncio.sleep(0)
        name = host.decode() if isinstance(host, bytes) else host or LOOPBACK
        return self.network.getaddrinfo(name, int(port or 0))

    async def sock_connect(self, sock: Any, address: Any) -> None:
        connecting, ended = _simulated(sock, StreamSocket), asyncio.Event()
        connecting.on_event = ended.set
        connecting.connect(address[:2])
        await ended.wait()
        if connecting.error is not None:
            raise connecting.error

    async def create_connection(
        self, protocol_factory: Any, host: Any = None, port: Any = None, **options: Any
    ) -> tuple[Any, Any]:
        _reject_tls(options)
        connected = options.get("sock") or await self._connect(host, port)
        return await self.connect_accepted_socket(protocol_factory, connected)

    async def _connect(self, host: str, port: int) -> socket.socket:
        """Connect to the first address of a name that accepts."""
        found = await self.getaddrinfo(host, port)
        while True:
            connecting = self.current_process().new_socket(socket.AF_INET)
            try:
                await self.sock_connect(connecting, found.pop(0)[-1])
            except BaseException as error:
                connecting.close()
                if not (found and isinstance(error, OSError)):
                    raise
            else:
                return connecting

    async def connect_accepted_socket(
        self, protocol_factory: Any, sock: Any, **options: Any
    ) -> tuple[Any, Any]:
        _reject_tls(options)
        protocol = protocol_factory()
        transport = SimulatedTransport(_simulated(sock, StreamSocket), protocol)
        try:
            await asyncio.sleep(0)  # for connection_made
        except BaseException:
            transport.close()
            raise
        return transport, protocol

    # Listening

    def add_reader[*Ts](self, fd: Any, callback: Callable[[*Ts], object], *args: *Ts) -> None:
        listener, context = _simulated(fd, ListeningSocket), copy_context()

        def accept() -> None:
            if listener.backlog and listener.on_event is not None:
                callback(*args)
                listener.notify()

        listener.on_event = lambda: self.call_soon(accept, context=context)
        listener.notify()

    def remove_reader(self, fd: Any) -> bool:
        listener = _simulated(fd, ListeningSocket)
        reader, listener.on_event = listener.on_event, None
        return reader is not None

    async def create_server(
        self, protocol_factory: Any, host: Any = None, port: Any = None, **options: Any
    ) -> Any:
        _reject_tls(options)
        listener = options.get("sock") or self.current_process().listen((host, int(port or 0)))
        return TcpServer(listener, protocol_factory)


class TcpServer(asyncio.AbstractServer):
    """A server that accepts connections from its creation until it is closed."""

    def __init__(self, listener: object, make_protocol: Callable[[], asyncio.Protocol]) -> None:
        self._listener = _simulated(listener, ListeningSocket)
        self._make_protocol = make_protocol
        self._closed = asyncio.Event()
        self._clients = WeakKeyDictionary[SimulatedTransport, None]()
        self.sockets = (self._listener,)
        self.get_loop().add_reader(self._listener, self._accept)

    def _accept(self) -> None:
        self._clients[SimulatedTransport(self._listener.accept()[0], self._make_protocol())] = None

    def get_loop(self) -> asyncio.AbstractEventLoop:
        return self._listener.process.loop

    def is_serving(self) -> bool:
        return not self._listener.is_closed

    async def start_serving(self) -> None:
        """Do nothing, because the server is already serving."""

    async def serve_forever(self) -> None:
        async with self:
            await self.wait_closed()

    def close(self) -> None:
        self._listener.close()
        self._closed.set()

    def close_clients(self) -> None:
        for transport in self._clients:
            transport.close()

    def abort_clients(self) -> None:
        for transport in self._clients:
            transport.abort()

    async def wait_closed(self) -> None:
        await self._closed.wait()


def _simulated[S: Socket](given: object, kind: type[S]) -> S:
    if not isinstance(given, kind):
        raise SimulationError(
            "a real socket cannot be simulated; use asyncio.open_connection() or start_server()"
        )
    return given


def _reject_tls(options: dict[str, Any]) -> None:
    if options.get("ssl"):
        _unsupported("TLS")()
