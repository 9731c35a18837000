"""A proxy that injects network faults between clients and a server."""

import asyncio
from typing import Self

from ...base import isolation
from .loop_thread import LoopThread
from .ports import HOST
from .proxy import Connection, Proxy, check_delay


class FaultProxy:
    """A TCP proxy that injects network faults between clients and a local server.

    Use it as a context manager. The proxy runs in a background thread, so it works with both
    blocking and asyncio code. Each method returns once its change has taken effect.

        with FaultProxy(member.endpoint) as proxy, Client(proxy.endpoint) as etcd:
            proxy.stall()
            ...
            proxy.heal()

    Args:
        target: The server's ``host:port``. Only the port is used, because the proxy always
            connects to 127.0.0.1.
    """

    def __init__(self, target: str) -> None:
        _, _, port = target.rpartition(":")
        self._proxy = Proxy(int(port), self._admit, self._record_closed)
        if isolation.active is not None:
            isolation.active.restrict_proxy(self.endpoint, f"{HOST}:{port}")
        self._closed_client_bytes = 0
        self._delay_seconds = 0.0
        self._flowing = asyncio.Event()
        self._thread: LoopThread | None = None

    @property
    def endpoint(self) -> str:
        """The address that clients connect to, as ``host:port``."""
        return f"{HOST}:{self._proxy.port}"

    @property
    def accepted(self) -> int:
        """The total number of accepted connections."""
        return self._proxy.accepted

    @property
    def client_bytes(self) -> int:
        """The total number of bytes received from clients."""
        return self._closed_client_bytes + sum(
            each.caller.bytes_read for each in self._proxy.connections.copy()
        )

    # Faults

    def cut(self) -> None:
        """Reset all open connections, and keep accepting new ones."""
        self._loop.call(self._proxy.reset_all)

    def stall(self) -> None:
        """Hold back all traffic on open and new connections until ``heal``."""
        self._loop.call(self._stall)

    def delay(self, seconds: float) -> None:
        """Add latency in each direction. ``heal`` does not remove it.

        Args:
            seconds: The one-way delay. 0 removes the delay.

        Raises:
            LocalMemberError: ``seconds`` is negative or not finite.
        """
        check_delay(seconds)
        self._delay_seconds = seconds
        self._loop.call(self._delay_all)

    def refuse(self) -> None:
        """Reset all open connections, and refuse new ones until ``heal``."""
        self._loop.run(self._refuse())

    def heal(self) -> None:
        """Undo ``stall`` and ``refuse``, and deliver the traffic that was held back."""
        self._loop.run(self._heal())

    # Lifecycle

    def __enter__(self) -> Self:
        self._thread = LoopThread("fault-proxy")
        self.heal()
        return self

    def __exit__(self, *exc_info: object) -> None:
        self.close()

    def close(self) -> None:
        """Reset all connections and stop the proxy's thread. This method is idempotent."""
        if self._thread is not None:
            self._thread.run(self._proxy.close())
            self._thread.close()
            self._thread = None

    @property
    def _loop(self) -> LoopThread:
        assert self._thread is not None, "FaultProxy is not running; use it in a with statement"
        return self._thread

    # Event loop side

    async def _admit(self, connection: Connection) -> None:
        self._delay_all()
        await self._flowing.wait()

    def _delay_all(self) -> None:
        for connection in self._proxy.connections:
            connection.caller.delay_seconds = connection.target.delay_seconds = self._delay_seconds

    def _record_closed(self, connection: Connection) -> None:
        self._closed_client_bytes += connection.caller.bytes_read

    def _stall(self) -> None:
        self._flowing.clear()
        self._hold(True)

    async def _refuse(self) -> None:
        await self._proxy.refuse()
        self._proxy.reset_all()

    async def _heal(self) -> None:
        self._flowing.set()
        self._hold(False)
        await self._proxy.listen()

    def _hold(self, held: bool) -> None:
        for connection in self._proxy.connections:
            connection.caller.hold(held)
            connection.target.hold(held)
