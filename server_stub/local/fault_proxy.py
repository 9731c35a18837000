"""A proxy that injects network faults between clients and a server."""

from __future__ import annotations

import asyncio
from typing import Self

from .loop_thread import LoopThread
from .ports import HOST
from .proxy import Connection, Proxy, check_delay


class FaultProxy:
    """A proxy to ``host:port`` on this machine.

    A context manager that starts it on entry. It runs in its own thread, so blocking and asyncio
    programs can use it. Every method returns when it has taken effect.
    """

    def __init__(self, target: str) -> None:
        _, _, port = target.rpartition(":")
        self._proxy = Proxy(int(port), self._admit, self._count)
        self._past_client_bytes = 0
        self._delay_seconds = 0.0
        self._flowing = asyncio.Event()
        self._thread: LoopThread | None = None

    @property
    def endpoint(self) -> str:
        """Where clients reach it, as host:port."""
        return f"{HOST}:{self._proxy.port}"

    @property
    def accepted(self) -> int:
        """How many connections were accepted so far."""
        return self._proxy.accepted

    @property
    def client_bytes(self) -> int:
        """How many bytes clients have sent so far."""
        return self._past_client_bytes + sum(
            each.caller.bytes_read for each in self._proxy.connections.copy()
        )

    # Faults

    def cut(self) -> None:
        """Reset every connection; new ones are accepted."""
        self._loop.call(self._proxy.reset_all)

    def stall(self) -> None:
        """Forward nothing in either direction, on old and new connections, until ``heal``."""
        self._loop.call(self._stall)

    def delay(self, seconds: float) -> None:
        """Deliver data this much later in each direction. ``heal`` does not change it."""
        check_delay(seconds)
        self._delay_seconds = seconds
        self._loop.call(self._delay_all)

    def refuse(self) -> None:
        """Reset every connection, and refuse new ones."""
        self._loop.run(self._refuse())

    def heal(self) -> None:
        """End all faults. Data held back by ``stall`` is forwarded now."""
        self._loop.run(self._heal())

    # Life

    def __enter__(self) -> Self:
        self._thread = LoopThread("fault-proxy")
        self.heal()
        return self

    def __exit__(self, *exc_info: object) -> None:
        self.close()

    def close(self) -> None:
        """Reset every connection, and end the thread. May be called again."""
        if self._thread is not None:
            self._thread.run(self._proxy.close())
            self._thread.close()
            self._thread = None

    @property
    def _loop(self) -> LoopThread:
        assert self._thread is not None, "start it in a with statement first"
        return self._thread

    # On the loop

    async def _admit(self, connection: Connection) -> None:
        self._delay_all()
        await self._flowing.wait()

    def _delay_all(self) -> None:
        for connection in self._proxy.connections:
            connection.caller.delay_seconds = connection.target.delay_seconds = self._delay_seconds

    def _count(self, connection: Connection) -> None:
        self._past_client_bytes += connection.caller.bytes_read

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
